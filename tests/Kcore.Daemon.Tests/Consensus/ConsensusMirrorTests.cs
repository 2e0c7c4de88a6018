using FsCheck;
using FsCheck.Fluent;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Daemon.Tests.Consensus.State;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Gossip;
using Kcore.Raft;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Consensus;

public sealed class ConsensusMirrorTests : IDisposable
{
    private readonly TestDatabase _test = new();
    private readonly SteppedTime _time = new();

    [Fact]
    public async Task What_the_log_commits_is_told_with_contiguous_ranges()
    {
        var log = new Log(this);
        await log.DoAndTellAsync(new ConsensusCommand.Found(Commands.Cluster, 1));
        await log.DoAndTellAsync(Commands.Pool());
        await log.DoAndTellAsync(Commands.Allocate(1));
        await log.DoAndTellAsync(Commands.Release(1));

        List<GossipInput.PutCluster> told = await log.ToldAsync();

        Assert.Equal([(0UL, 1UL), (1UL, 2UL), (2UL, 3UL), (3UL, 4UL)], told.Select(t => (t.FromIndex, t.ToIndex)));
        Assert.All(told, t => Assert.Equal(7u, t.ClusterEpoch));
        Assert.All(told, t => Assert.All(t.Writes, w => Assert.Equal(t.ToIndex, w.Version)));
    }

    [Fact]
    public async Task A_snapshot_is_the_whole_content_and_so_begins_at_zero()
    {
        var log = new Log(this);
        await log.DoAndTellAsync(new ConsensusCommand.Found(Commands.Cluster, 1));
        await log.DoAndTellAsync(Commands.Pool());
        await log.DoAndTellAsync(Commands.Allocate(1));
        log.Restore();
        await log.ToldAsync();
        await log.DoAndTellAsync(Commands.Allocate(2));

        List<GossipInput.PutCluster> told = await log.ToldAsync();

        Assert.Equal((0UL, 3UL), (told[3].FromIndex, told[3].ToIndex));
        Assert.Equal((3UL, 4UL), (told[4].FromIndex, told[4].ToIndex));
        Assert.Contains(told[3].Writes, w => w.Kind == (ushort)FactKind.Lease);
        Assert.Contains(told[3].Writes, w => w.Kind == (ushort)FactKind.Pool);
    }

    [Fact]
    public async Task The_counts_of_a_pool_follow_its_leases()
    {
        var log = new Log(this);
        await log.DoAndTellAsync(new ConsensusCommand.Found(Commands.Cluster, 1));
        await log.DoAndTellAsync(Commands.Pool());
        await log.DoAndTellAsync(Commands.Allocate(1));
        await log.DoAndTellAsync(Commands.Allocate(2));
        await log.DoAndTellAsync(Commands.Release(2));

        List<GossipInput.PutCluster> told = await log.ToldAsync();

        Assert.Equal(["10.250.0.2 253/0/253", "10.250.0.3 253/1/252", "10.250.0.4 253/2/251", "10.250.0.4 253/1/251"], told.Skip(1).Select(t =>
        {
            LocalWrite write = Assert.Single(t.Writes, w => w.Kind == (ushort)FactKind.Pool);
            Assert.True(FactCodec.TryDecode(Stored(write), out PoolFact? pool));
            Assert.Equal(("private", 14416u), (pool.Name, pool.Vni));
            return $"{pool.Next} {pool.Size}/{pool.Used}/{pool.Free}";
        }));
    }

    [Fact]
    public async Task What_cannot_be_told_yet_waits_and_keeps_its_order()
    {
        var log = new Log(this) { Refusals = 3 };
        log.Do(new ConsensusCommand.Found(Commands.Cluster, 1));
        log.Do(Commands.Pool());

        Assert.Equal([1UL, 2UL], (await log.ToldAsync()).Select(t => t.ToIndex));
        Assert.Equal(0, log.Refusals);
    }

    [Fact]
    public async Task What_comes_in_a_rush_is_told_together()
    {
        var log = new Log(this);
        log.Do(new ConsensusCommand.Found(Commands.Cluster, 1));
        log.Do(Commands.Pool());
        for (uint i = 1; i <= 50; i++)
        {
            log.Do(Commands.Allocate(i));
        }

        log.Do(Commands.Release(7));
        List<GossipInput.PutCluster> told = await log.ToldAsync();

        Assert.Equal([(0UL, 1UL), (1UL, 53UL)], told.Select(t => (t.FromIndex, t.ToIndex)));
        Assert.Equal(50, told[1].Writes.Count(w => w.Kind == (ushort)FactKind.Lease));
        LocalWrite released = Assert.Single(told[1].Writes, w => w.Kind == (ushort)FactKind.Lease && w.Tombstone);
        Assert.Equal(53UL, released.Version);
        Assert.Equal(53UL, Assert.Single(told[1].Writes, w => w.Kind == (ushort)FactKind.Pool).Version);
        Assert.Equal(49, told[1].Writes.Where(w => w.Kind == (ushort)FactKind.Lease && !w.Tombstone).Select(w => w.Version).Distinct().Count());
    }

