using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>Proxmox and libvirt both use QEMU's names for the texts of SMBIOS type 1.</summary>
internal static class SmbiosTexts
{
    /// <returns>Null if there is no text.</returns>
    public static SmbiosSystem? Read(Func<string, string?> text)
    {
        var system = new SmbiosSystem
        {
            Manufacturer = text("manufacturer"),
            Product = text("product"),
            Version = text("version"),
            Serial = text("serial"),
            Sku = text("sku"),
            Family = text("family"),
        };
        return system == new SmbiosSystem() ? null : system;
    }
}
