using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Upgrades;

/// <summary>Replaces the package of one host. If the new daemon does not start, it puts the previous package back.</summary>
/// <param name="absence">Gets a version. Returns why the cluster does not list the node as alive with it, or null.</param>
internal sealed class Installation(HostShell shell, UpgradeWait wait, Func<string, string?> absence)
{
    /// <summary>A daemon that systemd has had to restart this often will not recover.</summary>
    private const int MaxRestarts = 3;

    /// <summary>systemd gives each start 90 s.</summary>
    private static readonly TimeSpan StartLimit = TimeSpan.FromMinutes(5);

    /// <summary>A daemon must answer for this time without a restart, because it can crash after it has begun to answer.</summary>
    private static readonly TimeSpan Probation = TimeSpan.FromSeconds(5);

    /// <summary>True if <see cref="Install"/> has ended before it knew whether the host has a working daemon.</summary>
    public bool IsUnchecked { get; private set; }

    /// <summary>Makes a package of the installed files, to which <see cref="Install"/> can go back.</summary>
    public void KeepInstalled() => shell.Do("keeping the installed package", ["keep"]);

    /// <param name="previous">The version that last ran on the host. Any other kept package might not understand its data. Null if it is not known.</param>
    /// <param name="withRecommended">Also installs the recommended programs for VMs and tunnels.</param>
    /// <exception cref="ProblemException">The host does not run the new package.</exception>
    public void Install(DebianPackage package, string? previous, bool withRecommended)
    {
        using Stream file = DebianPackage.Open(package.Path);
        IsUnchecked = true;
        int code = shell.Run(["install", "--reinstall", "--allow-downgrades", .. withRecommended ? [] : (string[])["--no-install-recommends"]], file);
        wait.Around.Interrupted.ThrowIfCancellationRequested();
        if (code != 0 && (code == HostShell.Disconnected || IsIntact(previous)))
        {
            IsUnchecked = code == HostShell.Disconnected;
            shell.Check("the installation", code);
        }

        if ((code != 0 ? $"apt has failed with exit code {code}" : StartFailure(package.Version)) is not { } failure)
        {
            IsUnchecked = false;
            return;
        }

        string[] journal = [.. (shell.Ask(["journal"])?.Lines ?? []).Distinct(StringComparer.Ordinal).Select(line => $"journal: {line}")];
        string outcome = GoBack(previous);
        IsUnchecked = false;
        throw new CommandFailure(new Problem(
            ErrorCode.FailedPrecondition,
            $"version {package.Version} does not start on {shell.Subject}: {failure}",
            [.. journal, outcome],
            shell.ShowJournal()));
    }

    /// <summary>Returns whether a failed installation has left the previous version in place, as missing dependencies do.</summary>
    private bool IsIntact(string? previous) =>
        shell.Ask(["facts"]) is { } facts && facts["status"] == "installed" && facts["version"] == previous && facts["node"] is not null;

    private string GoBack(string? previous)
    {
        const string Stranded = "the host has no working daemon, but its guests run on; this command can install a corrected package there";
        if (previous is null)
        {
            return Stranded;
        }

        wait.Around.Error.WriteLine(Printable.Of($"going back to version {previous} on {shell.Subject}"));
        return shell.Run(["back", previous]) == 0 && StartFailure(previous) is null
            ? $"{shell.Subject} runs version {previous} again; only a corrected package will get further"
            : $"going back to version {previous} has failed too: {Stranded}";
    }

    /// <returns>Null if the daemon has started, has stayed up, and is a member.</returns>
    private string? StartFailure(string version)
    {
        TimeProvider time = wait.Around.Time;
        int? firstCount = null;
        (int Restarts, long Since)? steady = null;
        int? stoppedAt = null;
        string? failure = null;
        return (wait with { Limit = TimeSpan.FromTicks(Math.Clamp(wait.Limit.Ticks, Probation.Ticks * 2, StartLimit.Ticks)) }).Try(Look) ?? failure;

        string? Look()
        {
            if (shell.Ask(["health"]) is not { } health)
            {
                return $"ssh does not reach {shell.Subject}";
            }

            int restarts = health.Number("NRestarts") ?? 0;
            firstCount = Math.Min(firstCount ?? restarts, restarts);

            // A service also has these states for a moment before systemd restarts it.
            bool isStopped = health["ActiveState"] is "failed" or "inactive";
            failure = isStopped && stoppedAt == restarts ? $"the service kcored is {health["ActiveState"]}"
                : restarts - firstCount >= MaxRestarts ? "kcored ends after each start"
                : null;
            stoppedAt = isStopped ? restarts : null;
            steady = health["node"] is null ? null : steady?.Restarts == restarts ? steady : (restarts, time.GetTimestamp());
            return failure is not null ? null
                : steady is not { } up || time.GetElapsedTime(up.Since) < Probation ? $"kcored is starting on {shell.Subject}"
                : absence(version);
        }
    }
}
