using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers;

namespace Kcore.Ctl.ClusterTests;

/// <param name="Check">The name of the check. Scripts rely on it.</param>
/// <param name="Nodes">The node, or the two nodes. Empty for the whole cluster.</param>
/// <param name="Text">What was measured, or why the check has failed or was skipped.</param>
internal sealed record TestResult(string Check, string Nodes, string Result, string Text, Remedy? Next = null)
{
    public const string Ok = "ok", Failed = "failed", Skipped = "skipped";
}

/// <summary>Runs checks, and collects their results. A check that fails does not end the test.</summary>
internal sealed class TestResults(TestObjects objects, IReport report)
{
    private readonly List<TestResult> _all = [];

    public IReadOnlyList<TestResult> All => _all;

    public static CommandFailure Failure(string cause, Remedy? next = null) =>
        new(new Problem(ErrorCode.FailedPrecondition, cause, [], next));

    /// <param name="run">Returns what it has found, or throws a <see cref="ProblemException"/>.</param>
    /// <returns>True if the check has passed.</returns>
    public bool Check(string check, string nodes, Func<string> run)
    {
        report.Activity(nodes.Length == 0 ? check : $"{check}: {nodes}");
        try
        {
            _all.Add(new TestResult(check, nodes, TestResult.Ok, run()));
            return true;
        }
        catch (ProblemException failure) when (failure.Kind != FailureKind.Interrupted)
        {
            Problem problem = failure.Problem;

            // The objects of the test are gone when the user reads the command.
            bool isUseful = problem.Next?.Contains(objects.Name, StringComparison.Ordinal) == false || problem.Remedy == objects.CleanUp;
            string cause = string.Join("; ", problem.Details.OrEmpty().Prepend(problem.Message));
            _all.Add(new TestResult(check, nodes, TestResult.Failed, cause, isUseful ? problem.Remedy : null));
            return false;
        }
    }

    public void Skip(string check, string nodes, string reason) => _all.Add(new TestResult(check, nodes, TestResult.Skipped, reason));
}
