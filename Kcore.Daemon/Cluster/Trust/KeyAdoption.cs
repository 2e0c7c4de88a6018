using System.Collections.Immutable;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>Decides what a node does with the keys of a <see cref="KeyAnswer"/>. Returns the same ring if nothing changes. Pure.</summary>
internal static class KeyAdoption
{
    /// <summary>The answer to a token counts even if its keys are older, because an operator has chosen that node.</summary>
    public static RingContent ByToken(RingContent own, ImmutableArray<RingKey> theirs) =>
        own.Holding.Holds(theirs[0].Name.Id) ? Merged(own, theirs) : Only(theirs);

    /// <summary>Takes the keys of a member that this node does not hear, if they are newer.</summary>
    public static RingContent FromMember(RingContent own, ImmutableArray<RingKey> theirs, Roster roster)
    {
        (RingKey mine, RingKey other) = (own.ActiveKey, theirs[0]);
        int order = roster.RankOf(other).CompareTo(roster.RankOf(mine));
        if (order > 0 && !own.Holding.Holds(other.Name.Id))
        {
            // A removed node may have the own keys. If they stayed, a rotation could spread one of them.
            return Only(theirs);
        }

        // Two keys of the first generation come from operators, and neither is newer.
        return order >= 0 && other.Generation > 0 && other.Name > mine.Name ? Merged(own, theirs) : own;
    }

    private static RingContent Only(ImmutableArray<RingKey> theirs) => new([.. theirs.OrderBy(key => key.Name)], theirs[0].Name.Id);

    /// <summary>Keeps the own keys as far as they fit, because other members may still use them.</summary>
    private static RingContent Merged(RingContent own, ImmutableArray<RingKey> theirs)
    {
        RingKey active = theirs[0].Name > own.ActiveKey.Name ? theirs[0] : own.ActiveKey;
        if (active.Name.Id == own.Active && theirs.All(key => own.Holding.Holds(key.Name.Id)))
        {
            return own;
        }

        IEnumerable<RingKey> wanted = [active, own.ActiveKey, .. theirs.Reverse(), .. own.Keys.Reverse()];
        return new RingContent([.. wanted.DistinctBy(k => k.Name.Id).Take(KeyRing.MaxSecrets).OrderBy(k => k.Name)], active.Name.Id);
    }
}
