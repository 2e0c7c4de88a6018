using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>Finds problems in the catalog, and differences between this node's copy and those of the others.</summary>
internal sealed class CatalogFindings(LocalNode self, DataplaneOptions options, CatalogHub catalog, GossipReports gossip, TimeProvider time) : IFindingSource
{
    private readonly Derived<CatalogSnapshot, IEnumerable<Finding>> _ofFacts = new(now => Of(now, self.Id, self.Name));

    /// <summary>The members whose catalog differs from this node's, and for how long.</summary>
    public ImmutableArray<string> Differing => [.. gossip.Differing.Select(d => Lasting(d.Key, d.Value)).Order(StringComparer.Ordinal)];

    public IEnumerable<Finding> Findings =>
    [
        .. Finding.ClusterWide(gossip.Differing.Select(d => Difference(d.Key, d.Value)).OrderBy(f => f.Cause, StringComparer.Ordinal)),
        .. gossip.StorageFault is { } storage ? [FindingKinds.CatalogNotStored.For(storage)] : Array.Empty<Finding>(),
        .. (options.DisableVxlan || File.Exists(options.DisableMarker)) && !self.VxlanDisabled
            ?
            [
                FindingKinds.VxlanStillEnabled.For(
                    "VXLAN is disabled in the configuration, but stays enabled until no NIC of this node uses a vxlan network and kcored was restarted",
                    Remedy.ListNics),
            ]
            : Array.Empty<Finding>(),
        .. _ofFacts.Of(catalog.Current.Current),
    ];

    /// <summary>Problems that the facts show.</summary>
    internal static IEnumerable<Finding> Of(CatalogSnapshot now, NodeId self, string name) =>
    [
        .. Finding.ClusterWide(OfNodes(now)), .. Conflicts(now, self, name),
        .. Undrained(now.View, self, name), .. Unplugged(now.View, self),
        .. Finding.ClusterWide(PoolFindings.Of(now.View)), .. CatalogSpace.FindingsOf(now),
        .. Finding.ClusterWide(PublicNetworks.FindingsOf(now)),
        .. Finding.ClusterWide(CatalogSpace.FindingsOfLog(now)),
    ];

    /// <summary>A bridge with the address of the node has a carrier while a guest runs, so only its network notices the cable.</summary>
    private static IEnumerable<Finding> Unplugged(CatalogView view, NodeId self) =>
        from part in view.Origins.GetValueOrDefault(self)?.Participations ?? []
        let lan = part.Connection
        where lan is { IsDown: true } && lan.Bridge == view.Nodes.GetValueOrDefault(self)?.UnderlayInterface
        let text = $"the bridge {lan.Bridge}, which leads to the other nodes, has no NIC with a carrier"
        select FindingKinds.NoCarrier.For(text);

    private static IEnumerable<Finding> OfNodes(CatalogSnapshot now)
    {
        foreach (Member member in now.Missing.Where(m => m.Status == MemberStatus.Dead))
        {
            yield return ClusterFindings.Of(member);
        }

        foreach (IGrouping<string, NodeId> called in now.Gossip.Members.Members.Where(m => m.Status != MemberStatus.Left).GroupBy(m => m.Name, m => m.Id).OrderBy(g => g.Key, StringComparer.Ordinal))
        {
            if (called.Count() > 1)
            {
                yield return FindingKinds.SameNodeName.For(
                    called.Key,
                    $"{called.Count()} nodes are called '{called.Key}' ({string.Join("; ", called.Order().Select(id => NodeNames.TextOf(id, now.Gossip)))})");
            }
        }

        int newest = now.View.Nodes.Values.Select(n => n.Level).DefaultIfEmpty().Max();
        foreach ((NodeId node, NodeFact fact) in now.View.Nodes.Where(n => n.Value.Level < newest).OrderBy(n => now.NameOf(n.Key)))
        {
            yield return Older(now.NameOf(node), fact, newest);
        }

        foreach ((NodeId node, NodeFact fact) in now.View.Nodes.Where(n => n.Value.DivergedAt != 0).OrderBy(n => n.Key))
        {
            yield return FindingKinds.LogDiverged.For(
                now.NameOf(node),
                $"the state of node {now.NameOf(node)} was not the leader's at log index {fact.DivergedAt}: "
                    + "addresses it gives out as leader may be wrong")
                .WithAdvice("stop kcored there and report this");
        }
    }

    /// <summary>The key is that of version 0.4.0, so that an acknowledgement counts on all nodes during an upgrade.</summary>
    private static Finding Older(string name, NodeFact fact, int newest) => FindingKinds.OlderVersion.For(
        $"{name} runs version {fact.Version} with feature level #; the newest in the cluster is #",
        $"node {name} runs version {fact.Version} with feature level {fact.Level}; the newest in the cluster is {newest}").WithNodes(name);

    /// <summary>Warns if this node is drained, but its reboot would still interrupt VMs.</summary>
    private static IEnumerable<Finding> Undrained(CatalogView view, NodeId self, string name)
    {
        if (view.Nodes.GetValueOrDefault(self) is { Drained: true }
            && view.Vms.Where(v => v.Node == self && v.Fact.State is not (VmState.Stopped or VmState.Failed)).ToArray() is [_, ..] running)
        {
            string[] names = [.. running.Select(v => v.Fact.Name)];
            string vms = string.Join(", ", names);
            yield return FindingKinds.DrainedWithVms.For(
                $"node {name} is in maintenance mode, but VMs still run on it: {vms}", Remedy.MigrateAway(name)).WithGuests(names) with
            {
                Vms = names,
            };
        }
    }

    private static IEnumerable<Finding> Conflicts(CatalogSnapshot now, NodeId self, string name)
    {
        // Networks in conflict have no kernel objects, so the data plane does not report them.
        foreach (Network network in now.View.AllNetworks.Where(n => n.Conflict is not null && (n.Home is null || n.Home == self)))
        {
            string target = network.Home is null ? "" : $" --target-node {name}";
            yield return FindingKinds.NetworkConflict.For(
                network.Name,
                $"network {network.Name}: {network.Conflict}",
                Remedy.Run($"kctl delete network {network.Name}{target}").Anywhere()) with
            {
                IsClusterWide = network.Home is null,
            };
        }
    }

    private string Lasting(NodeId node, DateTimeOffset since) =>
        $"{catalog.Current.Current.NameOf(node)} since {(time.GetUtcNow() - since).TotalSeconds:0.0} s";

    private Finding Difference(NodeId node, DateTimeOffset since)
    {
        string difference = $"differs from that of {Lasting(node, since)}";
        Finding finding = FindingKinds.CatalogDiffers.For(catalog.Current.Current.NameOf(node), $"the catalog {difference}");
        return finding with { TextInCheck = $"it {difference}" };
    }
}
