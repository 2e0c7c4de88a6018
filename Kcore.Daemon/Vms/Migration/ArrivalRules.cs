using System.Collections.Immutable;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>What this node does with a VM that was announced to it, while the other node sends nothing.</summary>
internal enum ArrivalFate
{
    /// <summary>Wait until the other node continues or cancels the move.</summary>
    Wait = 0,

    /// <summary>Delete what was received, because the VM is usable on the other node.</summary>
    Forget = 1,

    /// <summary>Take the VM over: the other node no longer has it, and this node has its complete disk.</summary>
    Keep = 2,

    /// <summary>
    /// Propose the hand-over to the log, because the other node is silent and this node has the complete guest. If the log accepts it, the next answer is
    /// <see cref="Keep"/>.
    /// </summary>
    Claim = 3,
}

/// <summary>What this node has of a VM that is arriving.</summary>
internal enum Received
{
    /// <summary>Parts, which are useless without the other node.</summary>
    Part = 0,

    /// <summary>
    /// The complete disk, also after a power cut. If the guest runs during the move, this is true only after the hypervisors of both nodes had completed the
    /// transfer, because the guest has changed the disk until then.
    /// </summary>
    Disk = 1,

    /// <summary>Also the paused guest, in a hypervisor that runs on this node.</summary>
    Guest = 2,
}

/// <summary>Decides on the target node how a move ends while the source node is silent. Pure.</summary>
internal static class ArrivalRules
{
    /// <summary>Wait at least this long, so that the catalog can catch up. It normally does within seconds.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Whether the other node may send the VM again, or delete what it has sent. A late request must not destroy a complete guest, because the log may have given it to
    /// this node.
    /// </summary>
    /// <param name="present">This node's record of the VM, or null if there is none.</param>
    /// <param name="nic">As for <see cref="JudgeLive"/>.</param>
    public static bool MayReplace(VmRecord? present, CatalogView view, NodeId self, AttachmentRecord? nic) =>
        present is null or { Phase: VmPhase.Standby } || (present.Phase == VmPhase.Arriving && !(present.Move is { IsReceived: true } && IsHere(nic, view, self)));

    /// <summary>
    /// Decides about a VM whose guest runs during the move. The owner of its NICs has the VM, so this node learns the decision of the log from its own records.
    /// </summary>
    /// <param name="self">This node.</param>
    /// <param name="nic">This node's record of the first NIC of the VM, or null if there is none.</param>
    /// <param name="isHeard">Whether a node is alive.</param>
    /// <param name="silence">Time since the other node last sent anything about this VM.</param>
    public static ArrivalFate JudgeLive(VmRecord vm, CatalogView view, NodeId self, AttachmentRecord? nic, Received received, Func<NodeId, bool> isHeard, TimeSpan silence)
    {
        bool isNicHere = IsHere(nic, view, self);

        // With only a part of the VM on this node, nobody can have proposed the hand-over. The other node may have given up without reaching the log.
        if (isNicHere && received != Received.Part && nic!.IsArriving(view, self))
        {
            return received == Received.Guest && silence >= Timeout ? ArrivalFate.Claim : ArrivalFate.Wait;
        }

        if (isNicHere && received != Received.Part)
        {
            return ArrivalFate.Keep;
        }

        // The log has ended the move, or it has not begun to move the NICs. The removal of the other node ends it too, but then this may be the last copy.
        bool isLast = vm.Move is { } move && view.Removals.ContainsKey(move.Peer);
        return Judge(vm, view, self, isHeard, isLast && received != Received.Part, silence);
    }

    /// <summary>Decides about a stopped VM, from the facts that the other node has published in the catalog.</summary>
    /// <param name="self">This node.</param>
    /// <param name="isHeard">Whether a node is alive.</param>
    /// <param name="isWhole">Whether the disk was received completely.</param>
    /// <param name="silence">Time since the other node last sent data about this VM.</param>
    public static ArrivalFate Judge(VmRecord vm, CatalogView view, NodeId self, Func<NodeId, bool> isHeard, bool isWhole, TimeSpan silence)
    {
        if (vm.Move is not { } move || silence < Timeout)
        {
            return ArrivalFate.Wait;
        }

        bool isRemoved = view.Removals.ContainsKey(move.Peer);
        if (!isRemoved && !isHeard(move.Peer))
        {
            return ArrivalFate.Wait;
        }

        HostedVm? there = isRemoved ? null : view.Vms.FirstOrDefault(v => v.Node == move.Peer && v.Fact.Id == vm.Id);
        return there switch
        {
            null when FindElsewhere(vm, view, self, move.Peer) is { } elsewhere => IsOwner(elsewhere, view) && isHeard(elsewhere.Node) ? ArrivalFate.Forget : ArrivalFate.Wait,
            null => isWhole ? ArrivalFate.Keep : ArrivalFate.Forget,
            { Fact.State: VmState.Moving or VmState.Unknown } => ArrivalFate.Wait,
            _ => ArrivalFate.Forget,
        };
    }

    /// <summary>
    /// Returns the NICs of a VM that stays on this node. If the other node was removed before it had handed a NIC over, that NIC is
    /// attached again. The log then gives it its address back.
    /// </summary>
    /// <param name="own">The NICs of this node.</param>
    public static ImmutableArray<VmNic> NicsOf(VmRecord vm, CatalogView view, AttachmentSet own)
    {
        if (vm.Move is not { } move || !view.Removals.ContainsKey(move.Peer))
        {
            return vm.Nics;
        }

        return [.. vm.Nics.Select(nic => IsLost(nic) ? nic with { Stage = VmNicStage.Joining } : nic)];

        bool IsLost(VmNic nic) => nic.Stage == VmNicStage.Attached
            && !own.All.Any(record => record.Name == nic.NameIn(vm.Name) && record.NetworkName == nic.Network);
    }

    /// <summary>
    /// Finds the VM on a third node. It may have moved there after its move to this node had failed, if this node could not be told to delete its copy.
    /// </summary>
    private static HostedVm? FindElsewhere(VmRecord vm, CatalogView view, NodeId self, NodeId peer) =>
        view.Vms.FirstOrDefault(v => v.Fact.Id == vm.Id && v.Node != self && v.Node != peer && !view.Removals.ContainsKey(v.Node));

    /// <summary>Whether a VM is usable on its node, and the log has given the addresses of its NICs to this node. An old copy may have no NICs.</summary>
    private static bool IsOwner(HostedVm vm, CatalogView view) =>
        vm.Fact.State is not (VmState.Moving or VmState.Unknown) && !vm.Fact.Attachments.IsEmpty
        && vm.Fact.Attachments.All(a => view.Leases.GetValueOrDefault(a) is not { } lease || lease.Node == vm.Node);

    private static bool IsHere(AttachmentRecord? nic, CatalogView view, NodeId self) => nic is { Releasing: false } && nic.IsHere(view, self);
}
