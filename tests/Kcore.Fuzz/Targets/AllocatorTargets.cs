using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Fuzz.Mutators;
using Kcore.Gossip;

namespace Kcore.Fuzz.Targets;

/// <summary>Commands of the log, their results, and the snapshot of the replicated state.</summary>
internal static class AllocatorTargets
{
    public static readonly Func<FuzzTarget>[] All = [Command, Result, Apply, Snapshot];

    private static readonly ConsensusCommand[] Commands =
    [
        new ConsensusCommand.Found(Uid(1), 1),
        new ConsensusCommand.NodeAdd(RaftTargets.Id(2), "node-b"),
        new ConsensusCommand.CreatePool(new NetworkUid(Uid(3)), "prod", 14458, IPNetwork.Parse("10.88.0.0/28"), new IPAddress([10, 88, 0, 1]), [new IPAddress([10, 88, 0, 5])]),
        new ConsensusCommand.Allocate(new AttachmentId(Uid(4)), new NetworkUid(Uid(3)), "web-01", Mac(1), new NodeId(RaftTargets.Id(2).NodeUid), null, ConsensusState.RequestLifetime),
        new ConsensusCommand.Allocate(new AttachmentId(Uid(5)), new NetworkUid(Uid(3)), "web-02", Mac(2), new NodeId(RaftTargets.Id(2).NodeUid), new IPAddress([10, 88, 0, 9]), ConsensusState.RequestLifetime),
        new ConsensusCommand.Release(new AttachmentId(Uid(4)), new NodeId(RaftTargets.Id(2).NodeUid), new NetworkUid(Uid(3))),
        new ConsensusCommand.CreatePool(new NetworkUid(Uid(8)), "lab", 14459, IPNetwork.Parse("10.89.0.0/29"), new IPAddress([10, 89, 0, 1]), [], AddressReuse.Quarantine),
        new ConsensusCommand.Allocate(new AttachmentId(Uid(9)), new NetworkUid(Uid(8)), "web-03", Mac(3), new NodeId(RaftTargets.Id(2).NodeUid), null, ConsensusState.RequestLifetime),
        new ConsensusCommand.Allocate(new AttachmentId(Uid(10)), new NetworkUid(Uid(8)), "web-04", Mac(4), new NodeId(RaftTargets.Id(2).NodeUid), null, ConsensusState.RequestLifetime),
        new ConsensusCommand.NodeAdd(RaftTargets.Id(3), "node-c"),
        new ConsensusCommand.BeginMove(new MoveId(Uid(20)), new MovingNic(new AttachmentId(Uid(10)), new NetworkUid(Uid(8)), "web-04", Mac(4), new IPAddress([10, 89, 0, 3]), new NodeId(RaftTargets.Id(2).NodeUid), new NodeId(RaftTargets.Id(3).NodeUid), IsLeased: true), ConsensusState.RequestLifetime),
        new ConsensusCommand.HandOver(new MoveId(Uid(20))),
        new ConsensusCommand.AcknowledgeMove(new MoveId(Uid(20)), new NodeId(RaftTargets.Id(3).NodeUid)),
        new ConsensusCommand.BeginMove(new MoveId(Uid(21)), new MovingNic(new AttachmentId(Uid(22)), new NetworkUid(Uid(23)), "pc", Mac(9), null, new NodeId(RaftTargets.Id(3).NodeUid), new NodeId(RaftTargets.Id(2).NodeUid), IsLeased: false, AllowSpoofing: true, Netns: "/run/netns/pc", Ifname: "eth0"), ConsensusState.RequestLifetime),
        new ConsensusCommand.AbortMove(new MoveId(Uid(24))),
        new ConsensusCommand.BeginMove(
            new MoveId(Uid(25)),
            new MovingNic(new(Uid(26)), new(Uid(23)), "gw", Mac(8), null, new(RaftTargets.Id(3).NodeUid), new(RaftTargets.Id(2).NodeUid)) { Vlans = "5-9" },
            ConsensusState.RequestLifetime),
        new ConsensusCommand.HandOverAll([new MoveId(Uid(21)), new MoveId(Uid(20))]),
        new ConsensusCommand.PutProtection(new ProtectionFact(Uid(30), "web-03", new NodeId(RaftTargets.Id(2).NodeUid), new NodeId(RaftTargets.Id(3).NodeUid), true, true), 0),
        new ConsensusCommand.PutProtection(new ProtectionFact(Uid(31), "web-04", new NodeId(RaftTargets.Id(3).NodeUid), new NodeId(RaftTargets.Id(2).NodeUid), true, false), 0),
        new ConsensusCommand.EndReplication(Uid(30), 20, ReplicationEnd.Unprotected),
        new ConsensusCommand.FailOver(Uid(30), 20, [new MoveId(Uid(20))]),
        new ConsensusCommand.EndProtection(Uid(32), 20),
        new ConsensusCommand.RenameLease(new AttachmentId(Uid(5)), new NodeId(RaftTargets.Id(2).NodeUid), "www"),
        new ConsensusCommand.MarkOrphaned(new AttachmentId(Uid(5)), new NodeId(RaftTargets.Id(2).NodeUid)),
        new ConsensusCommand.Adopt(new AttachmentId(Uid(5)), new NodeId(RaftTargets.Id(2).NodeUid)),
        new ConsensusCommand.ReleaseOrphan(new AttachmentId(Uid(5))),
        new ConsensusCommand.Release(new AttachmentId(Uid(9)), new NodeId(RaftTargets.Id(2).NodeUid), new NetworkUid(Uid(8))),
        new ConsensusCommand.AdvanceClock(1, 1_000_000),
        new ConsensusCommand.Reclaim(new NetworkUid(Uid(3))),
        new ConsensusCommand.Reclaim(new NetworkUid(Uid(3)), IsImmediate: true),
        new ConsensusCommand.CreatePool(new NetworkUid(Uid(11)), "spare", 14460, IPNetwork.Parse("10.90.0.0/28"), new IPAddress([10, 90, 0, 1]), [], AddressReuse.Quarantine, Reserve: 2),
        new ConsensusCommand.GrantReserve(new NetworkUid(Uid(11)), new NodeId(RaftTargets.Id(2).NodeUid), Uid(12), UInt128.Zero),
        new ConsensusCommand.UseReserve(new AttachmentId(Uid(13)), new NetworkUid(Uid(11)), "web-05", Mac(5), new NodeId(RaftTargets.Id(2).NodeUid), new IPAddress([10, 90, 0, 14]), 20),
        new ConsensusCommand.ReturnReserve(new NetworkUid(Uid(11)), new NodeId(RaftTargets.Id(2).NodeUid), new IPAddress([10, 90, 0, 13]), 20, WasUsed: true),
        new ConsensusCommand.GrantReserve(new NetworkUid(Uid(11)), new NodeId(RaftTargets.Id(2).NodeUid), Uid(14), Uid(12)),
        new ConsensusCommand.Allocate(new AttachmentId(Uid(15)), new NetworkUid(Uid(3)), "web-06", Mac(6), new NodeId(RaftTargets.Id(2).NodeUid), new IPAddress([10, 88, 0, 10]), ConsensusState.RequestLifetime),
        new ConsensusCommand.Release(new AttachmentId(Uid(15)), new NodeId(RaftTargets.Id(2).NodeUid), new NetworkUid(Uid(3)), NextHolder.SameName),
        new ConsensusCommand.HashState(),
        new ConsensusCommand.CompareState(20, UInt128.MaxValue),
        new ConsensusCommand.NodeRemove(new NodeId(RaftTargets.Id(2).NodeUid), ReleaseLeases: true, NextHolder.SameName),
        new ConsensusCommand.JoinMesh(new NodeId(RaftTargets.Id(2).NodeUid)),
        new ConsensusCommand.Recover(2),
        new ConsensusCommand.AdoptLost(new AttachmentId(Uid(11)), new NetworkUid(Uid(3)), "web-05", Mac(5), new NodeId(RaftTargets.Id(2).NodeUid), new IPAddress([10, 88, 0, 11])),
        new ConsensusCommand.DeletePool(new NetworkUid(Uid(6))),
        new ConsensusCommand.Dissolve(Uid(7)),
    ];

