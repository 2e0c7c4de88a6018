using System.Buffers.Binary;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus;

/// <summary>The catalog, and whether it contains everything that the log had committed when the caller asked.</summary>
/// <param name="Snapshot">The catalog of this node.</param>
/// <param name="Doubt">Why the catalog may be outdated, or null if it is confirmed to be current.</param>
internal sealed record ConfirmedView(CatalogSnapshot Snapshot, string? Doubt)
{
    /// <summary>The catalog contains everything that the log committed up to this index.</summary>
    public ulong LogIndex => Snapshot.Gossip.Log.Index;
}

/// <summary>
/// Reads the catalog without missing anything that the log has committed. A quorum confirms the current log index. The read then waits until this node's
/// catalog has reached that index. A member of the log's group asks its own consensus loop, and any other node asks the leader. Without a quorum, the caller
/// gets the known state together with the reason why it may be outdated.
/// </summary>
internal sealed class ConfirmedCatalog(ClusterConsensus consensus, ClusterLoop cluster, LeaderRoute route, CatalogHub catalog, QuorumMonitor sight, TimeProvider time)
    : IConfirmedCatalog
{
    /// <summary>An election after the loss of a leader takes one to two seconds. A reader does not wait for a second election.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    /// <summary>The catalog of this node, without asking the log.</summary>
    public ConfirmedView Unasked => new(catalog.Current.Current, "the Raft log was not asked whether anything newer was committed");

    /// <summary>Returns within <paramref name="timeout"/>, even if the log did not confirm the catalog.</summary>
    /// <exception cref="OperationCanceledException">The caller cancelled the read.</exception>
    public async Task<ConfirmedView> ReadAsync(TimeSpan timeout, CancellationToken token)
    {
        if (cluster.State.Current.Cluster is not { } here)
        {
            return new ConfirmedView(catalog.Current.Current, "this node is in no cluster yet");
        }

        using var limit = new TimeLimit(timeout, time, token);
        LogMark? mark = null;
        string last = "";
        try
        {
            while (true)
            {
                (mark, last) = await TryOnceAsync(here, limit.Token);
                if (mark is not null)
                {
                    break;
                }

                await Task.Delay(Pause, time, limit.Token);
            }

            sight.Answered();
            CatalogSnapshot snapshot = await CatchUpAsync(mark.Value, limit.Token);

            // If the node changed clusters during the read, the answer of the old log does not apply to this catalog.
            return new ConfirmedView(snapshot, cluster.State.Current.Cluster == here ? null : "this node joined another cluster in the meantime");
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            if (mark is not null)
            {
                return new ConfirmedView(
                    catalog.Current.Current,
                    $"the Raft log is at index {mark.Value.Index}, and this node's catalog did not reach it within {timeout.TotalSeconds:0.#} s");
            }

            sight.Failed();
            return new ConfirmedView(catalog.Current.Current, NotConfirmed(timeout, last));
        }
    }

    private async Task<CatalogSnapshot> CatchUpAsync(LogMark mark, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        if (now.Gossip.Log.Reaches(mark))
        {
            return now;
        }

        consensus.Open?.Mirror.Hurry(mark.Index);
        cluster.HurryViews();
        return await catalog.Current.WhenAsync(s => s.Gossip.Log.Reaches(mark), token);
    }

    private async Task<(LogMark? Mark, string Failure)> TryOnceAsync(ClusterRef here, CancellationToken token)
    {
        // A member that knows no leader may have been removed from the group while it was offline. Then only the voters know the leader.
        if (consensus.Open is { } open
            && open.Cluster == here
            && open.Loop.Status is { Fault: ConsensusFault.None, IsMember: true, Leader.IsNone: false })
        {
            try
            {
                return (new LogMark(here.Epoch, await open.Loop.ReadCommittedAsync(() => open.Mirror.Index, token)), "");
            }
            catch (ProposeException e)
            {
                return (null, e.Message);
            }
        }

        (ConsensusReply? reply, string failure) = await route.AskAsync(StreamKind.Read, default, token);
        return reply is null ? (null, failure)
            : reply.Result.Length == sizeof(ulong) ? (new LogMark(here.Epoch, BinaryPrimitives.ReadUInt64BigEndian(reply.Result.Span)), "")
            : (null, "the leader's answer cannot be read");
    }

    private string NotConfirmed(TimeSpan timeout, string last)
    {
        string[] missing = [.. sight.Current.Voters.Where(v => !v.IsSeen).Select(v => v.Name)];
        string why = missing.Length > 0 ? $": not seen are the voters {string.Join(", ", missing)}" : last.Length > 0 ? $": {last}" : "";
        string wayOut = sight.Recovery is { } recovery ? $" ({recovery.Text})" : "";
        return $"no quorum of the voters confirmed it within {timeout.TotalSeconds:0.#} s{why}{wayOut}";
    }
}
