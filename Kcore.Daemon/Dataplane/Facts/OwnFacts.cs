using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>
/// Computes the facts that this node should have in the catalog, and the writes that are needed. Unchanged facts are not written again, so a restart without
/// changes writes nothing.
/// </summary>
internal static class OwnFacts
{
    public static ImmutableArray<LocalWrite> Difference(
        LocalNode self,
        Underlay underlay,
        CatalogSnapshot catalog,
        AttachmentSet attachments,
        ReconcileStatus kernel,
        ImmutableDictionary<AttachmentId, LeaseRefusal> refusals,
        bool votes,
        UInt128 store,
        ServiceStatus? services = null,
        Duty duty = Duty.Serving,
        ulong divergedAt = 0,
        WireguardKey? key = null,
        MeshStatus? mesh = null,
        OwnNicFacts? nics = null)
    {
        KeyedTable<string, CatalogEntry> stated = catalog.View.Origins.Find(self.Id)?.Entries ?? KeyedTable<string, CatalogEntry>.Empty;
        Dictionary<string, LocalWrite> wanted = Wanted(
            self, underlay, catalog, kernel, votes, store, services ?? ServiceStatus.None, duty, divergedAt, key, mesh ?? MeshStatus.None);
        ImmutableArray<LocalWrite>.Builder writes = ImmutableArray.CreateBuilder<LocalWrite>();
        List<LocalWrite> removals = [];
        nics ??= new OwnNicFacts();
        foreach (CatalogEntry entry in nics.Note(stated))
        {
            if (!wanted.Remove(entry.Key, out LocalWrite? write))
            {
                removals.Add(LocalWrite.Remove(entry.Key, entry.Kind));
            }
            else if (!write.Value.Span.SequenceEqual(entry.Value.Span))
            {
                writes.Add(write);
            }
        }

        writes.AddRange(nics.Difference(attachments, catalog, kernel, refusals).Concat(wanted.Values).OrderBy(w => w.Key, StringComparer.Ordinal));

        // If a report replaces the fact about a network, other nodes must get the report first.
        writes.AddRange(removals);
        return writes.DrainToImmutable();
    }

    private static Dictionary<string, LocalWrite> Wanted(
        LocalNode self,
        Underlay underlay,
        CatalogSnapshot catalog,
        ReconcileStatus kernel,
        bool votes,
        UInt128 store,
        ServiceStatus services,
        Duty duty,
        ulong divergedAt,
        WireguardKey? key,
        MeshStatus mesh)
    {
        var wanted = new Dictionary<string, LocalWrite>(StringComparer.Ordinal);
        Add(new NodeFact(
            self.Name, underlay.NodeAddress, self.VxlanDisabled, self.Version, underlay.Mtu, underlay.Advertised.Interface, votes, store,
            duty != Duty.Serving, divergedAt)
        {
            Wireguard = key is null ? null : new WireguardEndpoint(key, self.WireguardPort),
            Level = FeatureLevel.Current,
            AnswersInMesh = key is not null,
            InMaintenance = duty == Duty.Drained,
            IsWitness = self.IsWitness,
            CardAddresses = underlay.Cards.Addresses.Ipv4(),
            Links = underlay.Links,
            AddressBesideMesh = underlay.IsInMesh ? underlay.Advertised.Address : null,
            Exposure = underlay.Exposure,
            Site = NodeSite.Of(self.Site, underlay.Subnet, underlay.Mesh?.RouterAddress),
        });
        List<ParticipationFact> parts = [];
        FrozenSet<NetworkUid> waiting = MeshNeed.WaitingOn(self.Id, catalog);
        foreach (Network network in catalog.View.AllNetworks.Where(n =>
            n.Spec.AllNodes ? !self.IsWitness :
            n.Home is null ? !self.VxlanDisabled && n.Spec.Type == NetworkType.Vxlan && n.Spec.Nodes.Contains(self.Id) : n.Home == self.Id))
        {
            (ObjectState state, string? reason) = network.Conflict is { } conflict ? (ObjectState.Failed, Shortened(conflict))
                : IntentBuilder.IsEncrypted(network)
                ? StateOf(network, self.Id, catalog, kernel, mesh, services)
                : StateOf(network, kernel, services);
            bool isImplied = (state, reason) is (ObjectState.Pending, null) && catalog.ImpliedParticipants(network).Contains(self.Id);
            if (!isImplied && !waiting.Contains(network.Uid))
            {
                LanConnection? connection = kernel.Networks.GetValueOrDefault(network.Name)?.Connection;
                parts.Add(new ParticipationFact(network.Uid, state, reason) { Connection = connection });
            }
        }

        foreach (object fact in ReportFact.Summarise(parts, catalog.View.NetworksByUid.Keys))
        {
            Add(fact);
        }

        return wanted;

        void Add(object fact)
        {
            LocalWrite write = FactCodec.Publish(fact);
            wanted[write.Key] = write;
        }
    }

