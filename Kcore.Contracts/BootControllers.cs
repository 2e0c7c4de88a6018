namespace Kcore.Contracts;

/// <summary>The disk controllers from which each firmware of Debian 12 and 13 boots.</summary>
public static class BootControllers
{
    /// <param name="firmware">As <see cref="CreateVmRequest.Firmware"/>.</param>
    /// <param name="controller">As <see cref="DiskHardware.Controller"/>.</param>
    public static bool Boots(string firmware, string controller) =>
        firmware == "bios" || controller is "virtio-blk" or "virtio-scsi" or "ide" or "ahci";
}