    private static byte[][] Encoded => [.. Commands.Select(CommandCodec.Encode)];

    private static UInt128 Uid(int number) => new((ulong)number << 32, 9);

    private static PhysicalAddress Mac(byte last) => new([0x52, 0x54, 0, 0, 0, last]);

    private static FuzzTarget Command() => new(
        "command",
        new ByteMutator(isBigEndian: false),
        Encoded,
        bytes => CommandCodec.TryDecode(bytes, out ConsensusCommand? command) ? command : null)
    {
        Write = value => CommandCodec.Encode((ConsensusCommand)value),
    };

    private static FuzzTarget Result()
    {
        ConsensusResult[] results =
        [
            ConsensusResult.Done.Instance,
            new ConsensusResult.Granted(new IPAddress([10, 88, 0, 2]), 24, new IPAddress([10, 88, 0, 1])),
            new ConsensusResult.Refused(ErrorCode.AlreadyExists, "it is there"),
            new ConsensusResult.Hashed(9, UInt128.MaxValue),
            new ConsensusResult.Parked(Uid(12), [new ParkedAddress(new IPAddress([10, 90, 0, 14]), 20)]),
        ];
        return new FuzzTarget(
            "command-result",
            new ByteMutator(isBigEndian: false),
            [.. results.Select(ResultCodec.Encode)],
            bytes => ResultCodec.TryDecode(bytes, out ConsensusResult? result) ? result : null)
        {
            Write = value => ResultCodec.Encode((ConsensusResult)value),
        };
    }

