using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Contracts;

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

    public RollingSettings Read(ParseResult parsed)
    {
        bool isDryRun = parsed.GetValue(DryRun);
        string? timeout = parsed.GetValue(Timeout);
        ImmutableArray<string> kept = timeout is null ? [] : [Timeout.Name, CommandText.Quoted(timeout)];
        return new RollingSettings(parsed.GetValue(RestartVms), isDryRun, Durations.Parse(timeout ?? "30m"), isDryRun ? kept.Add(DryRun.Name) : kept);
    }
}

/// <param name="KeptFlags">The words that a suggested command repeats. Without them, the advice of a dry run would restart VMs.</param>
internal sealed record RollingSettings(bool RestartsVms, bool IsDryRun, TimeSpan Timeout, ImmutableArray<string> KeptFlags)
{
    public Remedy WithKeptFlags(Remedy next) => Remedy.Run(string.Join(' ', KeptFlags.Prepend(next.Command)));
}
