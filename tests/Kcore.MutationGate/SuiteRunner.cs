using System.Diagnostics;
using System.Reflection;
using System.Runtime.Loader;
using System.Text.Json;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

namespace Kcore.MutationGate;

/// <summary>
/// Runs the tests of one assembly in this process and stops at the first failure. It loads an assembly from the folder
/// of the mutated ones, or else from the folder of the tests. The output of the test project is neither copied nor
/// changed.
/// </summary>
internal static class SuiteRunner
{
    public const int Failed = 1;

    /// <param name="tests">Path of the test assembly.</param>
    /// <param name="mutated">Folder of the mutated assemblies, which replace those next to the tests.</param>
    /// <param name="contains">Words, one of which a test's full name must contain. If empty, all tests run.</param>
    /// <returns>The exit code of the process.</returns>
    public static Task<int> RunAsync(string tests, string mutated, string[] contains)
    {
        string beside = Path.GetDirectoryName(tests)!;
        AppContext.SetData("APP_CONTEXT_BASE_DIRECTORY", beside + Path.DirectorySeparatorChar);
        AssemblyLoadContext.Default.Resolving += (context, name) =>
            new[] { mutated, beside }
                .Select(folder => Path.Combine(folder, name.Name + ".dll"))
                .Where(File.Exists)
                .Select(context.LoadFromAssemblyPath)
                .FirstOrDefault();
        Trace.Listeners.Clear();
        Trace.Listeners.Add(new ThrowingListener());
        return RunAsync(AssemblyLoadContext.Default.LoadFromAssemblyPath(tests), contains);
    }

    private static async Task<int> RunAsync(Assembly assembly, string[] contains)
    {
        TestContext.SetForInitialization(diagnosticMessageSink: null, diagnosticMessages: false, internalDiagnosticMessages: false);
        await using var framework = new XunitTestFramework();
        List<ITestCase> cases = [];
        await framework.GetDiscoverer(assembly).Find(Select, new Settings());
        if (cases.Count == 0)
        {
            Console.WriteLine("no test was found");
            return 2;
        }

        var execution = new Execution();
        await framework.GetExecutor(assembly).RunTestCases(cases, execution, new Settings());
        Console.WriteLine($"{execution.Passed} passed");
        return execution.Passed > 0 ? 0 : 2;

        ValueTask<bool> Select(ITestCase test)
        {
            if (contains.Length == 0 || contains.Any($"{test.TestClassName}.{test.TestMethodName}".Contains))
            {
                cases.Add(test);
            }

            return ValueTask.FromResult(true);
        }
    }

    /// <summary>Makes a failed assertion in the product fail the test instead of ending the process.</summary>
    private sealed class ThrowingListener : TraceListener
    {
        public override void Fail(string? message, string? detailMessage) =>
            throw new InvalidOperationException($"Assertion failed: {message} {detailMessage}");

        public override void Write(string? message)
        {
        }

        public override void WriteLine(string? message)
        {
        }
    }

    private sealed class Settings : ITestFrameworkDiscoveryOptions, ITestFrameworkExecutionOptions
    {
        // Run one test at a time, because several mutations are tried in parallel.
        private readonly Dictionary<string, object?> _values = new()
        {
            // Otherwise, the data of all theories would be created, also of those that do not run.
            [TestOptionsNames.Discovery.PreEnumerateTheories] = false,
            [TestOptionsNames.Execution.ParallelMode] = nameof(ParallelMode.None),
            [TestOptionsNames.Execution.SynchronousMessageReporting] = true,
        };

        public TValue GetValue<TValue>(string name) => _values.TryGetValue(name, out object? value) ? (TValue)value! : default!;

        public void SetValue<TValue>(string name, TValue value) => _values[name] = value;

        public string ToJson() => JsonSerializer.Serialize(_values);
    }

    private sealed class Execution : IMessageSink
    {
        private string _test = "";

        public int Passed { get; private set; }

        public bool OnMessage(IMessageSinkMessage message)
        {
            switch (message)
            {
                case ITestStarting starting:
                    _test = starting.TestDisplayName;
                    break;
                case ITestPassed:
                    Passed++;
                    break;
                case ITestFailed failed:
                    End(_test, failed);
                    break;
                case IErrorMetadata failure:
                    End("a fixture", failure);
                    break;
                default:
                    break;
            }

            return true;
        }

        // Ends the process at the first failure, because further failures add nothing and the remaining tests may hang.
        private static void End(string test, IErrorMetadata failure)
        {
            Console.WriteLine($"FAILED {test}");
            Console.WriteLine(string.Join('\n', failure.Messages));
            Console.WriteLine(string.Join('\n', failure.StackTraces));
            Console.Out.Flush();
            Environment.Exit(Failed);
        }
    }
}
