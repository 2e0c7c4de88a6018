using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Derives the NICs on other nodes from a view: all of a network, or only those that have changed.</summary>
internal sealed record RemoteNics(CatalogView View, KeyedTable<NodeId, HostWay> Ways)
{
    public static RemoteNics None { get; } = new(CatalogView.Empty, KeyedTable<NodeId, HostWay>.Empty);

    /// <summary>Returns all of a network. This defines the result that <see cref="Update"/> must have.</summary>
    /// <param name="prefix">The IPv6 prefix that the network has on this node.</param>
    public RemoteNicTable Of(Network network, IPNetwork? prefix) =>
        [.. View.NicsOf(network.Uid).Select(nic => IntentOf(nic, network, prefix)).OfType<RemoteNicIntent>()];

    /// <summary>Returns the NICs whose fact, lease or node has changed, by network.</summary>
    public ILookup<NetworkUid, NicKey> ChangesSince(RemoteNics earlier)
    {
        IEnumerable<NicKey> changed = View.NicTables.ByName.ChangesSince(earlier.View.NicTables.ByName).Select(nic => nic.Key);
        IEnumerable<HostedNic> leased = View.Leases.ChangesSince(earlier.View.Leases).SelectMany(lease => View.NicTables.Of(lease.Key));
        IEnumerable<HostedNic> rerouted =
            Ways.ChangesSince(earlier.Ways).SelectMany(way => View.Facts.Of(FactKind.Nic, way.Key)).Cast<HostedNic>();
        return changed.Union(leased.Concat(rerouted).Select(NicKey.Of)).ToLookup(key => key.Network);
    }

    /// <summary>Applies changes to the earlier table of a network. The network and its prefix must not have changed.</summary>
    public RemoteNicTable Update(RemoteNicTable table, RemoteNics earlier, IEnumerable<NicKey> changed, Network network, IPNetwork? prefix)
    {
        // Removals come first, because a new attachment can have the name and the MAC of an old one.
        List<RemoteNicIntent> added = [];
        foreach (NicKey key in changed)
        {
            RemoteNicIntent? old = earlier.IntentOf(earlier.View.NicTables.ByName.Find(key), network, prefix);
            RemoteNicIntent? nic = IntentOf(View.NicTables.ByName.Find(key), network, prefix);
            if (old != nic)
            {
                table = old is null ? table : table.Without(old);
                added.AddRange(nic is null ? [] : [nic]);
            }
        }

        return added.Aggregate(table, (nics, nic) => nics.With(nic));
    }

    /// <summary>Returns null for a NIC that is on this node, has no address, or cannot be reached.</summary>
    private RemoteNicIntent? IntentOf(HostedNic? nic, Network network, IPNetwork? prefix)
    {
        HostWay? way = nic is null ? null : Ways.Find(nic.Node);
        if (nic is null || way is null)
        {
            return null;
        }

        // The lease determines the address of the NIC. Until it has arrived here, use the address that the NIC's node published.
        IPAddress? address = View.Leases.Find(nic.Fact.AttachmentId)?.Address ?? nic.Fact.Address;
        IPAddress? vtep = way.EndpointFor(network);
        if (address is null || vtep is null)
        {
            return null;
        }

        return new RemoteNicIntent(nic.Fact.Name, nic.Fact.Mac, address, vtep, way.Name)
        {
            Address6 = prefix is { } six && nic.Fact.HasIpv6 ? Ipv6.AddressOf(six, address) : null,
            NeverUsedIpv6 = nic.Fact.NeverUsedIpv6,
            Aliases = nic.Fact.Aliases,
        };
    }
}
