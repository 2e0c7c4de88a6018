using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus.Maintenance;

/// <summary>
/// Aborts moves that were prepared but never handed over, because the program that began them is gone. Excluded are the NICs of VMs that are moving, because
/// copying a disk can take many hours, and the node of the VM ends these moves itself. Pure: time is a parameter.
/// </summary>
internal sealed class MoveWatch
{
    /// <summary>How long a move may stay prepared, measured by the leader. Another hypervisor may need minutes to copy the memory of a large guest.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromHours(1);

    /// <summary>How long the NIC of a protected VM may stay prepared without a claim and without a move of its VM. Both take a moment to show.</summary>
    public static readonly TimeSpan UnclaimedLimit = TimeSpan.FromSeconds(5);

    private readonly HoldingSince<MoveId> _pending = new();
    private readonly HoldingSince<MoveId> _unclaimed = new();

    /// <summary>Discards all measurements, because this node does not lead.</summary>
    public void Forget()
    {
        _pending.Clear();
        _unclaimed.Clear();
    }

    /// <summary>The commands that the leader should propose now.</summary>
    public IReadOnlyList<ConsensusCommand.AbortMove> Due(CatalogView view, TimeSpan now)
    {
        HashSet<(NodeId, AttachmentId)> moving = [.. view.Vms.Where(v => v.Fact.State == VmState.Moving).SelectMany(v => v.Fact.Attachments.Select(a => (v.Node, a)))];
        MoveFact[] pending = [.. view.Moves.Where(m => m.IsPending && !moving.Contains((m.Nic.From, m.Nic.Attachment)))];
        _pending.Update(pending.Select(m => m.Move), now);

        // The node of a replica prepares the NICs after its claim. It may be gone when the owner removes the claim.
        _unclaimed.Update(pending.Where(m => view.Vms.Any(v => IsUnclaimed(v, m, view))).Select(m => m.Move), now);
        return [.. _pending.For(Limit, now).Union(_unclaimed.For(UnclaimedLimit, now)).Order().Select(m => new ConsensusCommand.AbortMove(m))];
    }

    private static bool IsUnclaimed(HostedVm vm, MoveFact move, CatalogView view) =>
        vm.Node == move.Nic.From && vm.Fact.Attachments.Contains(move.Nic.Attachment)
        && view.Protections.GetValueOrDefault(vm.Fact.Id) is { IsClaimed: false };
}
