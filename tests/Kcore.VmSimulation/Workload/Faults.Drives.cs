using Kcore.Contracts;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;

namespace Kcore.VmSimulation.Workload;

/// <summary>The faults of drives that a probe of a VM's directory does not find.</summary>
internal sealed partial class Faults
{
    /// <summary>Makes a flushed block of a guest unreadable. Nobody repairs it, but a write to the block does.</summary>
    private async Task SpoilSectorAsync(SimulatedQemu guest, Func<Task> last)
    {
        (Inode File, long At)[] blocks =
        [
            .. from disk in guest.Blocks.Disks
               from offset in disk.File.Content.Pages.Keys
               where disk.File.Flushed.Pages.ContainsKey(offset)
               select (disk.File, offset),
        ];
        if (blocks.Length == 0)
        {
            return;
        }

        (Inode file, long at) = Scheduler.Pick(blocks);
        guest.Process.Machine.Note($"has a bad sector in a disk of {guest.Vm} at {at >> 10} KiB");
        file.Damage(content => content with { BadPages = content.BadPages.Add(at) });
        await last();
    }

    /// <summary>All hosts lose their power, and one returns without the drive of its VMs.</summary>
    private async Task BootSiteWithoutDriveAsync(SimulatedNode victim, Func<Task> last)
    {
        Array.ForEach([.. cluster.Nodes.Where(node => node.Machine.IsOn)], CutPower);
        victim.Machine.Note("boots without its drive");
        victim.Machine.Boot(mountsData: false);
        victim.Start();
        await StartOneByOneAsync();
        await last();
        await ReturnDriveAsync(victim);
    }

    /// <summary>The file system of the VMs is mounted while the daemon runs, or at the next boot.</summary>
    private async Task ReturnDriveAsync(SimulatedNode node)
    {
        if (!node.Machine.IsDataMounted && (Scheduler.OneIn(2) || !node.Machine.TryMountData()))
        {
            await ShutDownAsync(node, node.Daemon!);
        }

        promises.NoteHarm(node, isDamage: true);
        promises.NoteLoss();
    }

    /// <summary>A storage dies for good. It first gets the disk of a stopped VM, so that the daemon has files there.</summary>
    private async Task KillArchiveAsync(SimulatedNode node, SimulatedDaemon daemon)
    {
        var request = new CreateVmRequest
        {
            Name = $"old-{node.Name}",
            Os = "linux",
            DesiredState = "stopped",
            StorageSizeBytes = Users.DiskBytes,
            Nics = [new VmNicRequest { Network = SimulatedNics.Claim.Name }],
            Disks = [new VmDiskRequest { Name = "files", SizeBytes = Users.DiskBytes, StorageName = Machine.ArchiveStorage }],
        };
        daemon.Process.Spawn(async () =>
        {
            try
            {
                await daemon.Get<VmApply>()
                    .CreateAsync(
                        request, VmRequest.Check(request, null), new ApplyOptions(), _ => Task.CompletedTask, CancellationToken.None);
            }
            catch (Exception e) when (SimulatedDaemon.IsRefusal(e))
            {
                node.Machine.Note($"< Create {request.Name} is refused: {e.Message}");
            }
        });
        if (await Scheduler.UntilAsync(() => node.Find(request.Name)?.Phase == VmPhase.Ready, 10))
        {
            cluster.NoteFault();
            node.Machine.Archive.IsDead = true;
        }
    }

    private async Task FillSystemDriveAsync(SimulatedNode node, Func<Task> last)
    {
        node.Machine.SystemDrive.IsFull = true;
        node.FollowSystemDrive();
        await last();
        node.Machine.SystemDrive.IsFull = false;
        node.FollowSystemDrive();
    }

    /// <summary>The daemon keeps gossiping, but its Raft log confirms nothing. The drive works again after a power cycle.</summary>
    private async Task KillSystemDriveAsync(SimulatedNode node, Func<Task> last)
    {
        node.Machine.SystemDrive.IsDead = true;
        node.FollowSystemDrive();
        await last();
        CutPower(node);
        node.Machine.SystemDrive.IsDead = false;
    }
}
