using System.Collections.Frozen;
using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>Orders VMs by name and node.</summary>
internal readonly record struct VmKey(string Name, NodeId Node, UInt128 Id) : IComparable<VmKey>
{
    public int CompareTo(VmKey other) =>
        Name == other.Name ? (Node, Id).CompareTo((other.Node, other.Id)) : string.CompareOrdinal(Name, other.Name);
}

/// <summary>The VMs of all nodes. The list is made when it is first read, because most changes of VMs concern no other node.</summary>
internal sealed class VmList
{
    private readonly Lazy<ImmutableArray<HostedVm>> _current;

    public VmList(KeyedTable<VmKey, HostedVm> vms, FrozenDictionary<UInt128, ProtectionFact> protections)
    {
        _current = new(() => WithoutLost([.. vms.Values], protections));
        Deleted = protections.Values.Any(row => row.IsDeleted)
            ? [.. vms.Values.Where(vm => protections.GetValueOrDefault(vm.Fact.Id) is { IsDeleted: true } row && row.Owner != vm.Node)]
            : [];
    }

    public static VmList None { get; } = new(KeyedTable<VmKey, HostedVm>.Empty, FrozenDictionary<UInt128, ProtectionFact>.Empty);

    /// <inheritdoc cref="CatalogView.Vms"/>
    public ImmutableArray<HostedVm> Current => _current.Value;

    /// <summary>The VMs that a node still publishes, although another node has taken them over and deleted them.</summary>
    public ImmutableArray<HostedVm> Deleted { get; }

    /// <summary>Removes VMs that another node has taken over or deleted. Their former node is probably off, so it cannot withdraw them itself.</summary>
    private static ImmutableArray<HostedVm> WithoutLost(ImmutableArray<HostedVm> vms, FrozenDictionary<UInt128, ProtectionFact> protections)
    {
        return protections.Count == 0 ? vms : vms.RemoveAll(IsLost);

        bool IsLost(HostedVm vm) => protections.TryGetValue(vm.Fact.Id, out ProtectionFact? row) && row.Owner != vm.Node
            && (row.IsDeleted || vms.Any(v => v.Node == row.Owner && v.Fact.Id == vm.Fact.Id));
    }
}
