using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>The observed state of a VM, in addition to its record. Never stored.</summary>
internal sealed record VmStatus(VmState State, string? Reason = null)
{
    /// <summary>When the VM reached this state.</summary>
    public DateTimeOffset Since { get; init; }

    /// <summary>Whether the start waits for another VM (<see cref="StartDelay"/>).</summary>
    public bool IsDelayed { get; init; }

    public TransferProgress? Progress { get; init; }

    /// <summary>
    /// The record for which the files of the next start were written. Null after a start of the daemon, because a new version may write them differently.
    /// </summary>
    public VmRecord? Prepared { get; init; }

    /// <summary>Why the files for the next start cannot be written. The present state of the VM is not affected.</summary>
    public string? NextStartProblem { get; init; }

    /// <summary>Why the last attempt to reserve or to switch an address failed.</summary>
    public string? AddressProblem { get; init; }

    /// <summary>Null unless the file of a disk was too short at the last look.</summary>
    public ShortDisk? ShortDisk { get; init; }

    /// <summary>Whether the file of a disk is missing. A guest that has it open runs on, because its data is intact.</summary>
    public bool LacksDisk { get; init; }

    /// <summary>Why the creation was refused. The record of the VM is being deleted.</summary>
    public Problem? Refusal { get; init; }

    /// <summary>Why the current move is being undone.</summary>
    public Problem? MoveProblem { get; init; }

    /// <summary>What the user should know after the current move.</summary>
    public ImmutableArray<string> MoveWarnings { get; init; } = [];

    /// <summary>The answer of the node that has taken the VM over.</summary>
    public VmReceipt? MoveReceipt { get; init; }

    /// <summary>The result of the last move.</summary>
    public VmMoveEnd? MoveEnd { get; init; }

    /// <summary>Number of automatic restarts since the last start that a user requested.</summary>
    public int Restarts { get; init; }

    /// <summary>The hypervisor. Null if none runs.</summary>
    public RunningProcess? Process { get; init; }

    /// <summary>What the guest has of the data disks. Null until it was checked.</summary>
    public DiskReadings? Disks { get; init; }

    /// <summary>
    /// The <see cref="DiskStamp"/>s of a protected VM when its last hypervisor ended. Null if this daemon has not seen the end, or has copied the disks since.
    /// </summary>
    public SortedDictionary<string, string>? StampsAtEnd { get; init; }

    /// <summary>What the guest has of the NICs. Null until it was checked.</summary>
    public NicReadings? Nics { get; init; }

    /// <summary>What the guest has of the devices of the host. Null until it was checked, and if the VM has none.</summary>
    public DeviceReadings? Devices { get; init; }

    /// <summary>What the guest got when it started. Null if none runs.</summary>
    public VmSize? Size { get; init; }

    public DateTimeOffset? StartedAt { get; init; }

    /// <summary>Name and version of the hypervisor, such as <c>QEMU 7.2.22</c>. Null until it has answered for the first time.</summary>
    public string? HypervisorVersion { get; init; }

    /// <summary>Returns the size of the running guest if it differs from that of the next start, and otherwise null.</summary>
    public VmSize? SizeUntilRestart(VmRecord vm) => Size != new VmSize(vm.Spec.Cpus, vm.Spec.MemoryBytes >> 20 << 20) ? Size : null;
}
