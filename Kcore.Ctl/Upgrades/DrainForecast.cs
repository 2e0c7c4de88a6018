using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

/// <summary>What a node offers to the VMs of other nodes.</summary>
internal sealed record NodeOffer(UpgradeHost Host, long FreeMemoryBytes, ImmutableArray<string> Networks)
{
    /// <summary>See <see cref="NodeCapacity"/>.</summary>
    public long Capacity { get; init; } = FreeMemoryBytes;
}

/// <summary>Predicts from the reports of any released version which running VMs a drain could not move. The daemon checks each move again. Pure.</summary>
internal sealed record DrainForecast(ImmutableArray<NodeOffer> Offers, ImmutableArray<VmDetail> Vms, ImmutableArray<string> NatNetworks)
{
    /// <summary>Returns whether a reboot of its host would interrupt a VM.</summary>
    public static bool IsActive(VmSummary vm) => vm.State is not ("Stopped" or "Failed");

    /// <summary>Returns one sentence for each VM of a host that could not move.</summary>
    public IEnumerable<string> ObstaclesOn(UpgradeHost host)
    {
        List<NodeOffer> others =
        [
            .. Offers.Where(o => o.Host != host && o.Host is { StaysDrained: false, Node.Witness: not true } && o.Host.Architecture == host.Architecture),
        ];

        // A drain takes the VMs in the order of their names, and gives each to the node with the most capacity that has enough free memory.
        foreach (VmDetail vm in Vms.Where(v => v.Summary.Node == host.Name).OrderBy(v => v.Summary.Name, StringComparer.Ordinal))
        {
            string[] networks = [.. vm.Nics.OrEmpty().Select(n => n.Network)];
            NodeOffer? target = others.Where(o => Array.TrueForAll(networks, o.Networks.Contains))
                .MaxBy(o => (o.FreeMemoryBytes >= vm.Summary.MemoryBytes, o.Capacity));
            string? reason = Array.Find(networks, NatNetworks.Contains) is { } nat ? $"its network '{nat}' is of type nat"
                : vm.Devices is [var device, ..] ? $"it has the device {device.Id} of its host"
                : vm.Spec?.Isos is { IsDefaultOrEmpty: false } ? "its CD drives have ISO files"
                : vm.Hypervisor.StartsWith("cloud-hypervisor", StringComparison.Ordinal) ? "it runs with Cloud Hypervisor"
                : others.Count == 0 ? $"no other {host.Architecture} node takes VMs"
                : target is null ? $"no other node has its networks ({string.Join(", ", networks)})"
                : target.FreeMemoryBytes < vm.Summary.MemoryBytes ? $"no other node has {ByteSize.Text(vm.Summary.MemoryBytes)} of memory left"
                : null;
            if (reason is not null)
            {
                yield return $"VM '{vm.Summary.Name}' on node {host.Name}: {reason}";
            }
            else
            {
                others[others.IndexOf(target!)] = target! with
                {
                    FreeMemoryBytes = target.FreeMemoryBytes - vm.Summary.MemoryBytes,
                    Capacity = target.Capacity - vm.Summary.MemoryBytes,
                };
            }
        }
    }
}
