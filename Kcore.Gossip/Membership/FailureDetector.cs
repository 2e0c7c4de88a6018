using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>
/// Detects failed members with the probes of SWIM and the local health of Lifeguard. Helpers that could not
/// reach a member count as witnesses. Four rules prevent false deaths. Probes during a stall of this node are
/// discarded. Under <see cref="Strain"/>, members get more time. Silence of one member does not count while all are silent. A last probe precedes the verdict.
/// </summary>
internal sealed class FailureDetector
{
    private readonly Turn _turn;
    private readonly MemberTable _members;
    private readonly Outbox _outbox;
    private readonly ContactGate _gate;
    private readonly Suspicions _suspicions;
    private readonly Prober _prober;
    private readonly Relays _relays;

    public FailureDetector(
        Turn turn, MemberTable members, Roster roster, Disseminator rumors, Outbox outbox, OutboundStreams streams, LocalHealth health, Strain strain)
    {
        _turn = turn;
        _members = members;
        _outbox = outbox;
        _gate = new ContactGate(turn, members);
        _suspicions = new Suspicions(turn, members, roster, rumors, outbox, streams, _gate, strain);
        _prober = new Prober(turn, members, outbox, streams, _suspicions, health, _gate, strain);
        _relays = new Relays(turn, members, outbox);
    }

    /// <summary>Set when this node leaves the cluster. It then no longer probes others, but still answers them.</summary>
    public bool IsRetired { get; set; }

    public TimeSpan NextEvent => IsRetired
        ? _relays.NextEvent
        : Turn.Sooner(_relays.NextEvent, Turn.Sooner(_prober.NextEvent, _suspicions.NextEvent));

    public void Run()
    {
        if (!IsRetired)
        {
            _prober.Run();
            _suspicions.Run();
        }

        _relays.Run();
    }

    public void Heard(NodeId from)
    {
        _gate.Heard(from);
        if (_members.Slot(from) is { } slot)
        {
            slot.HasSpoken = true;
        }
    }

    public void OnChanged(Member? before, Member after, Accusation? accusation)
    {
        _suspicions.OnChanged(before, after, accusation);
        if (after.IsActive && before is not { IsActive: true })
        {
            _prober.Add(after.Id);
        }
        else if (!after.IsActive)
        {
            _prober.Remove(after.Id);
        }

        if (after.Status == MemberStatus.Dead && before is { IsActive: true } && accusation?.Accuser != _members.Self.Id)
        {
            // Ping a member that another node reports as dead although it was active until now. When a partition heals, each half first learns that
            // the other one is dead. Rumors are not sent to dead members, so only this ping tells the member about it and allows a refutation.
            _outbox.Ping(after.Id, _turn.NextSequence());
        }
    }

    public void OnRepeated(Member subject, Accusation accusation) => _suspicions.Confirm(subject.Id, accusation);

    public void OnForgotten(Member member)
    {
        _suspicions.Remove(member.Id);
        _prober.Remove(member.Id);
    }

    /// <summary>This node was stopped by a freeze, a pause or overload. Probes in flight then prove nothing about other members.</summary>
    public void OnStall(TimeSpan late)
    {
        _prober.OnStall();
        _relays.OnStall();
        _gate.OnStall();
        _suspicions.OnStall(late);
    }

    /// <summary>Answers a ping. Returns the digests of the sender, or null if the ping was meant for another node.</summary>
    public StateDigest? OnPing(ref MessagePackReader reader, Exchange exchange)
    {
        int extra = reader.BeginArray(6);
        ulong sequence = reader.ReadUInt64();
        NodeId? target = Frames.ReadOptionalId(ref reader);
        StateDigest digest = Frames.ReadDigest(ref reader);
        reader.EndArray(extra);
        if (target is { } meant && meant != _members.Self.Id)
        {
            // Another node had this address before. An acknowledgement would make that node appear alive.
            exchange.Reply.Add(Frames.Member(_members.Self, null));
            return null;
        }

        if (target is null)
        {
            // The sender does not know this node yet. Send the record first, because digests of an unknown member are ignored.
            exchange.Reply.Add(Frames.Member(_members.Self, null));
        }

        exchange.Reply.Add(Frames.Ack(sequence, _outbox.DigestFor(exchange.From), exchange.From));
        if (_members.Find(exchange.From) is null)
        {
            exchange.WantedMembers.Add(exchange.From);
        }

        TellWhatIsSaid(exchange);
        return digest;
    }

    public StateDigest OnAck(ref MessagePackReader reader, Exchange exchange)
    {
        int extra = reader.BeginArray(6);
        ulong sequence = reader.ReadUInt64();
        StateDigest digest = Frames.ReadDigest(ref reader);
        bool isMeant = reader.ReadUInt32() == Frames.Addressee(_members.Self.Id);
        reader.EndArray(extra);
        _prober.OnAnswered(sequence, exchange.From, direct: !exchange.IsStream);
        _suspicions.OnAnswered(sequence, exchange.From);
        _relays.OnAnswered(sequence, exchange.From);
        TellWhatIsSaid(exchange);
        return isMeant ? digest : digest with { HeldEpoch = 0, HeldVersion = 0 };
    }

    public void OnPingRequest(ref MessagePackReader reader, Exchange exchange)
    {
        int extra = reader.BeginArray(4);
        ulong sequence = reader.ReadUInt64();
        NodeId target = reader.ReadId();
        EndpointCodec.Read(ref reader);
        var window = TimeSpan.FromMilliseconds(reader.ReadUInt16());
        reader.EndArray(extra);
        if (!exchange.IsStream)
        {
            _relays.Start(exchange.From, sequence, target, window);
        }
    }

    public void OnVouch(ref MessagePackReader reader)
    {
        (ulong sequence, NodeId target) = ReadSequenceAndId(ref reader);
        _prober.OnAnswered(sequence, target, direct: false);
        _suspicions.OnAnswered(sequence, target);
    }

    public void OnNack(ref MessagePackReader reader, Exchange exchange)
    {
        (ulong sequence, NodeId target) = ReadSequenceAndId(ref reader);
        _prober.OnNack(sequence, target, exchange.From);
    }

    /// <summary>Sends a suspected or dead member what is stated about it, because only the member itself can refute that.</summary>
    private void TellWhatIsSaid(Exchange exchange)
    {
        if (_members.Find(exchange.From) is { } sender && sender.Status != MemberStatus.Alive)
        {
            exchange.Reply.Add(Frames.Member(sender, null));
        }
    }

    private static (ulong Sequence, NodeId Target) ReadSequenceAndId(ref MessagePackReader reader)
    {
        int extra = reader.BeginArray(2);
        ulong sequence = reader.ReadUInt64();
        NodeId target = reader.ReadId();
        reader.EndArray(extra);
        return (sequence, target);
    }
}
