using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Simulation.Raft;

// Clients that move NICs between hosts: they begin, hand over, cancel and acknowledge moves. The clients do not
// coordinate. They repeat answered requests, and release a NIC from its current or a former node.
internal sealed partial class ScriptedClients
{
    private static readonly ConsensusCommand.CreatePool MovingPool = Pool(5, "moving", "10.254.0.0/24", "10.254.0.1");

    private readonly List<(ConsensusCommand.Allocate Lease, IPAddress Address)> _travellers = [];
    private readonly List<ConsensusCommand.BeginMove> _begun = [];
    private uint _travelling;
    private uint _journeys;

    public static NetworkUid Moving => MovingPool.Network;

    /// <summary>Number of requests of this kind that may still begin.</summary>
    public int MoveBudget { get; set; }

    /// <summary>Number of hand-overs that were confirmed.</summary>
    public int Moved { get; private set; }

    public void StartMoves(int clients)
    {
        Admit(0);

        void Admit(int which)
        {
            if (which < group.Members.Length)
            {
                SimulatedMember member = group.Members[which];
                Request(group.Members[0], new ConsensusCommand.NodeAdd(new MemberId(member.NodeUid.Value, member.NodeUid.Value), $"node-{which}"), _ => Admit(which + 1));
                return;
            }

            Request(group.Members[0], MovingPool, _ =>
            {
                for (int i = 0; i < clients; i++)
                {
                    SimulatedMember home = group.Members[i % group.Members.Length];
                    group.Clock.After(group.Random.Next(ThinkMicros), () => NextMove(home));
                }
            });
        }
    }

    private void NextMove(SimulatedMember home)
    {
        if (MoveBudget <= 0)
        {
            return;
        }

        MoveBudget--;
        int dice = _travellers.Count == 0 ? 0 : group.Random.Next(24);
        MoveId? move = _begun.Count == 0 ? null : _begun[^Math.Min(_begun.Count, 1 + group.Random.Next(4))].Move;
        switch (dice)
        {
            case < 4:
                Depart(home);
                break;
            case < 10:
                Begin(home);
                break;
            case < 16 when move is { } over:
                TellOfMove(home, new ConsensusCommand.HandOver(over), result => Moved += result is ConsensusResult.Done ? 1 : 0);
                break;
            case 16 when move is { } unwanted:
                TellOfMove(home, new ConsensusCommand.AbortMove(unwanted), _ => { });
                break;
            case < 20 when move is { } known:
                TellOfMove(home, new ConsensusCommand.AcknowledgeMove(known, new NodeId(SomeNode())), _ => { });
                break;
            case 20 when move is not null:
                // Send a late duplicate.
                TellOfMove(home, _begun[group.Random.Next(_begun.Count)], _ => { });
                break;
            case 21:
                ConsensusCommand.Allocate lease = _travellers[group.Random.Next(_travellers.Count)].Lease;
                TellOfMove(home, new ConsensusCommand.Release(lease.Attachment, new NodeId(SomeNode()), lease.Network), result =>
                {
                    if (result is ConsensusResult.Done)
                    {
                        _travellers.RemoveAll(t => t.Lease.Attachment == lease.Attachment);
                        _givenUp.Add(lease.Attachment);
                    }
                });
                break;
            case 22:
                TellOfMove(home, new ConsensusCommand.MarkOrphaned(_travellers[group.Random.Next(_travellers.Count)].Lease.Attachment, new NodeId(SomeNode())), _ => { });
                break;
            default:
                TellOfMove(home, _travellers[group.Random.Next(_travellers.Count)].Lease, _ => { });
                break;
        }
    }

    private UInt128 SomeNode() => (group.Members[group.Random.Next(group.Members.Length)].NodeUid).Value;

    private void Depart(SimulatedMember home)
    {
        uint number = ++_travelling;
        var lease = new ConsensusCommand.Allocate(
            new AttachmentId(new UInt128(((ulong)number << 32) | 655360ul, 3)),
            MovingPool.Network,
            $"traveller-{number}",
            new PhysicalAddress([10, 0, (byte)(number >> 24), (byte)(number >> 16), (byte)(number >> 8), (byte)number]),
            home.NodeUid,
            null,
            (home.Life?.Node.CommitIndex ?? 0) + ConsensusState.RequestLifetime);
        TellOfMove(home, lease, result =>
        {
            if (result is ConsensusResult.Granted granted)
            {
                group.Record.NoteAnswered(lease.Attachment, granted.Address.ToString());
                _travellers.Add((lease, granted.Address));
            }
        });
    }

    private void Begin(SimulatedMember home)
    {
        (ConsensusCommand.Allocate lease, IPAddress address) = _travellers[group.Random.Next(_travellers.Count)];
        NodeId from = home.Life is { } life && life.State.TryGetLease(lease.Attachment, out LeaseFact? held) ? held.Node : lease.NodeUid;
        var begin = new ConsensusCommand.BeginMove(
            new MoveId(new UInt128(((ulong)++_journeys << 32) | 720896ul, 3)),
            new MovingNic(lease.Attachment, lease.Network, lease.NicName, lease.Mac, address, from, new NodeId(SomeNode()), IsLeased: true),
            (home.Life?.Node.CommitIndex ?? 0) + ConsensusState.RequestLifetime);
        _begun.Add(begin);
        TellOfMove(home, begin, _ => { });
    }

    private void TellOfMove(SimulatedMember home, ConsensusCommand command, Action<ConsensusResult> then) => Request(home, command, result =>
    {
        then(result);
        group.Clock.After(group.Random.Next(ThinkMicros), () => NextMove(home));
    });
}
