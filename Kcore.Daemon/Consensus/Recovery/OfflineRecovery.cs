using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Recovery;

/// <summary>The arguments of <c>kcored recover</c>.</summary>
/// <param name="Survivors">The nodes whose disks still exist, each as <c>NODE=TERM:INDEX</c>. This node may be among them.</param>
/// <param name="Lost">Nodes whose disks are lost.</param>
/// <param name="Show">Only print what the store contains.</param>
/// <param name="Yes">Perform the recovery. If false, only print what it would do.</param>
/// <param name="Typed">The command as the user has typed it.</param>
internal sealed record RecoverRequest(IReadOnlyList<string> Survivors, IReadOnlyList<string> Lost, bool Show, bool Yes, string Typed);

/// <summary>The recovery was refused. The message contains the reason and the remedy.</summary>
internal sealed class RecoveryRefusedException(string message, Remedy? next = null) : Exception(message)
{
    /// <summary>A command that removes the obstacle, or null.</summary>
    public Remedy? Next { get; } = next;
}

/// <summary>
/// Implements <c>kcored recover</c>. If a majority of the voters lost their disks, it makes the cluster continue from this node's copy of the log. The daemon
/// must not run.
/// </summary>
internal static class OfflineRecovery
{
    /// <exception cref="RecoveryRefusedException">Nothing was changed.</exception>
    /// <exception cref="StorageException">The state database cannot be used.</exception>
    public static void Run(string dataDirectory, RecoverRequest request, TextWriter output)
    {
        string raft = Path.Combine(dataDirectory, "raft");
        string state = Path.Combine(dataDirectory, "state.db");
        if (!File.Exists(state) || !Directory.Exists(raft))
        {
            throw new RecoveryRefusedException($"{dataDirectory} does not contain the data of a cluster node");
        }

        using StateDatabase database = StateDatabase.Open(state);
        var meta = new MetaStore(database);
        try
        {
            var files = new PosixFileLayer(raft);
            StoreView store = Read(files, meta);
            if (request.Show)
            {
                Show(store, output);
                return;
            }

            if (store.IsInterrupted && store.StateEpoch == store.Epoch)
            {
                // Only the last step of an earlier recovery is missing. If more is missing, the recovery is repeated completely in a new epoch.
                Complete(meta, store, output);
                return;
            }

            if (RecoveryRule.Reject(store, [.. request.Survivors.Select(ReadSurvivor)], request.Lost) is { } reason)
            {
                throw new RecoveryRefusedException(reason);
            }

            uint epoch = store.Epoch + 1;
            output.WriteLine($"The cluster continues from the Raft log of {store.Name} ({store.Last}) in epoch {epoch}, with {store.Name} as its only voter.");
            output.WriteLine("This log may lack addresses that the lost voters allocated: the next addresses of every network are held back until kctl cluster recover-finalize.");
            output.WriteLine("Nodes that return from an older epoch take part again after they have received a new copy of this log.");
            if (!request.Yes)
            {
                output.WriteLine("Continue only if the lost nodes are off and cannot start with their disks. If they still run, the cluster splits in two.");
                output.WriteLine("Nothing was changed. The same command with --yes does it. To wait for the nodes instead: systemctl start kcored");
                output.WriteLine(Remedy.Run(request.Typed + " --yes").Line());
                return;
            }

            RaftStore.Recover(files, epoch, CommandCodec.Encode(new ConsensusCommand.Recover(epoch)));
            Complete(meta, store with { Epoch = epoch }, output);
        }
        catch (StoreBusyException)
        {
            throw new RecoveryRefusedException(
                $"a daemon uses {raft}: stop kcored first, and repeat this command", Remedy.Run("systemctl stop kcored"));
        }
        catch (NewerVersionException newer)
        {
            throw new RecoveryRefusedException(newer.Message);
        }
        catch (Exception e) when (e is CorruptStoreException or IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new RecoveryRefusedException($"the Raft log in {raft} cannot be used: {e.Message}");
        }
    }

