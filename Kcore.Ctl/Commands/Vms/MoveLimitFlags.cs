using System.CommandLine;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>The flags that limit the moves of VMs.</summary>
internal sealed class MoveLimitFlags
{
    public Option<string?> Bandwidth { get; } = new("--bandwidth", "--limit")
    {
        Description = "limit for the transfer of a VM, such as 100M (MiB/s) or 1Gbit (default: none)",
        HelpName = "RATE",
    };

    public Option<string?> Timeout { get; } = new("--timeout")
    {
        Description = "undo the move of a VM after this time, such as 30m (default: when the guest is too busy to move)",
        HelpName = "DURATION",
    };

    /// <summary>Returns a request that has only the limits.</summary>
    public MoveVmRequest Read(ParseResult parsed) => new()
    {
        BytesPerSecond = parsed.GetValue(Bandwidth) is { } rate ? BytesPerSecond(rate) : null,
        TimeoutSeconds = parsed.GetValue(Timeout) is { } text ? (int)Math.Ceiling(Durations.Parse(text, TimeSpan.FromDays(7)).TotalSeconds) : null,
    };

    private static long BytesPerSecond(string text) =>
        TransferRate.Read(text) ?? throw CommandFailure.Instead($"--bandwidth is not a rate: '{text}'", text, "100M", TransferRate.Examples);
}
