using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Health;

/// <summary>Finds the disks of this node's VMs that are not in their chosen storage, although the node has it.</summary>
internal sealed class StorageFindings(VmTable table, VmDirectories directories) : IFindingSource
{
    public IEnumerable<Finding> Findings =>
        table.Current.Current.Records.Values.Where(vm => vm.Phase == VmPhase.Ready).Select(Of).OfType<Finding>();

    /// <summary>Names the boot disk first, because the data disks in its storage move with it.</summary>
    private Finding? Of(VmRecord vm)
    {
        VmDisk? disk = vm.AllDisks.FirstOrDefault(
            d => d is { MissingStorage: not null, IsLeaving: false } && directories.AllStorages.Contains(d.ChosenStorage));
        if (disk is null)
        {
            return null;
        }

        string chosen = disk.ChosenStorage ?? StorageUsage.Default, present = disk.Storage ?? StorageUsage.Default;
        string text = $"disk '{disk.Name}' of VM {vm.Name} is in storage '{present}' instead of '{chosen}'";
        string condition = disk.IsBoot ? "; it can move only while the VM is stopped and has no high availability" : "";
        Remedy move = disk.IsBoot
            ? Remedy.Run($"kctl move vm {vm.Name} --storage {chosen}")
            : Remedy.Run($"kctl move disk {vm.Name} {disk.Name} --storage {chosen}");
        return FindingKinds.DiskMisplaced.For(vm.Name, text + condition, move.Anywhere());
    }
}