    /// <param name="lease">The lease of the NIC, if the catalog has it.</param>
    public static NicFact Of(AttachmentRecord record, CatalogSnapshot catalog, ReconcileStatus kernel, LeaseRefusal? refusal, LeaseFact? lease)
    {
        (ObjectState state, string? reason) = StateOf(record, catalog, kernel, refusal);
        IPNetwork? prefix = catalog.View.NetworksByUid.GetValueOrDefault(record.Network)?.Prefix6;
        bool hasIpv6 = record.HasAddressIn(prefix) && kernel.Of(record) is not { LacksIpv6: true };

        // A NIC that is only prepared here has no lease index, so that this fact does not contradict the node that has the NIC.
        ulong index = record.State == NicState.Arriving ? 0 : lease?.Index ?? (record.Local ? record.Since : 0);
        return new NicFact(record.Id, record.Network, record.Name, record.Mac, record.Address, index, record.Device, record.Netns, record.Ifname, state, reason)
        {
            AllowSpoofing = record.AllowSpoofing,
            Vlans = record.Vlans.Text,
            InheritedGroups = record.InheritedGroups,
            HasIpv6 = hasIpv6,
            NeverUsedIpv6 = hasIpv6 && !record.UsesAddressIn(prefix),
            Aliases = record.Aliases,
            Learnt = record.Learnt,
            NextAddress = record.NextAddress,
            PreparedFor = record.PreparedFor,
        };
    }

    public static (ObjectState State, string? Reason) StateOf(Network network, ReconcileStatus kernel, ServiceStatus? services = null)
    {
        if (!kernel.Networks.TryGetValue(network.Name, out NetworkHealth? health))
        {
            return (ObjectState.Pending, null);
        }

        if (health.Failure is { } failure)
        {
            return (health.IsPending ? ObjectState.Pending : ObjectState.Failed, Shortened(failure));
        }

        if (health.Outage is { } outage)
        {
            return (ObjectState.Failed, Shortened(outage));
        }

        // Missing DNS or published ports are reported as the reason only. Guests still reach each other, so the network is ready.
        (ObjectState, string?) ready = (ObjectState.Ready, (services?.Dns.GetValueOrDefault(network.Name) ?? health.Shortfalls.FirstOrDefault()) is { } lacking ? Shortened(lacking) : null);
        if (!network.Spec.HasDhcpServer || health.Nics.IsEmpty)
        {
            return ready;
        }

        return (services ?? ServiceStatus.None).Dhcp.TryGetValue(network.Name, out DhcpHealth? dhcp)
            ? dhcp.Failure is { } reason ? (ObjectState.Failed, Shortened(reason)) : ready
            : (ObjectState.Pending, "the DHCP server is being started");
    }

    /// <summary>Returns the state of an encrypted overlay. It also depends on the WireGuard mesh, which carries all its traffic.</summary>
    public static (ObjectState State, string? Reason) StateOf(Network network, NodeId self, CatalogSnapshot catalog, ReconcileStatus kernel, MeshStatus mesh, ServiceStatus? services = null)
    {
        // The mesh has not been checked since the start, so keep the state that was reported before.
        if (ReferenceEquals(mesh, MeshStatus.None) && catalog.View.PartOf(network.Uid, self) is { } stated)
        {
            return (stated.State, stated.Reason);
        }

        if (!catalog.View.Mesh.ContainsKey(self))
        {
            return (ObjectState.Pending, mesh.Failure is { } none ? Shortened(none) : "waits until the Raft log assigns an address in the encrypted mesh");
        }

        (ObjectState state, string? reason) = StateOf(network, kernel, services);
        if (state != ObjectState.Ready)
        {
            return (state, reason);
        }

        if (!mesh.IsUp)
        {
            return mesh.Failure is { } failure ? (ObjectState.Failed, Shortened(failure)) : (ObjectState.Pending, "the WireGuard device is being created");
        }

        string[] without = [.. IntentBuilder.WithoutKey(network, self, catalog)];
        return (ObjectState.Ready, without.Length == 0 ? reason : Shortened($"not reachable yet, because they have no WireGuard key: {string.Join(", ", without)}"));
    }

    public static (ObjectState State, string? Reason) StateOf(
        AttachmentRecord record, CatalogSnapshot catalog, ReconcileStatus kernel, LeaseRefusal? refusal)
    {
        if (!catalog.View.NetworksByUid.TryGetValue(record.Network, out Network? network))
        {
            return (ObjectState.Failed, $"network '{record.NetworkName}' was deleted");
        }

        if (network.Fault is { } conflict)
        {
            return (ObjectState.Failed, conflict);
        }

        if (refusal is not null)
        {
            return (ObjectState.Failed, Shortened(refusal.Text));
        }

        if (record.Address is null && network.Spec.Type != NetworkType.Bridge)
        {
            return (ObjectState.PendingAddress, null);
        }

        if (!kernel.Networks.TryGetValue(network.Name, out NetworkHealth? health)
            || !health.Nics.TryGetValue(record.Name, out NicHealth? nic)
            || !nic.IsOf(record))
        {
            return (ObjectState.Pending, null);
        }

        // If a NIC returns at once, the last result may be about its earlier device, which is being deleted.
        if (nic.Move != record.PreparedFor && record.IsArriving(catalog.View, catalog.Gossip.Members.Self))
        {
            return (ObjectState.Pending, null);
        }

        return nic.Failure is { } failure ? (ObjectState.Failed, Shortened(failure))
            : nic.IsClosed ? (ObjectState.Prepared, null)
            : (
                ObjectState.Ready,
                record.State != NicState.Reserved ? null : "its address is from the emergency reserve; the Raft log records it when there is a quorum");
    }

    private static string Shortened(string text) => text.Length <= 160 ? text : text[..160];
}
