using Kcore.TestKit;
using static Kcore.TestKit.ProgramArguments;

namespace Kcore.Fuzz;

/// <summary>Options of the command line.</summary>
internal sealed class FuzzOptions(ProgramArguments line)
{
    public const string Description =
        """
        Passes changed valid inputs to every reader of untrusted bytes. A reader may refuse an input with the exceptions
        that it declares. Any other exception, a hang, or too much memory for the size of the input is a failure.
        """;

    private const long CasesDefault = 200_000;

    private readonly long? _cases = line.Optional(
        "--cases", $"Cases of a cheap target; others get fewer [default: {CasesDefault}, unless --seconds]", Between(1, long.MaxValue));

    /// <summary>Maximum number of cases. The time limit may end the run earlier.</summary>
    public long Cases => _cases ?? (Time is null ? CasesDefault : long.MaxValue);

    public TimeSpan? Time { get; } =
        line.Optional("--seconds", "Time limit for all targets together", text => TimeSpan.FromSeconds(Between(1, int.MaxValue)(text)));

    public ulong Seed { get; } = line.Value("--seed", "1", "The seed; 0 draws a random one", Between(0UL, ulong.MaxValue)) is > 0 and var n
        ? n
        : BitConverter.ToUInt64(Guid.NewGuid().ToByteArray());

    public string Filter { get; } = line.Text("--filter", "Only targets whose name contains one of these comma-separated words") ?? "";

    public int Jobs { get; } = line.Number("--jobs", Environment.ProcessorCount, "Targets that run at the same time");

    public string? Trx { get; } = line.Text("--trx", "File for the results, in the format of dotnet test");

    public bool Wants(FuzzTarget target) => Filter.Length == 0 || Matches(target.Name, Filter);
}
