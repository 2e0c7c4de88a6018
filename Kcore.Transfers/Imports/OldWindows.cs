namespace Kcore.Transfers.Imports;

/// <summary>Recognises old releases of Windows by their names in Proxmox, libosinfo, VMware and VirtualBox. Pure.</summary>
internal static class OldWindows
{
    /// <summary>Windows has a driver for AHCI since Vista. VMware calls Windows 2003 <c>winNet</c>.</summary>
    public static bool LacksSata(ForeignVm vm) => Is(vm, "xp", "2k3", "2003", "2000", "2k$", "winnet", "winnt");

    /// <summary>With OVMF, Proxmox gives the interfaces of Hyper-V only to Windows 8 and later (CPUConfig.pm in its package qemu-server).</summary>
    public static bool FailsWithHyperV(ForeignVm vm) => vm.Firmware != ForeignVm.Bios && Is(vm, "win7", "windows7", "vista", "longhorn", "2k8", "2008");

    /// <param name="parts">A <c>$</c> stands for the end of the name.</param>
    private static bool Is(ForeignVm vm, params string[] parts)
    {
        string name = string.Concat(vm.OsName.Where(char.IsAsciiLetterOrDigit)) + "$";
        return vm.Os == "windows" && parts.Any(part => name.Contains(part, StringComparison.OrdinalIgnoreCase));
    }
}
