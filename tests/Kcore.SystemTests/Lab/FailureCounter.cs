using System.Reflection;
using Xunit.Sdk;
using Xunit.v3;

namespace Kcore.SystemTests.Lab;

/// <summary>
/// Runs the tests as xUnit does, and counts those that fail. A failed test may have left anything behind, so a fixture discards its hosts when the count
/// has changed.
/// </summary>
public sealed class FailureCounter : XunitTestFramework
{
    private static int _count;

    public static int Count => Volatile.Read(ref _count);

    protected override ITestFrameworkExecutor CreateExecutor(Assembly assembly) => new Executor(base.CreateExecutor(assembly));

    private sealed class Executor(ITestFrameworkExecutor next) : ITestFrameworkExecutor
    {
        public ValueTask RunTestCases(
            IReadOnlyCollection<ITestCase> testCases, IMessageSink executionMessageSink, ITestFrameworkExecutionOptions executionOptions,
            CancellationToken? cancellationToken = null)
        {
            // Otherwise, the next test could begin before the failure is counted.
            executionOptions.SetValue<bool?>(TestOptionsNames.Execution.SynchronousMessageReporting, true);
            return next.RunTestCases(testCases, new Counter(executionMessageSink), executionOptions, cancellationToken);
        }
    }

    private sealed class Counter(IMessageSink next) : IMessageSink
    {
        public bool OnMessage(IMessageSinkMessage message)
        {
            if (message is ITestFailed)
            {
                Interlocked.Increment(ref _count);
            }

            return next.OnMessage(message);
        }
    }
}
