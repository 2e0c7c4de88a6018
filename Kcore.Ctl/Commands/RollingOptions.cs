using System.CommandLine;

namespace Kcore.Ctl.Commands;

/// <summary>The flags that <c>kctl cluster upgrade</c> and <c>kctl cluster reboot</c> share.</summary>
internal sealed class RollingOptions
{
    public Option<bool> RestartVms { get; } = new("--restart-vms") { Description = "let a reboot shut down and start again those VMs that cannot migrate" };

    public Option<bool> DryRun { get; } = new("--dry-run") { Description = "only check the hosts and the VMs, and print the steps" };

    public Option<string?> Timeout { get; } = new("--timeout")
    {
        Description = "timeout of each wait for a host, a replica or a running task (default 30m)",
        HelpName = "DURATION",
    };

    public RollingSettings Read(ParseResult parsed) =>
        new(parsed.GetValue(RestartVms), parsed.GetValue(DryRun), Durations.Parse(parsed.GetValue(Timeout) ?? "30m"));
}

internal sealed record RollingSettings(bool RestartsVms, bool IsDryRun, TimeSpan Timeout);
