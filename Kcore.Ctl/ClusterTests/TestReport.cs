using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.ClusterTests;

/// <summary>The outcome of <c>kctl cluster test</c>. It has no secret, so users can attach it to a bug report.</summary>
internal sealed record TestReport(ImmutableArray<NodeSummary> Nodes, IReadOnlyList<TestResult> Results)
{
    public bool HasPassed => Count(TestResult.Failed) == 0;

    /// <summary>The causes follow the table, because it shortens long cells.</summary>
    public void Write(TextWriter output)
    {
        Table.Write(
            output,
            [new("CHECK"), new("NODES"), new("RESULT"), new("DETAIL")],
            Results.Select(r => ImmutableArray.Create(r.Check, r.Nodes, r.Result, r.Result == TestResult.Failed ? "see below" : r.Text)));
        foreach (TestResult failed in Results.Where(result => result.Result == TestResult.Failed))
        {
            output.WriteLine();
            output.WriteLine(Printable.Of($"{failed.Check}{(failed.Nodes.Length == 0 ? "" : $" ({failed.Nodes})")}: {failed.Text}"));
            if (failed.Next is not null)
            {
                output.WriteLine(Printable.Of(failed.Next.Line()));
            }
        }

        IEnumerable<string> versions = Nodes.CountBy(node => node.Version).Select(version => $"{version.Value} with Kcore {version.Key}");
        output.WriteLine();
        output.WriteLine(Printable.Of($"Nodes: {string.Join(", ", versions)}"));
        output.WriteLine($"Checks: {Count(TestResult.Ok)} ok, {Count(TestResult.Failed)} failed, {Count(TestResult.Skipped)} skipped");
        if (!HasPassed)
        {
            output.WriteLine("For a bug report, copy this output. It has names and addresses of hosts, but no secrets.");
        }
    }

    public JsonObject ToJson() => new()
    {
        ["passed"] = HasPassed,
        ["nodes"] = new JsonArray([.. Nodes.Select(node => new JsonObject { ["name"] = node.Name, ["version"] = node.Version })]),
        ["checks"] = new JsonArray([.. Results.Select(JsonOf)]),
    };

    private static JsonObject JsonOf(TestResult result) => new()
    {
        ["check"] = result.Check,
        ["nodes"] = result.Nodes,
        ["result"] = result.Result,
        ["text"] = result.Text,
        ["next"] = result.Next?.Command,
    };

    private int Count(string result) => Results.Count(r => r.Result == result);
}