    private static Survivor ReadSurvivor(string text) => Survivor.TryParse(text, out Survivor? survivor)
        ? survivor
        : throw new RecoveryRefusedException($"--survivor {text} is not NODE=TERM:INDEX, as kcored recover --show prints it");

    private static void Complete(MetaStore meta, StoreView store, TextWriter output)
    {
        NodeIdentity.RaiseClusterEpoch(meta, store.Epoch);
        output.WriteLine($"Done. Start kcored on {store.Name}, then the others; kctl cluster status on {store.Name} shows how far they are.");
        output.WriteLine(Remedy.Run("systemctl start kcored").Line());
    }

    private static StoreView Read(PosixFileLayer files, MetaStore meta)
    {
        if (RaftStore.ReadIdentity(files) is null)
        {
            throw new RecoveryRefusedException("this node holds no log");
        }

        using RaftStore store = RaftStore.Open(files);
        if (NodeIdentity.RecordedMember(meta) is not { } recorded
            || recorded.Node != store.Identity.NodeUid
            || recorded.Cluster.Id != store.Identity.ClusterId)
        {
            throw new RecoveryRefusedException(
                "the Raft log does not belong to this node's cluster; a node that left, was removed or was copied cannot be used for a recovery");
        }

        RaftInitialState found = store.InitialState;
        var state = new ConsensusState();
        Configuration configuration = found.Snapshot.Configuration;
        if (found.Snapshot.Index > 0)
        {
            state.Restore(found.Snapshot.Data);
        }

        // Include entries that are not known to be committed. They may be committed, and the recovery makes them valid.
        foreach (RaftEntry entry in found.Entries.Where(e => e.Index > found.Snapshot.Index))
        {
            switch (entry.Kind)
            {
                case RaftEntryKind.Command:
                    state.Apply(entry.Index, entry.Data);
                    break;
                case RaftEntryKind.Configuration when ConfigurationCodec.TryDecode(entry.Data.Span, out Configuration? next):
                    configuration = next;
                    break;
                default:
                    break;
            }
        }

        if (state.ClusterId == UInt128.Zero)
        {
            throw new RecoveryRefusedException("this node's copy of the Raft log is empty: the node never received it");
        }

        ILookup<MemberId, string> names = state.Nodes.ToLookup(n => n.Member, n => n.Name);
        return new StoreView(
            NameOf(store.Member),
            store.Identity.ClusterId,
            store.Identity.Epoch,
            state.Epoch,
            recorded.Cluster.Epoch,
            found.Entries is [.., var last] ? new LogPosition(last.Term, last.Index) : new LogPosition(found.Snapshot.Term, found.Snapshot.Index),
            found.HardState.Commit,
            [.. configuration.Members.Where(m => m != store.Member).Select(m => new LogMemberName(NameOf(m), configuration.IsVoter(m))).OrderBy(m => m.Name, StringComparer.Ordinal)],
            configuration.IsVoter(store.Member));

        // A node may have replaced its store since. Then its name is found by the node's uid.
        string NameOf(MemberId member) => names[member].FirstOrDefault()
            ?? state.Nodes.FirstOrDefault(n => n.Member.NodeUid == member.NodeUid).Name
            ?? member.NodeUid.ToString("x32");
    }

    private static void Show(StoreView store, TextWriter output)
    {
        output.WriteLine($"node         {store.Name}");
        output.WriteLine(string.Create(CultureInfo.InvariantCulture, $"cluster      {store.Cluster:x32}, epoch {store.Epoch}{(store.IsInterrupted ? " (a recovery was interrupted: run it again)" : "")}"));
        output.WriteLine(string.Create(CultureInfo.InvariantCulture, $"last entry   {store.Last} (term:index), known to be on a quorum up to {store.Commit}"));
        output.WriteLine($"members      {string.Join(", ", store.Others.Select(Describe).Prepend(Describe(new LogMemberName(store.Name, store.Votes)) + " (this node)"))}");
        output.WriteLine($"on others    --survivor {store.Name}={store.Last}");

        static string Describe(LogMemberName member) => $"{member.Name} {(member.Votes ? "votes" : "listens")}";
    }
}
