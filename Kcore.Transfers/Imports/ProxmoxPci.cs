using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>The fixed PCI addresses of Proxmox VE. The facts are from PCI.pm and pve-q35-4.0.cfg of its package qemu-server.</summary>
internal sealed class ProxmoxPci(bool isQ35)
{
    private readonly SortedSet<int> _buses = isQ35 ? [0, 1, 2, 3] : [1, 2];

    /// <summary>Returns the bridges that every VM has, and those that the addresses so far need.</summary>
    public ImmutableArray<PciBridge> Bridges()
    {
        PciBridge[] express = [.. Enumerable.Range(0, 4).Select(i => new PciBridge("pcie-root-port", $"1c.{i}")), new("dmi-to-pci-bridge", "1e.0")];
        return [.. isQ35 ? express : [], .. _buses.Select(bus => new PciBridge("pci-bridge", BridgeOf(bus)))];
    }

    public string Nic(int index) => index < 6 ? At(0, 18 + index) : At(1, index - 5);

    public string VirtioDisk(int index) => index < 6 ? At(0, 10 + index) : At(2, index - 5);

    public string Sata() => At(0, 7);

    public string Scsi(int controller) => controller < 2 ? At(0, 5 + controller) : At(4, controller - 1);

    /// <summary>With <c>virtio-scsi-single</c>, each disk has its own controller.</summary>
    public string SingleScsi(int index) => At(3, index + 1);

    private string At(int bus, int slot)
    {
        if (bus == 0 && !isQ35)
        {
            return $"{slot:x2}.0";
        }

        _buses.Add(bus);
        return $"{BridgeOf(bus)}/{slot:x2}.0";
    }

    private string BridgeOf(int bus) => bus switch
    {
        4 => $"{BridgeOf(1)}/1c.0",
        _ when isQ35 => $"1e.0/{bus + 1:x2}.0",
        1 => "1e.0",
        2 => "1f.0",
        _ => "05.0",
    };
}
