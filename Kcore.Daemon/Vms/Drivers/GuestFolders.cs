using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>
/// Decides which hypervisor may enter the directories of a VM. The files of all VMs have one group, in which every hypervisor is a member. But a directory
/// has the group of its own hypervisor, which systemd chooses at each start.
/// </summary>
internal static class GuestFolders
{
    /// <summary>
    /// Lets a hypervisor enter the directories of its VM, and closes all others to it. Another directory has its group if an earlier hypervisor had the same
    /// id. It has the common group if an older version created it.
    /// </summary>
    /// <param name="roots">The directory for the data of VMs, and those of the storages.</param>
    /// <param name="hypervisor">The user and the group of the hypervisor.</param>
    /// <param name="common">The user that owns the files of all VMs.</param>
    public static void Give(string vm, IEnumerable<string> roots, SystemUser hypervisor, SystemUser common)
    {
        foreach (string folder in roots.SelectMany(FoldersIn))
        {
            try
            {
                if (Path.GetFileName(folder) == vm)
                {
                    hypervisor.Admit(folder);
                }
                else if (SystemUser.OwnerOf(folder).GroupId is var group && (group == hypervisor.GroupId || group == common.GroupId))
                {
                    SystemUser.Root.Admit(folder);
                }
            }
            catch (IOException)
            {
                // The directory was just deleted, or its file system has failed. If the hypervisor needs it, the hypervisor names the file.
            }
        }
    }

    private static string[] FoldersIn(string root)
    {
        try
        {
            return Directory.GetDirectories(Path.GetDirectoryName(VmDirectories.InStorage(root, "any"))!);
        }
        catch (IOException)
        {
            // A storage that is not mounted, or has failed, must not prevent the start of VMs that have no disk there.
            return [];
        }
    }
}
