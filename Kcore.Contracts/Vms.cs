using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>One row of <c>kctl get vms</c>. The JSON names are part of the API contract.</summary>
/// <param name="Id"><c>vm-</c> and 8 hexadecimal digits.</param>
/// <param name="State">
/// <c>Pulling</c>, <c>Creating</c>, <c>Starting</c>, <c>Running</c>, <c>Stopping</c>, <c>Stopped</c>, <c>Paused</c>, <c>Moving</c>, <c>Failed</c> or
/// <c>Deleting</c>. <c>Unknown</c> if the VM's node does not answer.
/// </param>
/// <param name="Reason">Why the VM does not run although it should. Null otherwise.</param>
/// <param name="Address">Address of the first NIC without its prefix length. Null if it is not known.</param>
public sealed record VmSummary(
    string Id, string Name, int Cpu, long MemoryBytes, long DiskBytes, string State, string? Reason, string Node, string? Address)
{
    /// <summary>IPv6 address of the first NIC. Null if it has none.</summary>
    public string? Ipv6Address { get; init; }

    /// <summary>True if the addresses are those that the guest was last seen to use in a LAN. Null otherwise, and in receipts.</summary>
    public bool? AddressLearnt { get; init; }

    /// <summary>Name of the node from which <c>kctl node drain --move</c> moved the VM. Null for all other VMs.</summary>
    public string? DrainedFrom { get; init; }

    public DateTimeOffset? CreatedAt { get; init; }

    /// <summary>The networks of the NICs, in the order in which the guest sees them.</summary>
    public ImmutableArray<string>? Networks { get; init; }

    /// <summary>What the running guest has, if <c>kctl set vm</c> has changed the VM since it started. Null otherwise.</summary>
    public VmSize? UntilRestart { get; init; }

    /// <summary>What changes at the next start of the running guest: <c>size</c> and <c>address</c>. Null if nothing does.</summary>
    public ImmutableArray<string>? NeedsRestart { get; init; }

    /// <summary>Only in lists. Null for the temporary VM of a boot check.</summary>
    public VmCoverage? Backup { get; init; }

    /// <summary>Null if the VM has none.</summary>
    public string? Description { get; init; }

    /// <summary>Null if the VM has none.</summary>
    public ImmutableSortedDictionary<string, string>? Labels { get; init; }

    /// <summary>
    /// True if another node would start the VM if its node failed now. False if the VM should be protected, but is not at the moment. Null if no
    /// protection was requested, and in receipts.
    /// </summary>
    public bool? Protected { get; init; }

    /// <summary>Null without high availability, and in receipts.</summary>
    public VmHa? Ha { get; init; }

    /// <summary>As <see cref="CreateVmRequest.Apart"/>.</summary>
    public string? Apart { get; init; }

    /// <summary>The node with the complete replica of a protected VM. Only in lists.</summary>
    public string? ReplicaNode { get; init; }

    /// <summary>When the guest has booted. Null if it does not run, and in receipts.</summary>
    public DateTimeOffset? StartedAt { get; init; }

    /// <summary>As <see cref="VmDetail.InstanceId"/>. It stays through renames, moves and restores. Only in lists.</summary>
    public string? InstanceId { get; init; }
}

/// <summary>The state of a VM with high availability.</summary>
/// <param name="State">
/// <c>Protected</c>, <c>AtRisk</c>, <c>Paused</c>, <c>Degraded</c>, <c>Syncing</c> or <c>FailingOver</c>. <c>Unknown</c> if the VM's node
/// does not answer.
/// </param>
/// <param name="Cause">Why the VM has entered this state. For <c>Syncing</c>, why it was degraded. Null if it is protected.</param>
public sealed record VmHa(string State, string? Cause)
{
    /// <summary>The node of the replica. Null until Kcore has chosen one.</summary>
    public string? Peer { get; init; }

    /// <summary>
    /// <c>Complete</c>, <c>Syncing</c>, <c>Outdated</c>, <c>TakingOver</c> in a failover, <c>Down</c> if <see cref="Peer"/> is dead, or
    /// <c>Unknown</c>. Null without a peer.
    /// </summary>
    public string? Replica { get; init; }
}

