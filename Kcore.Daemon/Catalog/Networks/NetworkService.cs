using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Events;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>
/// Creates and deletes networks. Each change is a claim in this node's own origin, so it needs no quorum. All checks happen before anything is written, so a
/// refused request changes nothing.
/// </summary>
internal sealed partial class NetworkService(
    DataplaneOptions options, ClusterLoop cluster, CatalogHub catalog, LocalNode self, HostDevices devices, EventLog events, TimeProvider time, ILogger logger)
    : Reconciler<string>("the network 'default'", time, logger), IDisposable
{
    /// <summary>The nat network that each node has of its own.</summary>
    public const string DefaultName = "default";

    /// <summary>Maximum number of vxlan and routed networks in a cluster. Every node keeps all of them.</summary>
    private const int MaxOverlays = 1000;

    // Serializes changes. Otherwise two requests for the same name on this node could overwrite each other's claim.
    private readonly SemaphoreSlim _turn = new(1, 1);

    public async Task<ChangeReceipt> DeleteAsync(string? requested, string? targetNode, CancellationToken token)
    {
        string name = ObjectName.Check(requested, "network");
        if (string.Equals(name, DefaultName, StringComparison.OrdinalIgnoreCase))
        {
            throw Errors.Invalid("network 'default' cannot be deleted: every node has its own");
        }

        using Turn turn = await Turn.TakeAsync(_turn, token);
        CatalogSnapshot now = catalog.Current.Current;
        NodeId? target = Target(targetNode, now);
        Network network = Meant(name, target, now);

        if (network.Spec.AllNodes && target is not null)
        {
            throw Errors.Invalid(
                $"network '{name}' is on all nodes and cannot leave one of them",
                Remedy.ShowNetwork(name), "without --target-node, it is deleted everywhere");
        }

        // An overlay leaves one node and stays on the others.
        NodeId? place = network.Home is null ? target : null;
        CheckUnused(network, place, now);
        NodeSelection? rest = place is { } left && network.Spec.Nodes.Except(left) is { } others && now.View.Nodes.Keys.Any(others.Contains) ? others : null;
        await ClaimAsync(network.Name, network.Home, network.Uid, rest is null ? null : network.Spec with { Nodes = rest }, network.Created, now.View, token);
        if (rest is not null)
        {
            events.Add(
                EventTypes.NetworkDeleted, $"network '{name}' removed from node {now.NameOf(place!.Value)}", place.Value.ToString(),
                name);
            return new ChangeReceipt("deleted", "Network", network.Name, now.NameOf(place.Value));
        }

        events.Add(EventTypes.NetworkDeleted, $"network '{name}' deleted", (network.Home ?? self.Id).ToString(), name);
        return new ChangeReceipt("deleted", "Network", network.Name, network.Home is { } home ? now.NameOf(home) : self.Name);
    }

    public void Dispose() => _turn.Dispose();

    /// <exception cref="RefusedException">FailedPrecondition: the network has NICs or reserved addresses.</exception>
    private static void CheckUnused(Network network, NodeId? place, CatalogSnapshot now)
    {
        ImmutableArray<string> users = UsersOf(network, place, now);
        if (!users.IsEmpty)
        {
            throw Errors.Precondition(
                $"network '{network.Name}' is in use by {users.Length} NIC{(users.Length == 1 ? "" : "s")}",
                Release(network, place, now), [.. users, .. ForeignPorts(network, place, now)]);
        }
    }

    private static IEnumerable<string> ForeignPorts(Network network, NodeId? place, CatalogSnapshot now) => now.View.NicsOf(network.Uid)
        .Where(n => (place is null || n.Node == place) && !DerivedNames.IsOwnPort(n.Fact.Device))
        .Select(n => $"{n.Fact.Device} on node {now.NameOf(n.Node)} belongs to another program: shut its guest down");

    /// <summary>Returns a command that removes one user of the network, or shows all of them. It never deletes a VM.</summary>
    private static Remedy Release(Network network, NodeId? place, CatalogSnapshot now)
    {
        HostedNic? nic = now.View.NicsOf(network.Uid).FirstOrDefault(n => place is null || n.Node == place);
        LeaseFact? lease = now.View.Leases.Values.Where(l => l.Network == network.Uid && !l.IsNextAddress)
            .FirstOrDefault(l => (l.Orphaned || l.IsReserved) && (place is null || l.Node == place));
        HostedVm? vm = nic is null ? null : now.View.Vms.FirstOrDefault(v => v.Node == nic.Node && v.Fact.Attachments.Contains(nic.Fact.AttachmentId));
        return vm is not null ? Remedy.ListVmsOn(network.Name)
            : nic is not null
                ? (
                    DerivedNames.IsOwnPort(nic.Fact.Device)
                        ? Remedy.DetachNic(nic.Fact.Name, network.Name)
                        : Remedy.ShowNic(nic.Fact.Name, network.Name))
            : lease is null ? Remedy.ListAddresses(network.Name)
            : lease.Orphaned ? Remedy.Run($"kctl network release-orphans {network.Name}")
            : Remedy.Run($"kctl unreserve nic {lease.NicName} --network {network.Name}");
    }

    /// <param name="place">If not null, only what is on this node.</param>
    private static ImmutableArray<string> UsersOf(Network network, NodeId? place, CatalogSnapshot now) => network.Spec.IsRouted ? [] :
    [
        .. now.View.NicsOf(network.Uid).Concat(now.View.Arriving.Values.Where(n => n.Fact.Network == network.Uid))
            .Where(n => place is null || n.Node == place)
            .Select(n => $"NIC {n.Fact.Name} on node {now.NameOf(n.Node)}")
            .Concat(now.View.LeasesOf(network.Uid).Where(l => !l.IsNextAddress)
                .Where(l => place is null || l.Node == place).Select(l => l.Orphaned
                ? $"orphaned {l.Address} of NIC {l.NicName}: {Remedy.Run($"kctl network release-orphans {network.Name}")}"
                : l.IsReserved
                ? $"reserved {l.Address} for NIC {l.NicName}: kctl unreserve nic {l.NicName} --network {network.Name}"
                : $"NIC {l.NicName} on node {now.NameOf(l.Node)}"))
            .Distinct(StringComparer.Ordinal)
            .Order(StringComparer.Ordinal),
    ];

    /// <summary>Finds the network to delete. If several nodes have a network with this name, the request must specify the node.</summary>
    private Network Meant(string name, NodeId? target, CatalogSnapshot now)
    {
        ImmutableArray<Network> copies = now.View.Copies(name, self.Id);
        if (target is not { } node)
        {
            return copies is [var only] ? only : throw Errors.Precondition(
                $"{copies.Length} nodes have a network '{name}' of their own: select one with --target-node",
                Remedy.Run($"kctl delete network {name} --target-node {now.NameOf(copies[0].Home ?? self.Id)}"),
                [.. copies.Select(n => $"{n.Spec.TypeName} {n.Spec.Subnet} on node {(n.Home is { } home ? now.NameOf(home) : "all")}")]);
        }

        return copies.FirstOrDefault(n => n.Home is null ? n.Spec.Nodes.Contains(node) : n.Home == node)
            ?? throw Errors.NotFound($"network '{name}' is not on node {now.NameOf(node)}", Remedy.ShowNetwork(name));
    }

    private static NodeId? Target(string? target, CatalogSnapshot now) => string.IsNullOrWhiteSpace(target)
        ? null
        : now.FindNode(target.Trim())
            ?? throw Errors.NotFound($"node '{target.Trim()}' is not known", Remedy.ListNodes);

    private static RefusedException VxlanDisabled(string name, NodeId id) => Errors.Precondition(
        $"VXLAN is disabled on node {name} ({id})",
        Remedy.ListVersions,
        "other nodes can have vxlan networks",
        $"to enable it on {name}: remove the file /etc/kcore/disable-vxlan and the flag --disable-vxlan, and restart kcored");

    private void CheckOverlay(string name, NetworkSpec spec, CatalogSnapshot now)
    {
        if (self is { VxlanDisabled: true, IsWitness: false })
        {
            throw VxlanDisabled(self.Name, self.Id);
        }

        if (now.View.Networks.Count >= MaxOverlays)
        {
            throw Errors.Exhausted($"a cluster has at most {MaxOverlays} vxlan and routed networks", Remedy.ListNetworks);
        }

        uint vni = DerivedNames.Vni(name);
        Network? sameVni = now.View.Networks.Values.FirstOrDefault(n => n.IsOverlay && DerivedNames.Vni(n.Name) == vni);
        if (sameVni is not null)
        {
            throw new NetworkConflictException(
                ErrorCode.AlreadyExists,
                string.Create(CultureInfo.InvariantCulture, $"network '{name}' would get VNI {vni}, which network '{sameVni.Name}' has"),
                [$"the VNI is derived from the name; '{name}' and '{sameVni.Name}' have the same one"],
                [r => r with { Name = $"{name}-2" }, r => r with { Name = $"{name}-3" }]);
        }

        // The overlay will exist on every node, so it must not overlap the local networks of any node.
        Network? overlapping = now.View.AllNetworks.FirstOrDefault(n =>
            (n.Spec.Type == NetworkType.Vxlan || n.Spec.IsTranslated)
            && !(n.Home is { } home && now.View.Nodes.TryGetValue(home, out NodeFact? fact) && fact.VxlanDisabled)
            && HostSubnets.Overlap(n.Spec.Subnet, spec.Subnet));
        if (overlapping is not null)
        {
            string where = overlapping.Home is { } home ? $" of node {now.NameOf(home)}" : "";
            throw LocalNetworkChecks.Overlaps(spec.Subnet, $"network '{overlapping.Name}'{where}", overlapping.Spec.Subnet);
        }

        LocalNetworkChecks.CheckTunnels(spec.Subnet, now);
        PortChecks.Check(name, spec, home: null, now);
    }

    /// <summary>Checks what only the host itself knows: its devices and addresses.</summary>
    private void CheckHost(NetworkSpec spec, CatalogSnapshot now)
    {
        devices.Check(spec);
        if (spec.Type == NetworkType.Bridge && !spec.IsTranslated)
        {
            return;
        }

        var host = HostSubnets.Read();
        foreach ((string device, _, IPNetwork subnet) in host)
        {
            if (HostSubnets.Overlap(subnet, spec.Subnet))
            {
                throw LocalNetworkChecks.Overlaps(spec.Subnet, $"this host's {device}", subnet);
            }
        }

        if (spec is { ExternalIp: { } external, ExternalPrefix: 0 } && !external.Equals(IPAddress.Any) && !host.Any(h => h.Address.Equals(external)))
        {
            throw new NetworkConflictException(
                ErrorCode.InvalidArgument,
                $"external-ip {external} is not an address of node {self.Name}",
                [.. host.Select(h => $"{h.Device}: {h.Address}")],
                [r => r with { ExternalIp = null }]);
        }

        PortChecks.CheckPrograms(spec, PortRules.None, self.Id, now);
    }

    /// <param name="created">The stamp of the creation. Null if this claim creates the network.</param>
    private async Task ClaimAsync(string name, NodeId? home, NetworkUid uid, NetworkSpec? spec, ClaimStamp? created, CatalogView view, CancellationToken token)
    {
        if (created is null)
        {
            CatalogSpace.Require(catalog.Current.Current);
        }

        ulong counter = view.ClaimCounter + 1;
        ClaimFact claim = Claims.Stamped(new ClaimFact(name, new NetworkUid(uid.Value), created ?? default, default, spec) { Home = home }, counter, self.Id);
        ClaimStamp stamp = claim.Stamp;
        LocalWrite write = FactCodec.Publish(claim);
        if (write.Value.Length > WireLimits.ValueBytes)
        {
            throw Errors.Exhausted(
                $"network '{name}' has too many forwarded ports and excluded addresses: {write.Value.Length} of {WireLimits.ValueBytes} bytes",
                Remedy.ShowNetwork(name));
        }

        await cluster.PutAsync([write], token);

        // Wait until the change is visible in this node's catalog, so that the caller finds it as soon as the request is answered.
        await catalog.Current.WhenAsync(
            s => s.View.Verdicts.Any(v => v.Home == home && string.Equals(v.Name, name, StringComparison.OrdinalIgnoreCase) && v.Stamp.CompareTo(stamp) >= 0), token);
    }
}