    // Two equal states must stay equal when they apply the same entries, also after a snapshot.
    private static FuzzTarget Apply()
    {
        ConsensusState state = new(), twin = new();
        ulong index = 0;
        return new FuzzTarget("command-apply", new ByteMutator(isBigEndian: false), Encoded, bytes =>
        {
            ConsensusResult answer = state.Apply(index, bytes).Result;
            ConsensusResult same = twin.Apply(index, bytes).Result;
            if (!answer.Equals(same))
            {
                throw new FuzzFailureException($"Equal states answer {answer} and {same}.", bytes);
            }

            if (index % 50 == 0)
            {
                byte[] snapshot = state.TakeSnapshot();
                twin.Restore(snapshot);
                if (!twin.TakeSnapshot().AsSpan().SequenceEqual(snapshot))
                {
                    throw new FuzzFailureException("A snapshot restores another state.", bytes);
                }
            }

            return answer;
        })
        {
            IsRefusal = exception => exception is NewerVersionException,
            Prepare = () => (state, twin) = index++ % 300 == 0 ? (Fresh(), Fresh()) : (state, twin),
            AllocationBase = 256 * 1024,
            Cost = 2,
        };
    }

    private static FuzzTarget Snapshot()
    {
        ConsensusState full = Fresh();
        foreach (byte[] command in Encoded)
        {
            full.Apply(20, command);
        }

        return new FuzzTarget(
            "state-snapshot",
            new ByteMutator(isBigEndian: false),
            [Fresh().TakeSnapshot(), full.TakeSnapshot(), new ConsensusState().TakeSnapshot()],
            bytes =>
            {
                var state = new ConsensusState();
                state.Restore(bytes);
                return state;
            })
        {
            IsRefusal = exception => exception is InvalidDataException or NewerVersionException,
            Write = value => ((ConsensusState)value).TakeSnapshot(),
        };
    }

    private static ConsensusState Fresh()
    {
        var state = new ConsensusState();
        for (int i = 0; i < 5; i++)
        {
            state.Apply((ulong)i + 1, CommandCodec.Encode(Commands[i]));
        }

        return state;
    }
}
