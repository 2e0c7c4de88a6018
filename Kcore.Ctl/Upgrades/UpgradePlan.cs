using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

internal enum UpgradeAction
{
    Install = 0,
    Drain = 1,
    Reboot = 2,
    Refill = 3,
}

internal sealed record UpgradeStep(UpgradeAction Action, UpgradeHost Host);

/// <summary>The steps that an upgrade still needs. Pure.</summary>
/// <remarks>
/// All installations come before the first drain, because some VMs and copies cannot move from a newer version to an older one.
/// </remarks>
internal sealed record UpgradePlan(ImmutableArray<DebianPackage> Packages, ImmutableArray<UpgradeStep> Steps)
{
    public string Version => Packages[0].Version;

    /// <param name="servingNode">The id of the node that answers kctl. It comes last, unless an earlier run has left it drained.</param>
    /// <exception cref="ProblemException">The packages do not fit each other or the hosts.</exception>
    public static UpgradePlan Of(ImmutableArray<UpgradeHost> hosts, ImmutableArray<DebianPackage> packages, string servingNode, bool reboots)
    {
        string version = packages[0].Version;
        if (packages.FirstOrDefault(p => p.Version != version) is { } other)
        {
            throw CommandFailure.Invalid($"{packages[0].Path} has version {version}, but {other.Path} has version {other.Version}");
        }

        if (hosts.FirstOrDefault(h => h.NeedsInstall(version) && packages.All(p => p.Architecture != h.Architecture)) is { } foreign)
        {
            throw CommandFailure.Invalid(
                $"node {foreign.Name} needs a package for {foreign.Architecture}", null, "give --package once for each architecture");
        }

        UpgradeHost[] ordered = [.. hosts.OrderBy(h => !h.NeedsRefill).ThenBy(h => h.Node.Id == servingNode).ThenBy(h => h.Name, StringComparer.Ordinal)];
        return new UpgradePlan(
            packages,
            [
                .. ordered.Where(h => h.NeedsInstall(version)).Select(h => new UpgradeStep(UpgradeAction.Install, h)),
                .. reboots ? ordered.SelectMany(h => RebootOf(h, version).Select(action => new UpgradeStep(action, h))) : [],
            ]);
    }

    /// <summary>Returns why no node may be taken down now, or null.</summary>
    public static string? ObstacleOf(ImmutableArray<NodeSummary> nodes, ClusterReport log) =>
        nodes.FirstOrDefault(n => n.Status != "alive") is { } absent ? $"node {absent.Name} is {absent.Status}"
        : !log.Quorum || log.Source != "leader" ? "the voters have no leader"
        : log.Changing ? "the voters are changing"
        : log.Voters.OrEmpty().FirstOrDefault(v => v.State != "ok") is { } voter ? $"voter {voter.Name} is {voter.State}"
        : null;

    public DebianPackage PackageOf(UpgradeHost host) => Packages.First(p => p.Architecture == host.Architecture);

    public string TextOf(UpgradeStep step) => step.Action switch
    {
        UpgradeAction.Install => $"install {Version} on node {step.Host.Name}",
        UpgradeAction.Drain => $"drain node {step.Host.Name}",
        UpgradeAction.Reboot => $"reboot node {step.Host.Name}{(step.Host.StaysDrained ? ", which stays in maintenance mode" : "")}",
        _ => $"end the maintenance mode of node {step.Host.Name}",
    };

    private static UpgradeAction[] RebootOf(UpgradeHost host, string version) => (host.NeedsReboot(version), host) switch
    {
        (true, { StaysDrained: true }) => [UpgradeAction.Drain, UpgradeAction.Reboot],
        (true, _) => [UpgradeAction.Drain, UpgradeAction.Reboot, UpgradeAction.Refill],
        (false, { NeedsRefill: true }) => [UpgradeAction.Refill],
        _ => [],
    };
}
