using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Nodes;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Upgrades;

namespace Kcore.Ctl.Commands.Clusters;

/// <summary>The command <c>kctl cluster reboot</c>.</summary>
internal static class RebootCluster
{
    /// <summary>After a fast reboot, a node is listed as alive before the others can reach it. The first migrations to it then fail.</summary>
    private const int RefillAttempts = 3;

    private static readonly TimeSpan RefillPause = TimeSpan.FromSeconds(10);

    public static Command Build(Func<ParseResult, Session> open)
    {
        var flags = new RollingOptions();
        var finish = new Option<bool>("--finish") { Description = "only end the maintenance mode in which this host has rebooted itself; its boot runs this" };
        var command = new CommandWithExamples(
            "reboot",
            "Reboot all hosts, one after the other, by ssh. Their VMs migrate away and back. "
                + "The command stops at the first problem, and continues if you repeat it.",
            "kctl cluster reboot --dry-run",
            "kctl cluster reboot --restart-vms") { flags.RestartVms, flags.DryRun, flags.Timeout, flags.SshUser, finish };
        return command.Does(open, (parsed, session) =>
        {
            RollingSettings settings = flags.Read(parsed);
            if (parsed.GetValue(finish))
            {
                return settings.IsDryRun || settings.RestartsVms || !RollingChange.IsOnNode(session.Surroundings)
                    ? throw CommandFailure.Invalid(
                        "--finish works only on the host itself, and only with --timeout", Remedy.Run("kctl help cluster reboot"))
                    : Finish(session, new UpgradeWait(session.Surroundings, settings.Timeout));
            }

            using var change = new RollingChange(session, settings);
            ImmutableArray<UpgradeHost> hosts = change.Inspect();
            WarnOfRelay(session);
            var plan = UpgradePlan.OfReboot(change.Hosts, hosts, change.ServingNode);
            return change.Perform(
                plan, hosts,
                obstacles => obstacles with { Remedy = settings.WithKeptFlags(Remedy.Run("kctl cluster reboot --restart-vms")) });
        });
    }

    /// <summary>Each reboot waits for all voters, so only a relay of the mesh can leave three or more of them without a margin.</summary>
    private static void WarnOfRelay(Session session)
    {
        ClusterReport log = session.Client.GetCluster().Value;
        if (log is { Quorum: true, Margin: 0 } && log.Voters.Length >= 3 && log.Voters.All(voter => voter.State == "ok"))
        {
            VmReceipts.Warn(session, ["the cluster has no quorum while the only relay of its voters reboots; kctl status names it"]);
        }
    }

    /// <summary>Ends the maintenance mode at once, because another node may have failed meanwhile. Only the migrations wait for a quorum.</summary>
    private static ExitCode Finish(Session session, UpgradeWait wait)
    {
        KcoreClient client = session.Client;
        HostShell shell = HostShell.Local(session.Surroundings);
        HostAnswer facts = shell.Ask(["facts"])
            ?? throw new CommandFailure(new Problem(ErrorCode.PermissionDenied, "this command must run as root on a node", [], null));
        if (RebootMark.Of(facts["mark"]) is not { NeedsRefill: true } mark || mark.BootId == facts["boot"])
        {
            shell.Do("systemctl disable", ["refill", "disable"]);
            session.Surroundings.Error.WriteLine("this host has not rebooted in a maintenance mode that kctl has begun, so nothing was changed");
            return ExitCode.Done;
        }

        wait.Until(() =>
        {
            DrainNode.Run(session, node: null, new DrainRequest { Undo = true });
            return null;
        });
        shell.Do("storing the progress", ["mark", (mark with { NeedsRefill = false }).Text]);
        shell.Do("systemctl disable", ["refill", "disable"]);
        wait.Until(() => client.GetCluster().Value is { Quorum: true, Source: "leader" } ? null : "the voters have no leader");
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                DrainNode.Run(session, node: null, new DrainRequest { Undo = true, Move = true });
                return ExitCode.Done;
            }
            catch (ProblemException failure) when (failure.Kind != FailureKind.Interrupted && attempt < RefillAttempts)
            {
                session.Surroundings.Pause(RefillPause);
            }
        }
    }
}