/// <summary>How the backup schedules cover a VM.</summary>
/// <param name="Schedules">The schedules that back it up. Others can still have backups of it.</param>
/// <param name="Failing">The schedules whose last backup or offsite copy of it has failed, or whose latest backup is unreachable.</param>
/// <param name="IsRecent">Whether <see cref="Latest"/> is at most 36 hours old.</param>
public sealed record VmCoverage(ImmutableArray<string> Schedules, ImmutableArray<string> Failing, bool IsRecent)
{
    /// <summary>The latest backup that a live node can read. Null if there is none.</summary>
    public DateTimeOffset? Latest { get; init; }

    /// <summary>The schedule that has <see cref="Latest"/>.</summary>
    public string? LatestBy { get; init; }

    /// <summary>When the next backup is due. Null without a schedule.</summary>
    public DateTimeOffset? Next { get; init; }
}

/// <summary>The processors and the memory of a guest.</summary>
public sealed record VmSize(int Cpu, long MemoryBytes);

/// <summary>Details of a VM, as shown by <c>kctl describe vm</c>.</summary>
public sealed record VmDetail
{
    public required VmSummary Summary { get; init; }

    /// <summary><c>running</c> or <c>stopped</c>.</summary>
    public required string DesiredState { get; init; }

    public required string Restart { get; init; }

    /// <summary><c>cloud-hypervisor</c>, <c>qemu</c> or <c>qemu (no KVM)</c>, followed by the version if it is known.</summary>
    public required string Hypervisor { get; init; }

    /// <summary>The processor from the next start on: <c>host</c> or a model of QEMU. Null if it is emulated.</summary>
    public string? CpuType { get; init; }

    /// <summary>The x86-64 level, such as <c>x86-64-v3</c>, if the VM gets the shared features of the nodes on top of <see cref="CpuType"/>.</summary>
    public string? CpuLevel { get; init; }

    /// <summary>Number of automatic restarts after an unexpected end. The count begins again when a user starts the VM.</summary>
    public required int Restarts { get; init; }

    public DateTimeOffset? StartedAt { get; init; }

    public required DateTimeOffset CreatedAt { get; init; }

    public required ImmutableArray<VmNicInfo> Nics { get; init; }

    public required ImmutableArray<VmDiskInfo> Disks { get; init; }

    /// <summary>The devices of the host that the VM has. Null if it has none.</summary>
    public ImmutableArray<DeviceInfo>? Devices { get; init; }

    /// <summary>Problems that the user should know about, such as a missing SSH key or missing KVM.</summary>
    public required ImmutableArray<string> Warnings { get; init; }

    /// <summary>Progress of the image transfer while the state is <c>Pulling</c> or <c>Moving</c>.</summary>
    public TransferProgress? Progress { get; init; }

    /// <summary>The request that creates this VM. It contains only those addresses that the user requested.</summary>
    public CreateVmRequest? Spec { get; init; }

    /// <summary>The id by which cloud-init in the guest recognises its VM.</summary>
    public string? InstanceId { get; init; }

    /// <summary>The UUID that the guest reads from its firmware. Null for a VM with the hardware of an older version.</summary>
    public string? Uuid { get; init; }

    public VmLayout? Layout { get; init; }

    /// <summary>Changes when the disks go back in time. Null if <see cref="Uuid"/> is.</summary>
    public string? GenerationId { get; init; }

    /// <summary>The oldest one comes first.</summary>
    public ImmutableArray<SnapshotInfo>? Snapshots { get; init; }

    /// <summary>The copy of the disks on another node. Null if the VM is not protected.</summary>
    public VmCopyInfo? Copy { get; init; }

    /// <summary>The groups of which the VM is a member, ordered by name.</summary>
    public ImmutableArray<VmGroupInfo>? Groups { get; init; }

    /// <summary>Those of <see cref="CreateVmRequest.InheritedGroups"/> that exist, ordered by name. Null if there are none.</summary>
    public ImmutableArray<VmGroupInfo>? InheritedGroups { get; init; }

    /// <summary>The ports of the hosts that lead to the VM.</summary>
    public ImmutableArray<VmPortInfo>? Published { get; init; }
}

