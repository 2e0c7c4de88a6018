namespace Kcore.Contracts;

/// <summary>The disk controllers from which each firmware of Debian 12 and 13 boots.</summary>
/// <remarks>
/// SeaBIOS knows only the 53C895A of LSI's parallel controllers (src/hw/lsi-scsi.c). OVMF is built without drivers for the controllers of LSI and VMware
/// (PVSCSI_ENABLE, MPT_SCSI_ENABLE and LSI_SCSI_ENABLE in OvmfPkgX64.dsc), and has none for MegaRAID.
/// </remarks>
public static class BootControllers
{
    /// <param name="firmware">As <see cref="CreateVmRequest.Firmware"/>.</param>
    /// <param name="controller">As <see cref="DiskHardware.Controller"/>.</param>
    public static bool Boots(string firmware, string controller) =>
        firmware == "bios" ? controller != "lsi53c810" : controller is "virtio-blk" or "virtio-scsi" or "ide" or "ahci";
}
