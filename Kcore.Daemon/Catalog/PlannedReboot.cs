using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

internal enum RebootPhase
{
    Preparing,
    Down,

    /// <summary>The node answers again. Its replicas may still be incomplete.</summary>
    Returned,
}

/// <summary>A reboot on request whose deadline has not passed. Pure.</summary>
internal sealed record PlannedReboot(Member Node, RebootPhase Phase, DateTimeOffset Until)
{
    /// <summary>Returns null if no reboot explains the state of the node.</summary>
    public static PlannedReboot? Of(Member node, CatalogSnapshot now, DateTimeOffset clock)
    {
        RebootFact? fact = now.View.Origins.GetValueOrDefault(node.Id)?.Others.OfType<RebootFact>().FirstOrDefault();

        // A clock that is far ahead must not hide a failure for long.
        if (fact is null || clock >= fact.Until || fact.Until - clock > 2 * RebootFact.Allowed)
        {
            return null;
        }

        bool hasRestarted = node.Epoch > fact.Epoch;
        RebootPhase? phase = node.Status switch
        {
            MemberStatus.Alive => hasRestarted ? RebootPhase.Returned : RebootPhase.Preparing,
            MemberStatus.Suspect or MemberStatus.Dead when fact.IsStopping && !hasRestarted => RebootPhase.Down,
            _ => null,
        };
        return phase is null ? null : new PlannedReboot(node, phase.Value, fact.Until);
    }

    /// <summary>Returns the deadline for the API. Null unless the node is down for a reboot.</summary>
    public static DateTimeOffset? DeadlineOf(Member node, CatalogSnapshot now, DateTimeOffset clock) =>
        node.Status == MemberStatus.Alive ? null : Of(node, now, clock)?.Until;
}
