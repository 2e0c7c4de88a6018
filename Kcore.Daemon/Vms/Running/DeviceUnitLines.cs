using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>What the unit of a VM needs for its PCI devices and whole disks. The daemon opens USB devices itself. Pure.</summary>
internal static class DeviceUnitLines
{
    /// <summary>VFIO locks all memory of the guest, and also counts some that belongs to emulated devices.</summary>
    private const long LockedExtra = 1L << 30;

    /// <summary>The devices that the next start takes from the host.</summary>
    public static IEnumerable<VmDevice> Taken(VmRecord vm) => vm.Devices.Where(d => d is { IsUsb: false, IsLeaving: false });

    /// <summary>
    /// The lowest TimeoutStopSec=, in seconds. 0 would mean no limit. It also limits the return of the devices, and a driver can take long to start its card.
    /// </summary>
    public static int ShortestStop(VmRecord vm) => vm.Devices.All(d => d.IsUsb) ? 1 : 60;

    /// <summary>systemd translates DeviceAllow= to device numbers before it starts anything, so the driver and the disks must exist by then.</summary>
    public static IEnumerable<string> Order(VmRecord vm) =>
        from unit in Taken(vm).Select(d => d.IsPci ? "modprobe@vfio_pci.service" : UnitText.OfPath(d.Place, "device"))
            .Distinct(StringComparer.Ordinal)
        from setting in (string[])["Wants", "After"]
        select $"{setting}={unit}";

    /// <summary>The number of an IOMMU group can change at each boot, so all are allowed. Only the owner of a group's file can open it.</summary>
    public static IEnumerable<string> Access(VmRecord vm) =>
    [
        .. Taken(vm).Where(d => d.IsDisk).Select(d => $"DeviceAllow={UnitText.Quote(d.Place)} rw"),
        .. Taken(vm).Any(d => d.IsPci)
            ? ["DeviceAllow=/dev/vfio/vfio rw", "DeviceAllow=char-vfio rw",
                FormattableString.Invariant($"LimitMEMLOCK={vm.Spec.MemoryBytes + LockedExtra}")]
            : Array.Empty<string>(),
    ];
}
