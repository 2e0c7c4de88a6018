using System.Text;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>The file beside a kept disk that names the VM which had the disk. Without it, no operator of some VMs may use the disk.</summary>
internal static class FormerVm
{
    public static string PathOf(DiskFile disk) => Path.ChangeExtension(disk.Path, ".vm");

    public static string? Read(DiskFile disk) =>
        Host.Files.Exists(PathOf(disk)) ? Encoding.UTF8.GetString(Host.Files.ReadAllBytes(PathOf(disk))).Trim() : null;

    public static void Write(DiskFile disk, string vm)
    {
        try
        {
            Host.Files.WriteDurably(PathOf(disk), Encoding.UTF8.GetBytes(vm + "\n"));
        }
        catch (IOException)
        {
            // A full disk must not prevent that a disk is kept. The file of an earlier disk of this name must not count.
            Host.Files.Delete(PathOf(disk));
        }
    }
}
