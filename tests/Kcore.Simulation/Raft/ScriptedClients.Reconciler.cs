using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.TestKit.Histories;

namespace Kcore.Simulation.Raft;

// All other requests to the allocator, on a small network that reuses addresses: requests that are cancelled or
// released while in progress, the clock, orphaned leases that are adopted or released, and state comparisons.
internal sealed partial class ScriptedClients
{
    private static readonly ConsensusCommand.CreatePool ReusingPool =
        Pool(3, "reused", "10.252.0.0/29", "10.252.0.1") with { Reuse = AddressReuse.Quarantine };

    private readonly List<HistoryOperation> _reuses = [];
    private readonly List<ConsensusCommand.Allocate> _kept = [];
    private readonly HashSet<AttachmentId> _givenUp = [];
    private uint _keeping;

    /// <summary>Number of requests of this kind that may still begin.</summary>
    public int UpkeepBudget { get; set; }

    public int Comparisons { get; private set; }

    /// <summary>Requests to the network that reuses addresses. Only the naive allocator checks their order.</summary>
    public IReadOnlyList<HistoryOperation> Reuses => _reuses;

    /// <summary>Attachments whose release was confirmed. None of them may hold an address.</summary>
    public IReadOnlyCollection<AttachmentId> GivenUp => _givenUp;

    /// <summary>Number of addresses that had more than one holder over time.</summary>
    public int ReusedCount => _reuses.Where(o => o.Answer == AnswerKind.Granted).GroupBy(o => o.Address, StringComparer.Ordinal).Count(g => g.Count() > 1);

    public void StartUpkeep(int clients)
    {
        bool isMade = false;
        Request(group.Members[0], ReusingPool, _ =>
        {
            for (int i = 0; i < clients && !isMade; i++)
            {
                SimulatedMember home = group.Members[i % group.Members.Length];
                group.Clock.After(group.Random.Next(ThinkMicros), () => NextUpkeep(home));
            }

            isMade = true;
        });
    }

    private void NextUpkeep(SimulatedMember home)
    {
        if (UpkeepBudget <= 0)
        {
            return;
        }

        UpkeepBudget--;
        ConsensusCommand.Allocate? lease = _kept.Count > 0 ? _kept[group.Random.Next(_kept.Count)] : null;
        switch (group.Random.Next(20))
        {
            case < 8:
                Attach(home);
                break;
            case < 11 when lease is not null:
                _kept.Remove(lease);
                Give(home, lease, new ConsensusCommand.Release(lease.Attachment, lease.NodeUid, lease.Network));
                break;
            case < 15:
                Tell(home, life => new ConsensusCommand.AdvanceClock(life.Applied, life.State.Clock + (ulong)group.Random.Next(400_000)));
                break;
            case 15 when lease is not null:
                Tell(home, _ => new ConsensusCommand.MarkOrphaned(lease.Attachment, lease.NodeUid));
                break;
            case 16 when lease is not null:
                Tell(home, _ => new ConsensusCommand.Adopt(lease.Attachment, lease.NodeUid));
                break;
            case 17 when lease is not null:
                Give(home, lease, new ConsensusCommand.ReleaseOrphan(lease.Attachment));
                break;
            case 18:
                Tell(home, _ => new ConsensusCommand.Reclaim(ReusingPool.Network));
                break;
            default:
                Compare(home);
                break;
        }
    }

    private void Attach(SimulatedMember home)
    {
        uint number = ++_keeping;
        var lease = new ConsensusCommand.Allocate(
            new AttachmentId(new UInt128(((ulong)number << 32) | 524288ul, 3)),
            ReusingPool.Network,
            $"kept-{number}",
            new PhysicalAddress([6, 0, (byte)(number >> 24), (byte)(number >> 16), (byte)(number >> 8), (byte)number]),
            home.NodeUid,
            null,
            (home.Life?.Node.CommitIndex ?? 0) + ConsensusState.RequestLifetime);
        int place = Note(AddressAction.Allocate, lease);
        Func<bool> end = Request(home, lease, result =>
        {
            string? address = (result as ConsensusResult.Granted)?.Address.ToString();
            Note(place, address is not null ? AnswerKind.Granted : result is ConsensusResult.Refused { Code: ErrorCode.ResourceExhausted } ? AnswerKind.Exhausted : AnswerKind.Refused, address);
            if (address is not null)
            {
                group.Record.NoteAnswered(lease.Attachment, address);
                _kept.Add(lease);
            }

            ThinkOfUpkeep(home);
        });

        // The guest disappears before its address arrives.
        if (group.Random.Next(3) == 0)
        {
            group.Clock.After(group.Random.Next(400_000), () =>
            {
                if (end())
                {
                    Give(home, lease, new ConsensusCommand.Release(lease.Attachment, lease.NodeUid, lease.Network));
                }
            });
        }
    }

    // Ends a lease if it exists and may be ended.
    private void Give(SimulatedMember home, ConsensusCommand.Allocate lease, ConsensusCommand command)
    {
        int place = Note(AddressAction.Release, lease);
        Request(home, command, result =>
        {
            bool isEnded = result is ConsensusResult.Done;
            Note(place, isEnded ? AnswerKind.Released : AnswerKind.Refused, null);
            if (isEnded)
            {
                _kept.Remove(lease);
                _givenUp.Add(lease.Attachment);
            }

            ThinkOfUpkeep(home);
        });
    }

    private void Tell(SimulatedMember home, Func<MemberLife, ConsensusCommand> command)
    {
        if (home.Life is not { } life)
        {
            ThinkOfUpkeep(home);
            return;
        }

        Request(home, command(life), _ => ThinkOfUpkeep(home));
    }

    // Sends the hash of the leader's state to all members for comparison. The record checks that all members answer alike.
    private void Compare(SimulatedMember home) => Request(home, new ConsensusCommand.HashState(), result =>
    {
        if (result is not ConsensusResult.Hashed hashed)
        {
            throw new InvariantException($"P24: a hash was answered with {result}.");
        }

        Request(home, new ConsensusCommand.CompareState(hashed.Index, hashed.Hash), _ =>
        {
            Comparisons++;
            ThinkOfUpkeep(home);
        });
    });

    /// <returns>A function that cancels the request. It returns false if the request was already answered.</returns>
    private Func<bool> Request(SimulatedMember home, ConsensusCommand command, Action<ConsensusResult> then)
    {
        bool isOver = false;
        Waiting++;
        Ask(
            home,
            command,
            result =>
            {
                if (End())
                {
                    Answered++;
                    then(result);
                }
            },
            () => isOver);
        return End;

        bool End()
        {
            bool isFirst = !isOver;
            isOver = true;
            Waiting -= isFirst ? 1 : 0;
            return isFirst;
        }
    }

    private void ThinkOfUpkeep(SimulatedMember home) => group.Clock.After(group.Random.Next(ThinkMicros), () => NextUpkeep(home));

    private int Note(AddressAction action, ConsensusCommand.Allocate lease)
    {
        _reuses.Add(new HistoryOperation(
            lease.Network.ToString(), action, lease.Attachment.ToString(), null, group.Clock.Now, HistoryOperation.Never, AnswerKind.Unknown, null));
        return _reuses.Count - 1;
    }

    private void Note(int place, AnswerKind kind, string? address) =>
        _reuses[place] = _reuses[place] with { Returned = group.Clock.Now, Answer = kind, Address = address };
}
