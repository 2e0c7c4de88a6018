using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Upgrades;

namespace Kcore.Ctl.Commands.Clusters;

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

    public Option<string?> SshUser { get; } = new("--ssh-user")
    {
        Description = "log in to the hosts as this user, and become root with sudo (default: root)",
        HelpName = "USER",
    };

    public RollingSettings Read(ParseResult parsed)
    {
        bool isDryRun = parsed.GetValue(DryRun);
        string? timeout = parsed.GetValue(Timeout);
        ImmutableArray<string> kept = timeout is null ? [] : [Timeout.Name, CommandText.Quoted(timeout)];
        string user = ReadUser(parsed);
        if (user != ClusterHosts.Root)
        {
            kept = [.. kept, SshUser.Name, user];
        }

        if (isDryRun)
        {
            kept = kept.Add(DryRun.Name);
        }

        return new RollingSettings(parsed.GetValue(RestartVms), isDryRun, Durations.Parse(timeout ?? "30m"), kept, user);
    }

    private string ReadUser(ParseResult parsed)
    {
        string user = parsed.GetValue(SshUser)?.Trim() ?? ClusterHosts.Root;
        bool isName = user is [not '-', ..] && user.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.' or '@');
        return isName ? user : throw CommandFailure.Invalid($"--ssh-user needs the name of a user, not '{user}'", parsed.HelpCommand());
    }
}

/// <param name="KeptFlags">The words that a suggested command repeats. Without them, the advice of a dry run would restart VMs.</param>
internal sealed record RollingSettings(bool RestartsVms, bool IsDryRun, TimeSpan Timeout, ImmutableArray<string> KeptFlags, string SshUser)
{
    public Remedy WithKeptFlags(Remedy next) => Remedy.Run(string.Join(' ', KeptFlags.Prepend(next.Command)));
}
