using Kcore.Contracts;
using Kcore.Daemon.Catalog;

namespace Kcore.Daemon.Vms.Running;

/// <summary>Work on a VM that lasts longer than one change of its record.</summary>
internal enum Job
{
    /// <summary>Reads the disks for a backup, an export or a snapshot.</summary>
    Read,

    /// <summary>Serves one file with qemu-nbd. A VM has one socket for this.</summary>
    ServeFile,

    /// <summary>Enlarges a disk. Contains a <see cref="Change"/>.</summary>
    Resize,

    /// <summary>Makes or deletes a snapshot, or prepares a roll back. May contain a <see cref="Read"/> or a <see cref="BeginPhase"/>.</summary>
    Snapshot,

    /// <summary>Changes the disks or the protection, while the copy does not count.</summary>
    Change,

    /// <summary>Makes the copy of a protected VM equal to its disks.</summary>
    Replicate,

    /// <summary>Gives a protected VM to the node with its copy.</summary>
    Failover,

    /// <summary>Stores the beginning of a move or a roll back. From then on, the phase keeps other commands out.</summary>
    BeginPhase,

    /// <summary>Stores the beginning of a rename. All other jobs use paths with the name of the VM.</summary>
    Rename,

    /// <summary>Receives a boot disk from a backup. The VM has no record yet.</summary>
    Restore,

    /// <summary>Receives disks or a snapshot from another node.</summary>
    Receive,

    /// <summary>Takes back the snapshots that a failover has left on this node.</summary>
    Adopt,

    /// <summary>Reserves or switches the addresses of the NICs.</summary>
    Readdress,

    /// <summary>Moves a disk to another storage. Ends with a <see cref="Change"/>.</summary>
    MoveDisk,

    /// <summary>Compares the disks with their replica.</summary>
    Compare,
}

/// <summary>What happens if a job begins while another one runs for the same VM.</summary>
internal enum Overlap
{
    Allow,

    /// <summary>The running job is cancelled, and the new one begins at once.</summary>
    Cancel,

    /// <summary>The running job is cancelled, and the new one waits for its end.</summary>
    Replace,

    /// <summary>The new job waits without a limit.</summary>
    Queue,

    /// <summary>The new job waits for <see cref="JobRules.LongestWait"/>, and is then refused.</summary>
    Wait,

    Refuse,
}

/// <summary>Says which jobs of a VM may overlap. Freezing, giving up and deleting are no jobs, because a lease depends on them. Pure.</summary>
internal static class JobRules
{
    /// <summary>Enough for a job to clean up after its client has disconnected.</summary>
    public static readonly TimeSpan LongestWait = TimeSpan.FromSeconds(10);

    public static Overlap Of(Job running, Job next) => (running, next) switch
    {
        // The move of a replica must not wait for the slow weekly comparison. Each ends by itself when the VM changes.
        (Job.Compare, Job.Compare) => Overlap.Replace,
        (Job.Compare, _) => Overlap.Allow,
        (Job.Rename, _) => Overlap.Refuse,
        (_, Job.Rename) => Overlap.Wait,

        // QEMU aborts if a disk grows while a backup exports its dirty bitmap.
        (Job.Read or Job.Resize, Job.Read or Job.Resize) => Overlap.Wait,

        // A snapshot gives its files their sizes before it reads the disks.
        (Job.Snapshot, Job.Resize) or (Job.Resize, Job.Snapshot) => Overlap.Wait,

        // The end of a snapshot deletes all unfinished ones.
        (Job.Adopt, Job.Adopt or Job.Snapshot) or (Job.Snapshot, Job.Adopt) => Overlap.Wait,

        // The others use the path of the disk, and the end of a snapshot deletes all unfinished files.
        (Job.MoveDisk, Job.Read or Job.Resize or Job.Snapshot or Job.Adopt) => Overlap.Wait,
        (Job.Read or Job.Resize or Job.Snapshot or Job.Adopt, Job.MoveDisk) => Overlap.Wait,
        (Job.MoveDisk, Job.MoveDisk or Job.BeginPhase) => Overlap.Refuse,
        (Job.Readdress, Job.Readdress) => Overlap.Wait,
        (Job.ServeFile, Job.ServeFile) or (Job.Change, Job.Change) => Overlap.Queue,
        (Job.Snapshot, Job.Snapshot) or (Job.Restore, Job.Restore) => Overlap.Refuse,

        // A copy must not wait: a change needs another step of the loop that makes the copy.
        (Job.Change or Job.Failover, Job.Change or Job.Replicate or Job.Failover or Job.BeginPhase) => Overlap.Refuse,
        (Job.Replicate, Job.Change or Job.Failover) => Overlap.Cancel,

        // The connection of the earlier transfer may be dead.
        (Job.Receive, Job.Receive) => Overlap.Replace,
        _ => Overlap.Allow,
    };

    public static RefusedException Refusal(string vm, Job running, Job next) => new(Problem.Busy(
        vm,
        (running, next) switch
        {
            (Job.Resize, _) => $"a disk of VM '{vm}' is being resized",
            (Job.MoveDisk, _) => $"a disk of VM '{vm}' is being moved to another storage",
            (Job.Read, Job.Resize) => $"the disks of VM '{vm}' cannot be resized while they are read for a backup, an export or a snapshot",
            (Job.Read, _) => $"the disk of VM '{vm}' is being read already",
            (Job.Snapshot or Job.Adopt, _) => $"another command changes the snapshots of VM '{vm}'",
            (Job.Readdress, _) => $"another command is changing an address of VM '{vm}'",
            (Job.Restore, _) => $"VM '{vm}' is being restored already",
            _ => $"another command is changing the disks or the node of VM '{vm}'",
        },
        running == Job.Snapshot ? Remedy.ListSnapshots(vm) : Remedy.ShowVm(vm)));
}
