using Kcore.Contracts;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>
/// The boot indexes: the boot disk and the CD drives come first, then the other disks. UEFI ignores a disk without an index. QEMU refuses an index that is in
/// use, so that of a data disk depends on nothing that can change while the guest runs. Pure.
/// </summary>
internal static class BootOrder
{
    /// <summary>The index of a data disk that is the <see cref="VmHardware.BootDisk"/>.</summary>
    private const int Chosen = 10;

    private const int Others = 20;

    public static int OfFirstDisk(VmLaunch launch) =>
        launch.Hardware?.BootDisk is not null ? Others : launch is { Os: not null, BootsFromIso: true } ? GuestHardware.Drives + 1 : 1;

    public static int OfDrive(VmLaunch launch, int drive) => drive + (launch.BootsFromIso ? 1 : launch.Hardware?.BootDisk is null ? 2 : Chosen + 1);

    /// <summary>Returns null unless the VM is imported, because Kcore installs systems only on disk0. A read-only disk is a part of a backup.</summary>
    public static int? Of(PluggedDisk disk) =>
        disk.Hardware is null || disk.IsReadOnly ? null : disk.Hardware.BootDisk == disk.Serial ? Chosen : Others + 1 + disk.Port;
}
