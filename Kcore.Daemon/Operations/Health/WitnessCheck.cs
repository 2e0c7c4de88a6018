using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Health;

/// <summary>
/// Decides at the start of the daemon whether <see cref="NodeOptions.Witness"/> takes effect. A node that has guests or copies stays an ordinary node,
/// because they would lose their networks.
/// </summary>
internal sealed class WitnessCheck(NodeIdentity identity, VmTable vms, AttachmentTable attachments, CatalogStore catalog) : IFindingSource
{
    private const int MaxNamed = 5;

    private readonly ImmutableArray<string> _guests =
    [
        .. vms.Current.Current.Records.Values.Select(vm => vm.Phase == VmPhase.Standby ? $"the replica of VM {vm.Name}" : $"VM {vm.Name}"),
        .. attachments.Current.Current.Wanted.Where(nic => vms.Current.Current.Find(nic.Name) is null).Select(nic => $"NIC {nic.Name} on {nic.NetworkName}"),
        .. Containers(identity.Id, catalog),
    ];

    public bool HasPassed => _guests.IsEmpty;

    public IEnumerable<Finding> Findings => HasPassed ? [] :
    [
        FindingKinds.WitnessInUse.For(
            $"the node has not become a witness, because it was in use when kcored started: {string.Join(", ", _guests.Take(MaxNamed))}"
                + (_guests.Length > MaxNamed ? $" and {_guests.Length - MaxNamed} more" : ""),
            Remedy.ListNics),
    ];

    /// <summary>Containers of routed networks have no NICs. They use a subnet that the node has leased.</summary>
    private static IEnumerable<string> Containers(NodeId self, CatalogStore catalog)
    {
        foreach (CatalogEntry entry in catalog.Load().Entries.Where(e => (FactKind)e.Kind == FactKind.Lease))
        {
            if (FactCodec.TryDecode(entry, out LeaseFact? lease) && lease.Node == self && SubnetRules.IsSubnet(lease)
                && SubnetLoop.UserOf(new IPNetwork(lease.Address, 32)) is { } device)
            {
                yield return $"containers on {device}";
            }
        }
    }
}