    [Fact]
    public async Task A_reader_that_waits_for_the_copy_ends_the_pause_of_the_mirror()
    {
        var log = new Log(this);
        log.Do(new ConsensusCommand.Found(Commands.Cluster, 1));
        log.Do(Commands.Pool());
        log.Do(Commands.Allocate(1));
        using var stop = new CancellationTokenSource();
        Task running = log.Mirror.RunAsync(stop.Token);
        await log.ReachesAsync(1);

        // The clock is stopped, so an update that arrives now did not wait for the end of a pause.
        log.Mirror.Hurry(log.Mirror.Index);
        await log.ReachesAsync(3);

        // A request that arrives before the pause begins also has an effect.
        log.Mirror.Hurry(6);
        log.Do(Commands.Allocate(2));
        log.Do(Commands.Allocate(3));
        log.Do(Commands.Allocate(4));
        await log.ReachesAsync(6);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }

    [Fact]
    public async Task A_member_too_old_for_its_log_is_an_event_once()
    {
        var events = new EventLog(_test.Database, _time, "node-a", NullLogger.Instance);
        var mirror = new ConsensusMirror(new ConsensusState(), 7, events, _time, (_, _) => Task.CompletedTask);
        var status = new LogStatus
        {
            Self = new MemberId(Commands.Id(1), Commands.Id(2)),
            ClusterId = Commands.Cluster,
            Epoch = 7,
            Term = 1,
            Role = RaftRole.Follower,
            Leader = MemberId.None,
            CommitIndex = 9,
            AppliedIndex = 8,
            LastIndex = 9,
            Voters = [],
            Learners = [],
            IsJoint = false,
            LeaderlessSince = null,
            IsStorageStalled = false,
            IsSpaceLow = false,
            VotersSeen = [],
            LastSync = TimeSpan.Zero,
            Fault = ConsensusFault.TooOld,
            FaultText = "upgrade kcored",
        };
        mirror.StatusChanged(status with { Fault = ConsensusFault.DiskFailed });
        mirror.StatusChanged(status);
        mirror.StatusChanged(status with { Term = 2 });
        using var stop = new CancellationTokenSource();
        Task writing = events.RunAsync(stop.Token);
        await Until.SeenAsync("it is written", () => Task.FromResult(events.Since(0, 10).Count > 0 ? null : "nothing"));
        await stop.CancelAsync();
        await Task.WhenAny(writing);
        Kcore.Contracts.EventInfo told = Assert.Single(events.Since(0, 10));
        Assert.Equal(("UpgradeNeeded", "upgrade kcored"), (told.Type, told.Message));
    }

