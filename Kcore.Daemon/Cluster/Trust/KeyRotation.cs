using System.Collections.Immutable;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>The next step of a key rotation on one node.</summary>
internal abstract record KeyStep
{
    private KeyStep()
    {
    }

    /// <summary>Create a key, because a removed node may have the newest one. A full ring loses <paramref name="Drop"/>.</summary>
    public sealed record Replace(uint Generation, RemovalMark After, KeyName? Drop) : KeyStep;

    /// <summary>Give up the keys of a cluster that this node is no longer in.</summary>
    public sealed record Discard : KeyStep;

    /// <summary>Fetch a key from one of the nodes that have it. If the key ring is full, remove <paramref name="Drop"/> first.</summary>
    public sealed record Fetch(KeyName Key, ImmutableArray<NodeId> From, KeyName? Drop) : KeyStep;

    /// <summary>Change the generation of a key. An operator installed it without one, and the other nodes know its generation.</summary>
    public sealed record Renumber(KeyName From, KeyName To) : KeyStep;

    /// <summary>Encrypt with this key from now on.</summary>
    public sealed record Use(KeyName Key) : KeyStep;

    /// <summary>All nodes use the active key. Remove the others when the overlap is over.</summary>
    public sealed record Retire(ImmutableArray<KeyName> Keys) : KeyStep;

    /// <summary>Tell the other nodes which keys this node has. Not part of the rotation itself.</summary>
    public sealed record Publish : KeyStep;
}

/// <summary>
/// Decides the steps of a key rotation. There is no leader: every node publishes which keys it has and which one it uses, reads what the others
/// published, and executes its own next step:
/// <code>
/// staged ──► active ──► retiring ──► gone
///   │           │           └ all nodes use one key, and the overlap is over
///   │           └ every live member has the key
///   └ a live member has a newer key than this node: fetch it over a stream
/// </code>
/// Each step depends only on the current state, so restarts, lost messages and partitions do no harm. Nodes only change to newer keys. Nodes with
/// the same information agree on the newest key, so simultaneous rotations end with one key. A key stays valid until all nodes use the same one.
/// Until then, <see cref="KeyRing.SendKeys"/> chooses a key that both sides have.
/// </summary>
internal static class KeyRotation
{
    /// <summary>Returns the next step, or null if there is none. After a removal, the leader begins a rotation.</summary>
    /// <param name="live">The other live members. A removed node can be among them for a moment.</param>
    public static KeyStep? Next(RingContent own, Roster roster, IEnumerable<NodeId> live, IReadOnlyDictionary<NodeId, KeyHolding> stated)
    {
        NodeId[] others = [.. live.Except(roster.Removed)];
        if (roster is { Leads: true, Mark: not null } && roster.IsExposed(own.NewestKey))
        {
            bool isFull = own.Keys.Length == KeyRing.MaxSecrets;
            KeyName? drop = isFull ? LeastNeeded(own.Holding, others.Where(stated.ContainsKey).Select(n => stated[n])) : null;
            if (!isFull || drop is not null)
            {
                return new KeyStep.Replace(NextGeneration(own.Holding, stated), roster.Mark, drop);
            }
        }

        return Next(own.Holding, others, stated);
    }

    /// <summary>Returns the generation of a new key. It is above those of dead nodes too.</summary>
    public static uint NextGeneration(KeyHolding own, IReadOnlyDictionary<NodeId, KeyHolding> stated) =>
        stated.Values.Append(own).Max(holding => holding.Newest).Generation + 1;

    /// <summary>Returns the next step of a rotation that has begun, or null if there is none.</summary>
    /// <param name="own">The keys of this node.</param>
    /// <param name="others">The other live members. Members that the failure detector considers dead do not delay a rotation.</param>
    /// <param name="stated">The published keys of all nodes. A live member that has not published its keys yet delays the rotation.</param>
    public static KeyStep? Next(
        KeyHolding own, IReadOnlyCollection<NodeId> others, IReadOnlyDictionary<NodeId, KeyHolding> stated)
    {
        // The usual case, which every new view of the members repeats: all nodes have the same single key.
        if (own.Held is [var only] && only == own.Active
            && others.All(n => !stated.TryGetValue(n, out KeyHolding? other) || (other.Held is [var single] && single == only)))
        {
            return null;
        }

        List<KeyHolding> theirs = [.. others.Where(stated.ContainsKey).Select(n => stated[n])];
        ImmutableArray<KeyName> known = [.. theirs.SelectMany(h => h.Held)];
        foreach (KeyName mine in own.Held)
        {
            KeyName counted = known.Where(k => k.Id == mine.Id).DefaultIfEmpty(mine).Max();
            if (counted > mine)
            {
                return new KeyStep.Renumber(mine, counted);
            }
        }

        KeyName newest = known.DefaultIfEmpty(own.Newest).Max();
        if (newest > own.Newest && Fetch(newest) is { } fetch)
        {
            return fetch;
        }

        if (theirs.Count < others.Count)
        {
            return null;
        }

        ImmutableArray<KeyName> shared = [.. own.Held.Where(k => k > own.Active && theirs.TrueForAll(h => h.Holds(k.Id)))];
        if (!shared.IsEmpty)
        {
            return new KeyStep.Use(shared.Max());
        }

        return own.Held.Length > 1 && own.Newest == own.Active && theirs.TrueForAll(h => h.Active.Id == own.Active.Id)
            ? new KeyStep.Retire(own.Held.Remove(own.Active))
            : null;

        KeyStep.Fetch? Fetch(KeyName key)
        {
            KeyName? drop = own.Held.Length < KeyRing.MaxSecrets ? null : LeastNeeded(own, theirs);
            return own.Held.Length < KeyRing.MaxSecrets || drop is not null
                ? new KeyStep.Fetch(key, [.. others.Where(n => stated.TryGetValue(n, out KeyHolding? h) && h.Holds(key.Id))], drop)
                : null;
        }
    }

    /// <summary>
    /// Returns the key that a full key ring needs least: one that is not the best common key with any live member. Among several, returns the newest,
    /// because nodes that were away for a long time have the oldest keys. A ring gets full only if a partitioned cluster rotated its key in each
    /// part.
    /// </summary>
    private static KeyName? LeastNeeded(KeyHolding own, IEnumerable<KeyHolding> theirs)
    {
        HashSet<uint> needed = [.. theirs.SelectMany(h => own.Held.Where(k => k <= own.Active && h.Holds(k.Id)).TakeLast(1)).Select(k => k.Id)];
        ImmutableArray<KeyName> spare = [.. own.Held.Where(k => k != own.Active && !needed.Contains(k.Id))];
        return spare.IsEmpty ? null : spare.Max();
    }
}
