using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Nics;

/// <summary>Finds the NICs that were prepared on this node for a move which has ended before the hand-over.</summary>
internal sealed class EndedMoves
{
    /// <summary>
    /// How long an unknown move must be missing in the catalog before it counts as ended. If this daemon has seen the move, it counts as ended immediately.
    /// After a start, the catalog may still be incomplete. The prepared device must not be removed and created again in that case.
    /// </summary>
    public static readonly TimeSpan UnseenWait = TimeSpan.FromSeconds(10);

    private readonly HashSet<MoveId> _seen = [];
    private readonly HoldingSince<AttachmentId> _missing = new();

    /// <summary>True if a NIC may become due without a change of the catalog.</summary>
    public bool IsWaiting => !_missing.IsEmpty;

    /// <param name="self">This node.</param>
    /// <param name="view">The catalog.</param>
    /// <param name="set">The NICs of this node.</param>
    /// <param name="now">Monotonic time.</param>
    public IReadOnlySet<AttachmentId> Find(NodeId self, CatalogView view, AttachmentSet set, TimeSpan now)
    {
        _seen.IntersectWith(set.Unsettled.Select(r => r.PreparedFor).OfType<MoveId>());
        _seen.UnionWith(view.Moves.Select(m => m.Move));
        AttachmentRecord[] prepared = [.. set.Unsettled.Where(r => r.PreparedFor is { } move && view.Moves.All(m => m.Move != move))];
        _missing.Update(prepared.Select(r => r.Id), now);

        // If the catalog lacks this node's admission, the committed facts have not arrived yet.
        return prepared
            .Where(r => _seen.Contains(r.PreparedFor!.Value) || (_missing.IsFor(r.Id, UnseenWait, now) && view.Admissions.Any(a => a.Node == self)))
            .Select(r => r.Id)
            .ToHashSet();
    }
}
