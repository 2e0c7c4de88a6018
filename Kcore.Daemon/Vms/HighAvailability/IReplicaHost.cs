using System.Runtime.InteropServices;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Requests between the node of a protected VM and the node that keeps the replicas of its disks. All of them are idempotent, and throw a
/// <see cref="RefusedException"/>
/// if the node cannot be reached or refuses. NotFound means that the node does not have the replica that the request assumes.
/// </summary>
internal interface IReplicaHost
{
    /// <summary>Tells the node how the VM is configured at present, so that it can start it. With a history, it also prepares files for all disks.</summary>
    /// <param name="vm">Its protection names the replica.</param>
    Task<CopyBases> AnnounceAsync(NodeId node, VmRecord vm, ReplicaAnnouncement announcement, CancellationToken token);

    /// <summary>Opens a connection on which the replica of a disk can be written (<see cref="ReplicationServer"/>).</summary>
    /// <param name="disk">As <see cref="Disks.Disk.Name"/>.</param>
    /// <param name="isComparison">As <see cref="ReplicaRequest.IsComparison"/>.</param>
    Task<PeerConnection> ConnectAsync(NodeId node, VmRecord vm, string disk, bool isComparison, CancellationToken token);

    /// <summary>Tells the node what its replica is. It flushes the replica if necessary, and stores this in the labels.</summary>
    Task<ReplicaAnswer> ReportAsync(NodeId node, VmRecord vm, ReplicaReport report, CancellationToken token);

    /// <summary>
    /// As <see cref="ReportAsync"/> with <see cref="ReplicaNews.Unchanged"/>, for many VMs. The answers have the order of the reports.
    /// </summary>
    Task<ConfirmationResult[]> ConfirmAsync(NodeId node, ConfirmationRequest[] reports, CancellationToken token);

    /// <summary>Tells a node that this daemon is about to stop. Returns when the guests of that node no longer depend on it.</summary>
    Task NoteStopAsync(NodeId node, CancellationToken token);

    /// <summary>Replaces <see cref="FirmwareFiles"/> of the replica durably.</summary>
    Task SendFirmwareAsync(NodeId node, VmRecord vm, FirmwareUpdate update, CancellationToken token);

    /// <summary>Asks any node what it has of a VM.</summary>
    Task<VmHolding> AskAsync(NodeId node, UInt128 vm, CancellationToken token);
}

/// <param name="Record">As from <see cref="VmJson.Write"/>.</param>
/// <param name="DataBytes">How much of each disk has data. The VM boots from the first one.</param>
/// <param name="History">That of the disks, which are about to be copied. Null if only the configuration has changed.</param>
internal sealed record ReplicaAnnouncement(
    byte[] Record, long[] DataBytes, Architecture Architecture, DiskHistory? History = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool HasTpm = false)
{
    /// <summary>Always empty. A node of 0.4.0 refuses an announcement without this member.</summary>
    public byte[] UefiVariables { get; } = [];
}

/// <summary>
/// New <see cref="FirmwareFiles"/> for a replica, as from <see cref="FirmwareContent.Pack"/>. A file whose content is empty stays as it
/// is.
/// </summary>
/// <param name="Boot">The id of the sender's boot.</param>
/// <param name="ReadAt">The uptime of the sender. It puts the updates in order, also across restarts of the daemon.</param>
internal sealed record FirmwareUpdate(byte[] Variables, byte[] Tpm, string Boot, TimeSpan ReadAt);

/// <summary>What the node of a VM knows about the replica. The numbers are sent, so they must not change.</summary>
internal enum ReplicaNews
{
    /// <summary>The replica has just become equal to the disks.</summary>
    Complete = 0,

    /// <summary>The replica is still equal to the disks, if its node has lost nothing.</summary>
    Unchanged = 1,

    /// <summary>The replica is out of date, and a user wants to use it nevertheless.</summary>
    Chosen = 2,

    /// <summary>A comparison of all blocks has found the replica equal to the disks.</summary>
    Compared = 3,

    /// <summary>A comparison has found differences.</summary>
    Damaged = 4,
}

/// <param name="DataDisks">The names of all data disks, because a delayed announcement may have changed the list of the other node.</param>
/// <param name="History">That of the disks. Null if they cannot be read.</param>
/// <param name="Stamps">The <see cref="Running.DiskStamp"/> of each disk by its name. Null unless the VM is off.</param>
internal sealed record ReplicaReport(
    ReplicaNews News, [property: JsonPropertyName("Further")] string[] DataDisks, DiskHistory? History = null,
    SortedDictionary<string, string>? Stamps = null)
{
    /// <summary>As <see cref="DiskLabel.HasFlushes"/>. A node of 0.4.0 needs it in every report.</summary>
    public bool HasFlushes { get; init; }

    /// <summary>Whether the daemon has missed the end of the guest, so that somebody may have changed the disks before it read the stamps.</summary>
    public bool IsEndUnseen { get; init; }
}

