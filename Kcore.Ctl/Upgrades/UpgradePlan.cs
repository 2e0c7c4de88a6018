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

/// <summary>The steps that an upgrade or a rolling reboot still needs. Pure.</summary>
/// <remarks>
/// All installations come before the first drain, because some VMs and replicas cannot move from a newer version to an older one. The node that serves
/// kctl comes last, because its reboot may end kctl.
/// </remarks>
/// <param name="Version">The version of the packages. Without packages, that of the serving node.</param>
internal sealed record UpgradePlan(string Version, ImmutableArray<DebianPackage> Packages, ImmutableArray<UpgradeStep> Steps)
{
    /// <summary>The hosts whose <see cref="UpgradeHost.Mark"/> must be stored before the first step.</summary>
    public ImmutableArray<UpgradeHost> Marked { get; init; } = [];

    /// <summary>The names of the nodes that are not rebooted, because an earlier run has done so.</summary>
    public ImmutableArray<string> Rebooted { get; init; } = [];

    /// <param name="servingNode">The id of the node that answers kctl.</param>
    /// <exception cref="ProblemException">The packages do not fit each other or the hosts.</exception>
    public static UpgradePlan OfUpgrade(ImmutableArray<UpgradeHost> hosts, ImmutableArray<DebianPackage> packages, string servingNode, bool reboots)
    {
        string version = packages[0].Version;
        if (packages.FirstOrDefault(p => p.Version != version) is { } other)
        {
            throw CommandFailure.Invalid($"{packages[0].Path} has version {version}, but {other.Path} has version {other.Version}");
        }

        // The cluster is not ready for any other step while a daemon is missing.
        UpgradeHost[] outdated = [.. InTurn(hosts, servingNode).Where(h => NeedsInstall(h, packages)).OrderBy(h => (h.Node.Status == "alive", h.HasDaemon))];
        foreach (UpgradeHost host in outdated)
        {
            PackageFor(host.Architecture, $"node {host.Name}", packages).CheckCanReplace($"node {host.Name}", host.Node.Version, host.Node.FeatureLevel);
        }

        var installing = new UpgradePlan(version, packages, [.. outdated.Select(h => new UpgradeStep(UpgradeAction.Install, h))]);
        return reboots ? installing.WithReboots(hosts, servingNode, h => outdated.Contains(h) || h.NeedsReboot(version)) : installing;
    }

    /// <summary>Plans the rest of an interrupted round of reboots, or else a new round.</summary>
    /// <inheritdoc cref="OfUpgrade" path="/param"/>
    /// <exception cref="ProblemException">A host has no working daemon.</exception>
    public static UpgradePlan OfReboot(ClusterHosts cluster, ImmutableArray<UpgradeHost> hosts, string servingNode)
    {
        if (hosts.FirstOrDefault(h => !h.IsWorking) is { } broken)
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                broken.HasDaemon ? $"node {broken.Name} is {broken.Node.Status}" : $"kcored does not run on node {broken.Name}",
                ["no host was rebooted"],
                cluster.ShellOf(broken.Node).ShowJournal()));
        }

        bool continues = hosts.Any(h => h.IsRebootDue || h.NeedsRefill);
        return new UpgradePlan(hosts.First(h => h.Node.Id == servingNode).Node.Version, [], [])
            .WithReboots(hosts, servingNode, h => !continues || h.NeedsReboot(h.Node.Version));
    }

    /// <param name="subject">The host in messages.</param>
    /// <exception cref="ProblemException">No package has the architecture.</exception>
    public static DebianPackage PackageFor(string architecture, string subject, ImmutableArray<DebianPackage> packages) =>
        packages.FirstOrDefault(p => p.Architecture == architecture)
        ?? throw CommandFailure.Invalid($"{subject} needs a package for {architecture}", null, "give --package once for each architecture");

    public IEnumerable<UpgradeHost> HostsOf(UpgradeAction action) => Steps.Where(s => s.Action == action).Select(s => s.Host);

    /// <summary>Returns whether an earlier run has left a node in maintenance mode until after this step. Such a node takes no VM and no replica.</summary>
    public bool IsLeftDrainedAt(int step) =>
        HostsOf(UpgradeAction.Refill).Any(h => h.NeedsRefill && Steps.IndexOf(new UpgradeStep(UpgradeAction.Refill, h)) >= step);

    public string TextOf(UpgradeStep step) => step.Action switch
    {
        UpgradeAction.Install => $"install {Version} on node {step.Host.Name}{RemarkOn(step.Host)}",
        UpgradeAction.Drain => $"drain node {step.Host.Name}",
        UpgradeAction.Reboot => $"reboot node {step.Host.Name}{(step.Host.StaysDrained ? ", which stays in maintenance mode" : "")}",
        _ => $"end the maintenance mode of node {step.Host.Name}",
    };

    private static IEnumerable<UpgradeHost> InTurn(ImmutableArray<UpgradeHost> hosts, string servingNode) =>
        hosts.OrderBy(h => h.Node.Id == servingNode).ThenBy(h => !h.NeedsRefill).ThenBy(h => h.Name, StringComparer.Ordinal);

    /// <summary>Without a package of its architecture, the programs of a host cannot be compared.</summary>
    private static bool NeedsInstall(UpgradeHost host, ImmutableArray<DebianPackage> packages) =>
        !host.HasDaemon || host.Installed != packages[0].Version || host.Node.Version != packages[0].Version
        || packages.Any(p => p.Architecture == host.Architecture && p.Programs != host.Programs);

    private string RemarkOn(UpgradeHost host) =>
        !host.HasDaemon ? ", where kcored does not run"
        : DebianVersion.IsLower(Version, than: host.Node.Version) ? $", which is a downgrade from {host.Node.Version}"
        : host.Node.Version == Version && host.Installed == Version ? ", which has other programs with this version"
        : "";

    private UpgradePlan WithReboots(ImmutableArray<UpgradeHost> hosts, string servingNode, Func<UpgradeHost, bool> needsReboot)
    {
        List<UpgradeStep> first = [], rounds = [];
        List<UpgradeHost> marked = [];
        foreach (UpgradeHost found in InTurn(hosts, servingNode))
        {
            bool reboots = needsReboot(found);
            UpgradeHost host = found with
            {
                Mark = reboots
                    ? new RebootMark(Packages.IsEmpty ? found.Node.Version : Version, found.BootId, found.NeedsRefill)
                    : found.Mark! with { NeedsRefill = found.NeedsRefill },
            };
            marked.AddRange(host.Mark == found.Mark ? [] : [host]);

            // Only one node may be in maintenance mode at a time.
            if (host.NeedsRefill && (!reboots || rounds.Count > 0))
            {
                first.Add(new UpgradeStep(UpgradeAction.Refill, host));
            }

            UpgradeAction[] actions = !reboots ? [] : host.StaysDrained ? [UpgradeAction.Drain, UpgradeAction.Reboot]
                : [UpgradeAction.Drain, UpgradeAction.Reboot, UpgradeAction.Refill];
            rounds.AddRange(actions.Select(action => new UpgradeStep(action, host)));
        }

        return this with
        {
            Steps = [.. Steps, .. first, .. rounds],
            Marked = [.. marked],
            Rebooted = [.. hosts.Where(h => !needsReboot(h)).Select(h => h.Name).Order(StringComparer.Ordinal)],
        };
    }
}
