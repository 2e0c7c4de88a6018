using System.Net.NetworkInformation;
using Kcore.Daemon;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Nics.Reserve;
using Kcore.Raft;

namespace Kcore.Simulation.Raft;

// Hosts that use the emergency reserve, with the same record as the daemon (ReserveRecord). They request addresses, take
// them with or without a quorum, report them, and return unused ones. They detach NICs before and after the report, and
// lose their record while NICs still use the addresses. Only the order of grants depends on the quorum.
internal sealed partial class ScriptedClients
{
    private readonly Dictionary<UInt128, ReserveRecord> _books = [];
    private readonly HashSet<UInt128> _busy = [];
    private readonly List<Helping> _helpings = [];
    private readonly List<ConsensusCommand.Allocate> _ordinary = [];
    private uint _helpNumber;

    public static NetworkUid Reserving { get; } = Pool(4, "reserving", "10.253.0.0/26", "10.253.0.1").Network;

    /// <summary>Number of steps of this kind that may still begin.</summary>
    public int ReserveBudget { get; set; }

    /// <summary>Number of addresses taken from reserves.</summary>
    public int Helped { get; private set; }

    /// <summary>Number of lost records.</summary>
    public int Lost { get; private set; }

    /// <summary>A NIC with an address from the reserve that its host still knows, but that has no lease. Null if there is none.</summary>
    public AttachmentId? Unreported => _helpings.Find(h => h is { IsForgotten: false, IsDetached: false, IsCommitted: false })?.Attachment;

    public void StartReserve(int clients, bool reuses)
    {
        ConsensusCommand.CreatePool pool = Pool(4, "reserving", "10.253.0.0/26", "10.253.0.1") with
        {
            Reserve = 3,
            Reuse = reuses ? AddressReuse.Quarantine : AddressReuse.Never,
        };
        Admit(0);

        void Admit(int which)
        {
            if (which < group.Members.Length)
            {
                SimulatedMember member = group.Members[which];
                _books[member.NodeUid.Value] = NewBook();
                Request(group.Members[0], new ConsensusCommand.NodeAdd(new MemberId(member.NodeUid.Value, member.NodeUid.Value), $"node-{which}"), _ => Admit(which + 1));
                return;
            }

            Request(group.Members[0], pool, _ =>
            {
                for (int i = 0; i < clients; i++)
                {
                    SimulatedMember home = group.Members[i % group.Members.Length];
                    group.Clock.After(group.Random.Next(ThinkMicros), () => NextReserve(home));
                }
            });
        }
    }

    private void NextReserve(SimulatedMember home)
    {
        if (ReserveBudget <= 0)
        {
            return;
        }

        ReserveBudget--;
        switch (home.Life is null ? 20 : group.Random.Next(20))
        {
            case < 6:
                Reconciler(home);
                break;
            case < 13:
                Help(home);
                break;
            case < 17:
                Leave(home);
                break;
            case 17:
                _books[home.NodeUid.Value] = _books[home.NodeUid.Value].GivenUp(new NetworkUid(Reserving.Value));
                break;
            case 18 when group.Random.Next(4) == 0:
                Lose(home);
                break;
            default:
                break;
        }

        group.Clock.After(group.Random.Next(ThinkMicros), () => NextReserve(home));
    }

    // Handles one request or settled address at a time, like the loop of a daemon.
    private void Reconciler(SimulatedMember home)
    {
        if (!_busy.Add(home.NodeUid.Value))
        {
            return;
        }

        ReserveRecord book = _books[home.NodeUid.Value];
        ReserveRow? open = book.Rows.Values.FirstOrDefault(r => r.Use == ReserveUse.GivenUp || (r.Use == ReserveUse.Used && Of(r) is { IsCommitted: true } or { IsDetached: true } or null));
        if (open is not null && Of(open) is { IsCommitted: true, IsDetached: false })
        {
            Settle(open);
        }
        else if (open is not null)
        {
            Request(
                home,
                new ConsensusCommand.ReturnReserve(Reserving, home.NodeUid, Ipv4.ToAddress(open.Address), open.GrantIndex, open.Use == ReserveUse.Used),
                _ => Settle(open));
        }
        else
        {
            Ask(UInt128.Zero);
        }

        Helping? Of(ReserveRow row) => row.Use == ReserveUse.Used ? _helpings.Find(h => h.Attachment == row.Attachment) : null;

        void Settle(ReserveRow row)
        {
            if (_books[home.NodeUid.Value].Holder == book.Holder)
            {
                _books[home.NodeUid.Value] = _books[home.NodeUid.Value].Settled(row);
            }

            _busy.Remove(home.NodeUid.Value);
        }

        void Ask(UInt128 instead) => Request(home, new ConsensusCommand.GrantReserve(Reserving, home.NodeUid, book.Holder, instead), result =>
        {
            var parked = (ConsensusResult.Parked)result;
            if (parked.Holder != book.Holder && instead != parked.Holder)
            {
                Ask(parked.Holder);
                return;
            }

            // The host may have lost its record since it asked. Then it ignores the reply.
            if (_books[home.NodeUid.Value].Holder == book.Holder && parked.Holder == book.Holder)
            {
                _books[home.NodeUid.Value] = _books[home.NodeUid.Value].Told(new NetworkUid(Reserving.Value), parked.Addresses);
            }

            _busy.Remove(home.NodeUid.Value);
        });
    }