/// <summary>A <see cref="ReplicaReport"/> with the ids of its VM and its replica.</summary>
internal sealed record ConfirmationRequest(UInt128 Vm, UInt128 Copy, ReplicaReport Report);

internal sealed record ReplicaRefusal(ErrorCode Code, string Message);

/// <summary>The answer to one <see cref="ConfirmationRequest"/>. Exactly one of the two is null.</summary>
internal sealed record ConfirmationResult(ReplicaAnswer? Answer, ReplicaRefusal? Refusal);

/// <summary>Names the replica of a disk for a connection.</summary>
/// <param name="IsComparison">Whether the connection is only for checksums. It can then exist beside the one of the mirror.</param>
internal sealed record ReplicaRequest(UInt128 Vm, UInt128 Copy, string Disk, bool IsComparison = false)
{
    /// <summary>The sender, if it has a former replica. Its comparison must not end that of the owner. Null for the owner.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? FormerNode { get; init; }

    /// <summary>Whether the sender knows <see cref="Cluster.Streams.PackedStream"/>.</summary>
    public bool CanPack { get; init; }

    /// <param name="vm">The record of the sender.</param>
    public static ReplicaRequest Of(NodeId sender, VmRecord vm, string disk, bool isComparison) =>
        new(vm.Id, vm.Protection!.Copy, disk, isComparison) { FormerNode = vm.Phase == VmPhase.Standby ? sender.ToString() : null };
}

/// <summary>Names the replica that a node has, and its disks.</summary>
internal sealed record HeldReplica(UInt128 Copy, string[] Disks);

/// <param name="Obstacle">Why the node could not start the VM now, although its replica is good. Null if it could.</param>
/// <param name="ComparedAt">As <see cref="DiskLabel.ComparedAt"/>.</param>
/// <param name="FitsAlone">Whether the obstacle exists only if all VMs of the owner fail over.</param>
internal sealed record ReplicaAnswer(string? Obstacle, DateTimeOffset? ComparedAt = null, bool FitsAlone = false)
{
    /// <summary>The NAS of the replica, as from <see cref="DiskServers.Of"/>.</summary>
    public string[]? Servers { get; init; }

    /// <summary>As from <see cref="FailoverRisks.LackOfQuorum"/>.</summary>
    public string? LackOfQuorum { get; init; }

    public string? LackOfSpace { get; init; }

    /// <summary>As <see cref="OwnerAbsences.AreFrequent"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsOwnerUnsteady { get; init; }
}

/// <summary>What a node has of a VM.</summary>
/// <param name="Phase">Null if it has no record of the VM.</param>
/// <param name="History">Null unless the VM is ready on the node, and all its disks are there.</param>
/// <param name="FlushedAt">As <see cref="ReplicaAge.CompleteAt"/>. Null unless the node has a usable replica.</param>
/// <param name="IsMixed">As <see cref="ReplicaAge.IsMixed"/>.</param>
internal sealed record VmHolding(VmPhase? Phase, bool IsProtected, DiskHistory? History, DateTimeOffset? FlushedAt, bool IsMixed = false)
{
    public static VmHolding Nothing { get; } = new(null, false, null, null);

    /// <summary>Null if the node has no replica of the VM.</summary>
    public HeldReplica? Replica { get; init; }

    /// <summary>The histories of its other files of the VM: a replica, or a disk that it has given up or has detached.</summary>
    public DiskHistory[]? Others { get; init; }

    [JsonIgnore]
    public IEnumerable<DiskHistory> Histories => (Others ?? []).Append(History).OfType<DiskHistory>();
}

/// <summary>The answer to <see cref="Migration.IVmDestination.OfferCopyAsync"/>.</summary>
internal sealed record CopyOffer(CopyBases? Copy);

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(ReplicaAnnouncement))]
[JsonSerializable(typeof(CopyBases))]
[JsonSerializable(typeof(CopyOffer))]
[JsonSerializable(typeof(ReplicaReport))]
[JsonSerializable(typeof(ReplicaAnswer))]
[JsonSerializable(typeof(FirmwareUpdate))]
[JsonSerializable(typeof(VmHolding))]
[JsonSerializable(typeof(ConfirmationRequest[]))]
[JsonSerializable(typeof(ConfirmationResult[]))]
[JsonSerializable(typeof(ReplicaRequest))]
internal sealed partial class ReplicaJson : JsonSerializerContext;
