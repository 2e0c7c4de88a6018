using System.Collections.Immutable;

namespace Kcore.Daemon.Consensus.Recovery;

/// <summary>A member of the log's group.</summary>
/// <param name="Votes">False for a member that receives the log but does not vote.</param>
internal sealed record LogMemberName(string Name, bool Votes);

/// <summary>The content of a node's store, as far as a recovery needs it.</summary>
/// <param name="Name">The node that owns the store.</param>
/// <param name="Cluster">The cluster's id.</param>
/// <param name="Epoch">The epoch of the store.</param>
/// <param name="StateEpoch">The epoch in the state that the log produces.</param>
/// <param name="NodeEpoch">The epoch in the node's own record. It is lower than the store's epoch if a recovery was interrupted.</param>
/// <param name="Last">The last entry of the log.</param>
/// <param name="Commit">The highest index that the store knows to be committed. Later entries may be committed, too.</param>
/// <param name="Others">All other members of the latest configuration in the store.</param>
/// <param name="Votes">Whether the node itself votes.</param>
internal sealed record StoreView(
    string Name, UInt128 Cluster, uint Epoch, uint StateEpoch, uint NodeEpoch, LogPosition Last, ulong Commit, ImmutableArray<LogMemberName> Others, bool Votes)
{
    /// <summary>A recovery began on this node and was not completed.</summary>
    public bool IsInterrupted => NodeEpoch < Epoch;
}

/// <summary>
/// Decides whether a cluster may continue from a single copy of its log. Pure. Safety depends on the operator's answers. Therefore the operator must name every
/// other member, either as a survivor with its position or as lost. The most recent copy must be used, because all entries that it lacks are lost.
/// </summary>
internal static class RecoveryRule
{
    /// <summary>The reason for a refusal together with the remedy, or null if the recovery is allowed.</summary>
    public static string? Reject(StoreView store, IReadOnlyList<Survivor> survivors, IReadOnlyList<string> lost)
    {
        if (survivors.FirstOrDefault(s => s.Name == store.Name && s.Position != store.Last) is { } own)
        {
            return $"{own.Name} is this node, and its log is at {store.Last}, not at {own.Position}: run kcored recover --show on all nodes again";
        }

        Survivor[] others = [.. survivors.Where(s => s.Name != store.Name)];
        HashSet<string> named = new(StringComparer.Ordinal);
        foreach (string name in others.Select(s => s.Name).Concat(lost))
        {
            if (name == store.Name)
            {
                return $"{name} is this node, so its disk is not lost";
            }

            if (store.Others.All(o => o.Name != name))
            {
                return $"{name} has no part in this log; it knows {Names(store.Others)}";
            }

            if (!named.Add(name))
            {
                return $"{name} is named twice";
            }
        }

        LogMemberName[] unnamed = [.. store.Others.Where(o => !named.Contains(o.Name))];
        if (unnamed.Length > 0)
        {
            return $"nothing is said of {Names(unnamed)}: give --survivor NODE=TERM:INDEX for each whose disk exists (kcored recover --show, there), --lost NODE for each whose disk is gone";
        }

        if (others.OrderByDescending(s => s.Position).FirstOrDefault() is { } best && best.Position.CompareTo(store.Last) > 0)
        {
            return $"{best.Name} is at {best.Position} and this node at {store.Last}: what this one lacks would be forgotten; recover there";
        }

        int voters = store.Others.Count(o => o.Votes) + (store.Votes ? 1 : 0);
        int present = others.Count(s => store.Others.Any(o => o.Name == s.Name && o.Votes)) + (store.Votes ? 1 : 0);
        return present > voters / 2
            ? $"{present} of {voters} voters have their disks: start kcored on them; the cluster then continues by itself, and nothing is lost"
            : null;
    }

    private static string Names(IEnumerable<LogMemberName> members) => members.Any() ? string.Join(", ", members.Select(m => m.Name)) : "nobody else";
}
