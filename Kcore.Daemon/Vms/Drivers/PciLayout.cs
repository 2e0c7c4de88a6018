using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Drivers;

/// <param name="Model">As <see cref="DeviceModel.Name"/>.</param>
internal sealed record PciDevice(PciAddress Address, string Model);

/// <summary>The PCI devices that a guest has brought along, and the places that they leave for Kcore's own devices. Pure.</summary>
internal sealed class PciLayout
{
    private readonly bool _isI440fx;

    /// <param name="nics">The addresses of the NICs. Null for a NIC on <see cref="OwnBridge"/>.</param>
    public PciLayout(VmHardware hardware, IEnumerable<string?> nics)
    {
        _isI440fx = hardware.IsI440fx();
        PciDevice[] disks =
            [.. (hardware.Disks ?? []).Where(d => d.PciAddress is not null).Select(d => new PciDevice(PciAddress.Parse(d.PciAddress!), d.Controller))];
        Bridges = [.. (hardware.Bridges ?? []).Select(b => new PciDevice(PciAddress.Parse(b.PciAddress), b.Model))];
        Controllers = [.. disks.Where(d => d.Model != DeviceModels.VirtioBlock).Distinct()];
        All =
        [
            .. Bridges, .. Controllers, .. disks.Where(d => d.Model == DeviceModels.VirtioBlock),
            .. nics.OfType<string>().Select(address => new PciDevice(PciAddress.Parse(address), "NIC")),
        ];
    }

    /// <summary>Ordered by address, so each bridge precedes those behind it.</summary>
    public ImmutableArray<PciDevice> Bridges { get; }

    /// <summary>The controllers that exist also without their disks.</summary>
    public ImmutableArray<PciDevice> Controllers { get; }

    public ImmutableArray<PciDevice> All { get; }

    /// <summary>The first free slot, which Proxmox and libvirt use too. Null if there is none.</summary>
    public PciAddress? Screen => FreeSlots().FirstOrDefault();

    /// <summary>
    /// The bridge for all other devices of Kcore. It follows the guest's bridges, because the firmware numbers the buses in the order of their addresses,
    /// and Linux names NICs after these numbers. Null if there is no such place.
    /// </summary>
    public PciAddress? OwnBridge
    {
        get
        {
            PciAddress? last = Bridges.Select(b => b.Address).LastOrDefault(a => a.Bridge is null), free = FreeSlots().Skip(1).LastOrDefault();
            return last is null || free?.Slot > last.Slot
                ? free
                : Enumerable.Range(0, PciAddress.Functions).Skip(last.Function).Select(f => last with { Function = f }).FirstOrDefault(IsFree);
        }
    }

    public bool IsOfChipset(PciAddress address) => address.Bridge is null && (address.Slot == 0 || address.Slot == (_isI440fx ? 0x01 : 0x1f));

    /// <summary>Whether the slot of a device has further functions. A guest looks for them only if function 0 says so.</summary>
    public bool IsMultifunction(PciAddress address) =>
        All.Select(d => d.Address).Append(OwnBridge).Any(other => other is { Function: > 0 } && other with { Function = 0 } == address);

    private bool IsFree(PciAddress address) => !IsOfChipset(address) && All.All(d => d.Address != address);

    private IEnumerable<PciAddress> FreeSlots() => Enumerable.Range(0, PciAddress.Slots).Select(slot => new PciAddress(null, slot, 0)).Where(IsFree);
}
