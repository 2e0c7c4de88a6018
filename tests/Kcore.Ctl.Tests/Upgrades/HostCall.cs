using System.CommandLine.Parsing;

namespace Kcore.Ctl.Tests.Upgrades;

/// <summary>A call of <c>host.sh</c>, without the text of the script.</summary>
/// <param name="Destination">Null for the host of kctl.</param>
internal sealed record HostCall(string? Destination, string[] Words)
{
    private const string End = "' host.sh ";

    /// <returns>Null if the call runs something else.</returns>
    public static HostCall? Of(ProgramCall call) => call switch
    {
        { Program: "sh", Arguments: ["-c", _, "host.sh", .. var words] } => new HostCall(null, [.. words]),
        { Program: "ssh", Arguments: [.., var destination, var line] } when line.LastIndexOf(End, StringComparison.Ordinal) is var at and > 0 =>
            new HostCall(destination, [.. CommandLineParser.SplitCommandLine(line[(at + End.Length)..].Replace('\'', '"'))]),
        _ => null,
    };
}
