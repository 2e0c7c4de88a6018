using System.Diagnostics;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Bench.Consensus;

/// <summary>
/// Measures a snapshot of a pool with many leases, with the daemon's own code in this process. One side takes the
/// snapshot and stores it durably. The other side stores it durably and restores it. A network would add the size
/// divided by the rate of the link.
/// </summary>
internal static class SnapshotCost
{
    public static (double Take, double Install, int Bytes) Measure(string directory, int leases)
    {
        ConsensusState leader = Filled(leases, out ulong index);
        var identity = new StoreIdentity(Uid.NewRandom(), Uid.NewRandom(), Uid.NewRandom(), 1, "bench");
        var self = new MemberId(identity.NodeUid, identity.StoreId);
        string here = Path.Combine(directory, "snapshot-from"), there = Path.Combine(directory, "snapshot-to");
        RaftStore.Found(new PosixFileLayer(here), identity, CommandCodec.Encode(new ConsensusCommand.Found(identity.ClusterId, 1)));
        RaftStore.Join(new PosixFileLayer(there), identity with { StoreId = Uid.NewRandom() });
        try
        {
            using RaftStore from = RaftStore.Open(new PosixFileLayer(here));
            using RaftStore to = RaftStore.Open(new PosixFileLayer(there));
            long begun = Stopwatch.GetTimestamp();
            var snapshot = new RaftSnapshot(index, 1, Configuration.Of([self]), 2, leader.TakeSnapshot());
            from.SaveSnapshot(snapshot, 1);
            double take = Stopwatch.GetElapsedTime(begun).TotalMilliseconds;

            begun = Stopwatch.GetTimestamp();
            to.Write(new StorageBatch(1, new HardState(1, MemberId.None, index), [], snapshot));
            var follower = new ConsensusState();
            follower.Restore(snapshot.Data);
            double install = Stopwatch.GetElapsedTime(begun).TotalMilliseconds;
            return follower.TakeSnapshot().AsSpan().SequenceEqual(snapshot.Data.Span)
                ? (take, install, snapshot.Data.Length)
                : throw new InvalidOperationException("the installed state is another one");
        }
        finally
        {
            Directory.Delete(here, recursive: true);
            Directory.Delete(there, recursive: true);
        }
    }

    private static ConsensusState Filled(int leases, out ulong index)
    {
        var state = new ConsensusState();
        var network = new NetworkUid(Uid.NewRandom());
        UInt128 node = Uid.NewRandom();
        ulong at = 0;
        Apply(new ConsensusCommand.Found(Uid.NewRandom(), 1));
        Apply(new ConsensusCommand.CreatePool(network, "crowd", 7, IPNetwork.Parse("10.128.0.0/12"), IPAddress.Parse("10.128.0.1"), []));
        for (int i = 0; i < leases; i++)
        {
            byte[] mac = [2, 0, 0, (byte)(i >> 16), (byte)(i >> 8), (byte)i];
            Apply(new ConsensusCommand.Allocate(new AttachmentId(Uid.NewRandom()), network, $"nic-{i}", new PhysicalAddress(mac), new NodeId(node), null, at + ConsensusState.RequestLifetime));
        }

        index = at;
        return state;

        void Apply(ConsensusCommand command)
        {
            if (state.Apply(++at, CommandCodec.Encode(command)).Result is ConsensusResult.Refused refused)
            {
                throw new InvalidOperationException(refused.Text);
            }
        }
    }
}