    [Fact]
    public void The_copy_of_any_history_is_what_the_log_holds()
    {
        Gen<int[]> histories = Gen.ArrayOf(Gen.Choose(0, 111), 40);
        Prop.ForAll(histories.ToArbitrary(), steps =>
        {
            var log = new Log(this);
            log.Do(new ConsensusCommand.Found(Commands.Cluster, 1));
            log.Do(new ConsensusCommand.NodeAdd(new Kcore.Raft.MemberId(Commands.Id(8), Commands.Id(80)), "node-b"));
            log.Do(new ConsensusCommand.NodeAdd(new Kcore.Raft.MemberId(Commands.Id(9), Commands.Id(90)), "node-c"));
            foreach (int step in steps)
            {
                uint network = (uint)(1 + (step % 2)), attachment = (uint)(1 + (step / 14));
                switch (step % 14)
                {
                    case 0 or 1: log.Do(Commands.Pool(network, $"n{network}", 14000 + network, $"10.{network}.0.1", $"10.{network}.0.0/28")); break;
                    case 2 or 3 or 4: log.Do(Commands.Allocate(attachment, network)); break;
                    case 5: log.Do(Commands.Release(attachment)); break;
                    case 6: log.Do(new ConsensusCommand.DeletePool(new NetworkUid(Commands.Id(network)))); break;
                    case 7 or 8 when log.State.TryGetLease(new AttachmentId(Commands.Id(attachment)), out LeaseFact? lease):
                        log.Do(new ConsensusCommand.BeginMove(
                            new MoveId(Commands.Id(100 + attachment)),
                            new MovingNic(lease.AttachmentId, lease.Network, lease.NicName, lease.Mac, lease.Address, lease.Node, new NodeId(Commands.Id(8)), IsLeased: true),
                            1000));
                        break;
                    case 9: log.Do(new ConsensusCommand.HandOver(new MoveId(Commands.Id(100 + attachment)))); break;
                    case 10: log.Do(new ConsensusCommand.AcknowledgeMove(new MoveId(Commands.Id(100 + attachment)), new NodeId(Commands.Id(8 + (uint)(step % 2))))); break;
                    case 11: log.Do(new ConsensusCommand.PutProtection(new ProtectionFact(attachment, "web", new NodeId(Commands.Id(8)), new NodeId(Commands.Id(9)), step % 4 == 0, false), Seen())); break;
                    case 12: log.Do(new ConsensusCommand.EndProtection(attachment, Seen())); break;
                    default: log.Restore(); break;
                }

                ulong Seen() => log.State.EnumerateAll().Facts<ProtectionFact>().FirstOrDefault(p => p.Vm == attachment)?.ChangedIndex ?? log.State.AppliedIndex;
            }

            var copy = new SortedDictionary<string, string>(StringComparer.Ordinal);
            ulong at = 0;
            foreach (GossipInput.PutCluster told in log.ToldAsync().GetAwaiter().GetResult())
            {
                Assert.Equal(told.FromIndex == 0 ? 0 : at, told.FromIndex);
                at = told.ToIndex;
                if (told.FromIndex == 0)
                {
                    copy.Clear();
                }

                foreach (LocalWrite write in told.Writes)
                {
                    if (write.Tombstone)
                    {
                        copy.Remove(write.Key);
                    }
                    else
                    {
                        copy[write.Key] = Convert.ToHexString(write.Value.Span);
                    }
                }
            }

            var fresh = new Log(this, log.State);
            fresh.Restore();
            Assert.Equal(
                fresh.ToldAsync().GetAwaiter().GetResult()[0].Writes.Select(w => (w.Key, Convert.ToHexString(w.Value.Span))).Order(),
                copy.Select(c => (c.Key, c.Value)).Order());
        }).QuickCheckThrowOnFailure();
    }

    public void Dispose() => _test.Dispose();

    private static CatalogEntry Stored(LocalWrite write) => CatalogEntry.Create(NodeId.Raft, write.Key, write.Version, write.Kind, EntryFlags.None, write.Value);

    /// <summary>A log that applies commands immediately, and the mirror that follows it.</summary>
    private sealed class Log
    {
        private readonly SteppedTime _time;
        private volatile List<GossipInput.PutCluster> _told = [];
        private ulong _index;
        private int _wholes;

        public Log(ConsensusMirrorTests test, ConsensusState? state = null)
        {
            _time = test._time;
            State = state ?? new ConsensusState();
            Mirror = new ConsensusMirror(State, 7, new EventLog(test._test.Database, _time, "node-a", NullLogger.Instance), _time, PutAsync);
            Mirror.Opened(0);
        }

        public ConsensusState State { get; }

        public ConsensusMirror Mirror { get; }

        public int Refusals { get; set; }

        public void Do(ConsensusCommand command)
        {
            ApplyOutcome<ConsensusResult, ConsensusChange> outcome = State.Do(command, ++_index);
            Mirror.Applied(_index, outcome.Result, outcome.Changes);
            _wholes += _index == 1 ? 1 : 0;
        }

        public Task DoAndTellAsync(ConsensusCommand command)
        {
            Do(command);
            return ToldAsync();
        }

        public void Restore()
        {
            Mirror.Restored(_index, State.EnumerateAll());
            _wholes++;
        }

        /// <summary>Returns all updates since the beginning, after the mirror has sent the last one.</summary>
        public async Task<List<GossipInput.PutCluster>> ToldAsync()
        {
            using var stop = new CancellationTokenSource();
            Task running = Mirror.RunAsync(stop.Token);
            while (_told.Count(t => t.FromIndex == 0) < _wholes || _told[^1].ToIndex < State.AppliedIndex)
            {
                // This is the longest pause.
                _time.Advance(TimeSpan.FromSeconds(5));
                await Task.Yield();
            }

            await stop.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
            return _told;
        }

        public Task ReachesAsync(ulong index) => Until.SeenAsync(
            $"the copy is at {index}", () => Task.FromResult(_told.Count > 0 && _told[^1].ToIndex >= index ? null : "not yet"));

        private Task PutAsync(GossipInput.PutCluster put, CancellationToken token)
        {
            if (Refusals > 0)
            {
                Refusals--;
                throw new NoClusterException();
            }

            // Replaces the list instead of changing it, because the test reads it at the same time.
            _told = [.. _told, put];
            return Task.CompletedTask;
        }
    }
}
