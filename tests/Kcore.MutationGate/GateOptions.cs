using Kcore.TestKit;
using static Kcore.TestKit.ProgramArguments;

namespace Kcore.MutationGate;

/// <summary>Options of the command line.</summary>
internal sealed class GateOptions(ProgramArguments line)
{
    public const string Description =
        """
        Adds each bug of tests/Kcore.Mutations to a copy of the sources and runs its suites. If no test detects a bug,
        a test is missing. The solution must have been built before.
        """;

    public string Filter { get; } = line.Text(
        "--filter", "Instead of the defaults, try mutations whose folder/name has one of these comma-separated words; / is all") ?? "";

    public string Except { get; } = line.Text("--except", "Leave out what this filter would try; without --filter, try all others") ?? "";

    public bool IsEverySuite { get; } = line.Flag("--every-suite", "Run all suites, also after one has caught the bug");

    public string Configuration { get; } = line.Text("--configuration", "Debug or Release [default: Debug]") ?? "Debug";

    public string Out { get; } = line.Text("--out", "Directory for compiled mutations and results [default: out/test]") ?? "out/test";

    public int Jobs { get; } = line.Number("--jobs", Environment.ProcessorCount, "Mutations that are tried at the same time");

    public TimeSpan Limit { get; } = TimeSpan.FromSeconds(line.Number("--limit", 240, "CPU seconds of one suite for one mutation"));

    /// <summary>Whether to try a mutation.</summary>
    public bool Wants(Mutation mutation) =>
        (Filter.Length > 0 ? Matches(mutation.FullName, Filter) : Except.Length > 0 || mutation.IsByDefault)
        && !Matches(mutation.FullName, Except);
}