    // Requests an address from the log, waits briefly, and takes one from the reserve under another attachment id.
    private void Help(SimulatedMember home)
    {
        uint number = ++_helpNumber;
        var asked = new ConsensusCommand.Allocate(
            new AttachmentId(new UInt128(((ulong)number << 32) | 655360ul, 3)),
            Reserving,
            $"help-{number}",
            new PhysicalAddress([10, 0, (byte)(number >> 24), (byte)(number >> 16), (byte)(number >> 8), (byte)number]),
            home.NodeUid,
            null,
            (home.Life?.Node.CommitIndex ?? 0) + ConsensusState.RequestLifetime);
        Func<bool> giveUp = Request(home, asked, result =>
        {
            if (result is ConsensusResult.Granted granted)
            {
                group.Record.NoteAnswered(asked.Attachment, granted.Address.ToString());
                _ordinary.Add(asked);
            }
        });

        // Half of the clients do not wait, so that the request is still in progress when the NIC gets the other address.
        group.Clock.After(group.Random.Next(2) * group.Random.Next(200_000), () => TakeInstead(home, asked, giveUp));
    }

    private void TakeInstead(SimulatedMember home, ConsensusCommand.Allocate asked, Func<bool> giveUp)
    {
        ReserveRecord book = _books[home.NodeUid.Value];
        if (home.Life is null || book.Highest(new NetworkUid(Reserving.Value), null, _ => false) is not { } row || !giveUp())
        {
            return;
        }

        var attachment = new AttachmentId(new UInt128(((ulong)++_helpNumber << 32) | 720896ul, 3));
        var helping = new Helping(home, attachment, book.Holder, new ConsensusCommand.UseReserve(
            attachment, Reserving, asked.NicName, asked.Mac, home.NodeUid, Ipv4.ToAddress(row.Address), row.GrantIndex));
        _books[home.NodeUid.Value] = book.Taken(row, new AttachmentId(attachment.Value));
        _helpings.Add(helping);
        Helped++;
        group.Record.NoteTaken(Reserving, helping.Use.Address.ToString(), attachment);

        // Release the first attachment, because it may have been granted an address. While it holds the MAC, the second one gets no lease.
        Request(home, new ConsensusCommand.Release(asked.Attachment, home.NodeUid, Reserving), _ =>
        {
            _givenUp.Add(asked.Attachment);
            if (helping is { IsDetached: false, IsForgotten: false })
            {
                helping.StopReport = Request(home, helping.Use, result => Reported(helping, result));
            }
        });
    }

    private void Reported(Helping helping, ConsensusResult result)
    {
        if (result is ConsensusResult.Granted granted)
        {
            helping.IsCommitted = true;
            group.Record.NoteAnswered(helping.Attachment, granted.Address.ToString());
        }
        else if (!helping.IsForgotten)
        {
            throw new InvariantException($"A-7: the use of {helping.Use.Address} by {helping.Attachment} was answered {result}.");
        }
    }

    private void Leave(SimulatedMember home)
    {
        Helping[] mine = [.. _helpings.Where(h => h.Home == home && h is { IsDetached: false, IsForgotten: false })];
        if (mine.Length == 0 || group.Random.Next(3) == 0)
        {
            if (_ordinary.Find(a => a.NodeUid == home.NodeUid) is { } lease)
            {
                _ordinary.Remove(lease);
                Request(home, new ConsensusCommand.Release(lease.Attachment, home.NodeUid, Reserving), _ => _givenUp.Add(lease.Attachment));
            }

            return;
        }

        // Its report may still be on its way and arrive after the release.
        Helping left = mine[group.Random.Next(mine.Length)];
        left.IsDetached = true;
        left.StopReport?.Invoke();
        var release = new ConsensusCommand.Release(left.Attachment, home.NodeUid, Reserving);
        if (left.IsCommitted)
        {
            Request(home, release, _ => _givenUp.Add(left.Attachment));
        }
        else
        {
            Request(
                home,
                new ConsensusCommand.ReturnReserve(Reserving, home.NodeUid, left.Use.Address, left.Use.GrantIndex, WasUsed: true),
                _ => Request(home, release, _ => _givenUp.Add(left.Attachment)));
        }
    }

    // The host loses its record while its NICs still use the addresses. None of these addresses may be granted again.
    private void Lose(SimulatedMember home)
    {
        Lost++;
        _books[home.NodeUid.Value] = NewBook();
        foreach (Helping helping in _helpings.Where(h => h.Home == home && !h.IsDetached))
        {
            helping.IsForgotten = true;
            helping.StopReport?.Invoke();
        }
    }

    private ReserveRecord NewBook()
    {
        byte[] name = new byte[16];
        group.Random.NextBytes(name);
        return ReserveRecord.New(System.Buffers.Binary.BinaryPrimitives.ReadUInt128BigEndian(name));
    }

    private sealed record Helping(SimulatedMember Home, AttachmentId Attachment, UInt128 Holder, ConsensusCommand.UseReserve Use)
    {
        public bool IsCommitted { get; set; }

        public bool IsDetached { get; set; }

        public bool IsForgotten { get; set; }

        public Func<bool>? StopReport { get; set; }
    }
}