/// <summary>A group of a VM.</summary>
/// <param name="Allow">As <see cref="CreateGroupRequest.Allow"/>: empty admits nobody, and null does not limit connections.</param>
public sealed record VmGroupInfo(string Name, ImmutableArray<string>? Allow)
{
    /// <summary>As <see cref="CreateGroupRequest.Outgoing"/>.</summary>
    public ImmutableArray<string>? Outgoing { get; init; }
}

/// <summary>A published port of a VM.</summary>
/// <param name="Rule">As in <see cref="CreateNetworkRequest.Publish"/>, such as <c>8080:web-01:80/tcp</c>.</param>
public sealed record VmPortInfo(string Network, string Rule)
{
    /// <summary>Where clients reach the port, such as <c>http://192.0.2.11:8080</c>.</summary>
    public ImmutableArray<string>? Urls { get; init; }
}

/// <summary>The copy of the disks of a protected VM.</summary>
/// <param name="Node">The node with the copy. Null until Kcore has chosen one.</param>
/// <param name="IsComplete">Whether the VM would start there with all flushed writes if its own node failed now.</param>
/// <param name="Reason">Why it would not. Null while the copy is being made.</param>
public sealed record VmCopyInfo(string? Node, bool IsComplete, string? Reason)
{
    public TransferProgress? Progress { get; init; }

    /// <summary>The node to which the replica is moving. The present one counts until that node has the data.</summary>
    public string? NextNode { get; init; }
}

/// <param name="Assignment">How the guest gets its address: <c>dhcp</c>, or from cloud-init: <c>static</c> on an overlay, <c>fixed</c> in a LAN.</param>
public sealed record VmNicInfo(string Network, string Mac, string? Address, string Device, string Assignment, string State, string? Reason)
{
    /// <summary>The name of the NIC if it differs from that of the VM, because the VM got it as a further NIC on this network.</summary>
    public string? Name { get; init; }

    /// <summary>The address that the NIC gets at the next start of the VM. Null if it keeps its address.</summary>
    public string? NextAddress { get; init; }

    /// <summary><c>down</c> if the cable is unplugged. Otherwise null.</summary>
    public string? Link { get; init; }

    /// <summary>True if the guest may send with other addresses. Otherwise null.</summary>
    public bool? AllowSpoofing { get; init; }

    /// <inheritdoc cref="NicInfo.Vlans"/>
    public string? Vlans { get; init; }

    /// <inheritdoc cref="NicInfo.Ipv6Address"/>
    public string? Ipv6Address { get; init; }

    /// <inheritdoc cref="NicInfo.LearntAddress"/>
    public string? LearntAddress { get; init; }

    /// <inheritdoc cref="NicInfo.LearntIpv6Address"/>
    public string? LearntIpv6Address { get; init; }

    /// <inheritdoc cref="NicInfo.LearntByDhcp"/>
    public bool? LearntByDhcp { get; init; }
}

/// <param name="UsedBytes">Space that the disk file occupies on the host.</param>
/// <param name="Image">The image as requested: a name, a URL or a path. Empty for a data disk, as are the following two.</param>
/// <param name="Source">The URL or path that the image was read from.</param>
public sealed record VmDiskInfo(string Path, long SizeBytes, long UsedBytes, string Image, string Sha256, string Source)
{
    /// <summary><c>disk0</c> is the disk from which the VM boots.</summary>
    public string? Name { get; init; }

    /// <summary>The storage of the boot disk. Null for the usual directory, and for data disks.</summary>
    public string? StorageName { get; init; }

    /// <summary>True if the guest cannot write to the disk. Null otherwise.</summary>
    public bool? ReadOnly { get; init; }

    /// <summary>Why the guest does not have the disk yet, or still has it. Null otherwise.</summary>
    public string? Reason { get; init; }
}

/// <param name="Spec">As <see cref="VmDetail.Spec"/>.</param>
public sealed record VmSpecInfo(string Name, string Node, CreateVmRequest? Spec);

/// <param name="Vms">Sorted by name.</param>
/// <param name="Missing">The nodes that did not answer, each with the reason.</param>
public sealed record VmSpecReport(ImmutableArray<VmSpecInfo> Vms, ImmutableArray<string> Missing);

