using System.Reflection;
using Xunit.Abstractions;
using Xunit.Sdk;

namespace Kcore.SystemTests.Lab;

/// <summary>
/// Runs the tests as xUnit does, and counts those that fail. A failed test may have left anything behind, so a fixture discards its hosts when the count
/// has changed.
/// </summary>
public sealed class FailureCounter(IMessageSink diagnostics) : XunitTestFramework(diagnostics)
{
    private static int _count;

    public static int Count => Volatile.Read(ref _count);

    protected override ITestFrameworkExecutor CreateExecutor(AssemblyName assemblyName) =>
        new Executor(assemblyName, SourceInformationProvider, DiagnosticMessageSink);

    private sealed class Executor(AssemblyName assembly, ISourceInformationProvider sources, IMessageSink diagnostics)
        : XunitTestFrameworkExecutor(assembly, sources, diagnostics)
    {
        protected override void RunTestCases(
            IEnumerable<IXunitTestCase> testCases, IMessageSink executionMessageSink, ITestFrameworkExecutionOptions executionOptions)
        {
            // Otherwise, the next test could begin before the failure is counted.
            executionOptions.SetValue<bool?>("xunit.execution.SynchronousMessageReporting", true);
            base.RunTestCases(testCases, new Counter(executionMessageSink), executionOptions);
        }
    }

    private sealed class Counter(IMessageSink next) : LongLivedMarshalByRefObject, IMessageSink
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