/// <summary>Whether the guest answers a ping, or ARP for a learnt address. <c>kctl --wait</c> asks until it does.</summary>
/// <param name="Address">The address that was asked, which is that of the first NIC. Null while it is not known.</param>
/// <param name="State">Same values as in <see cref="VmSummary"/>. A VM that does not run cannot answer.</param>
/// <param name="Reason">Why the VM does not run, or why its node will not learn its address. Null otherwise.</param>
public sealed record VmPing(string? Address, bool Answers, string State, string? Reason);

/// <summary>Both amounts leave out the holes of a disk, so that they predict the remaining time.</summary>
/// <param name="TotalBytes">Null if the sender does not report the total size.</param>
public sealed record TransferProgress(string What, long DoneBytes, long? TotalBytes)
{
    /// <summary>The number of the pass, if the memory of a running guest is sent again because the guest has changed it. Null otherwise.</summary>
    public int? Pass { get; init; }

    /// <summary>The part of its processor time that a guest loses, so that it changes less of its memory during a move. Null if it loses none.</summary>
    public int? ThrottlePercent { get; init; }

    /// <summary>Returns the progress towards a total that may be too small. Once it is exceeded, the total is not known.</summary>
    public static TransferProgress Expecting(string what, long doneBytes, long? expectedBytes) =>
        new(what, doneBytes, doneBytes <= expectedBytes ? expectedBytes : null);

    /// <summary>Returns a line for people, such as <c>memory: 7.1 of 8.0 GiB, pass 4, guest slowed by 30 %</c>.</summary>
    /// <param name="speed">Text that follows the amount.</param>
    public string Text(string speed = "") => string.Concat(
        $"{What}: {(TotalBytes is { } total ? ByteSize.Text(DoneBytes, total) : ByteSize.Text(DoneBytes))}{speed}",
        Pass is null ? "" : $", pass {Pass}",
        ThrottlePercent is null ? "" : $", guest slowed by {ThrottlePercent} %");
}

/// <summary>
/// One line of the response to a long request, such as <c>POST /v1/vms</c>, <c>POST /v1/images</c> or a move. Progress lines are followed by exactly one line with a
/// result or a problem.
/// </summary>
public sealed record VmProgress
{
    public TransferProgress? Progress { get; init; }

    /// <summary>A state that the VM has reached, such as <c>Starting</c>.</summary>
    public string? State { get; init; }

    public VmReceipt? Vm { get; init; }

    public ImageInfo? Image { get; init; }

    public SnapshotInfo? Snapshot { get; init; }

    public DiskInfo? Disk { get; init; }

    /// <summary>An uploaded file that waits for its import.</summary>
    public FileUploadInfo? Upload { get; init; }

    public ImportSummary? Import { get; init; }

    public DeletedBackups? Deleted { get; init; }

    /// <summary>Repeats a state that should stay visible, such as the choice of a backup.</summary>
    public string? Note { get; init; }

    /// <summary>A warning of a task. The receipt of a VM repeats it.</summary>
    public string? Warning { get; init; }

    public Problem? Problem { get; init; }
}

/// <param name="Verb">
/// <c>created</c>, <c>updated</c>, <c>unchanged</c>, <c>started</c>, <c>stopped</c>, <c>restarted</c>, <c>moved</c>, <c>renamed</c>,
/// <c>rolled back</c> or <c>deleted</c>.
/// </param>
/// <param name="Fields">Names of the fields that an update changed.</param>
public sealed record VmReceipt(string Verb, VmSummary Vm, ImmutableArray<string> Fields, ImmutableArray<string> Warnings)
{
    /// <summary>Path of the disk if the VM was deleted but its disk was kept. Null otherwise.</summary>
    public string? KeptDisk { get; init; }

    /// <summary>Names of the data disks that a deletion has kept. Null if there were none.</summary>
    public ImmutableArray<string>? KeptDisks { get; init; }

    /// <summary>Number of snapshots that a deletion has deleted, or kept with the disk. Null if there were none.</summary>
    public int? Snapshots { get; init; }

    /// <summary>After a roll back, the name of the snapshot with the disk as it was before. Null otherwise.</summary>
    public string? Snapshot { get; init; }
}
