using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>All members that this node suspects, with the steps from suspicion to verdict.</summary>
internal sealed class Suspicions(
    Turn turn, MemberTable members, Roster roster, Disseminator rumors, Outbox outbox, OutboundStreams streams, ContactGate gate, Strain strain)
{
    private static readonly TimeSpan FlapWindow = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan SecondHandMin = TimeSpan.FromSeconds(1);
    private readonly SortedDictionary<NodeId, Suspicion> _open = [];

    /// <summary>Null after a suspicion has changed. The core asks for the next event after every datagram.</summary>
    private TimeSpan? _next;

    public TimeSpan NextEvent => _next ??= _open.Count == 0 ? TimeSpan.MaxValue : _open.Values.Min(s => s.NextEvent);

    public int Count => _open.Count;

    /// <summary>The probe of this node has failed, and the given helpers could not reach the member either.</summary>
    /// <param name="silentSince">The time by which the member should have answered the last direct ping.</param>
    /// <param name="firstPing">When this node began to ping the member in vain.</param>
    public void Raise(Member member, IEnumerable<NodeId> helpers, TimeSpan silentSince, TimeSpan firstPing)
    {
        _next = null;
        var accusation = new Accusation(members.Self.Id, [.. helpers.Take(Accusation.MaxWitnesses)]);
        if (member.Status == MemberStatus.Alive)
        {
            roster.Declare(member, MemberStatus.Suspect, accusation);
            if (_open.TryGetValue(member.Id, out Suspicion? raised))
            {
                raised.BeginAt(silentSince);
            }
        }
        else
        {
            Confirm(member.Id, accusation);
        }

        if (_open.TryGetValue(member.Id, out Suspicion? suspicion) && !suspicion.IsFirstHand)
        {
            suspicion.IsFirstHand = true;
            suspicion.Unheard = Turn.Sooner(suspicion.Unheard, firstPing);
            Warn(suspicion);
        }
    }

    /// <summary>The member table has stored a new statement about the member.</summary>
    public void OnChanged(Member? before, Member after, Accusation? accusation)
    {
        Remove(after.Id);
        if (after.Status == MemberStatus.Suspect)
        {
            TimeSpan secondHand = SecondHandMin * (1 + turn.Random.NextDouble());
            _open[after.Id] = new Suspicion(
                after, accusation ?? Accusation.By(members.Self.Id), turn.Now, Floor(after.Id), turn.Options.SuspicionMaxFactor, members.ActiveCount, secondHand);
        }
        else if (before?.Status == MemberStatus.Dead && after.Status == MemberStatus.Alive)
        {
            CountFlap(after.Id);
        }
        else if (before?.Status == MemberStatus.Suspect && after.Status == MemberStatus.Alive && before.Epoch == after.Epoch)
        {
            strain.OnRefutation(after.Id);
        }
    }

    public void Remove(NodeId subject)
    {
        _open.Remove(subject);
        _next = null;
    }

    /// <summary>
    /// Another node could not reach a suspected member either. New witnesses are forwarded, because they shorten the timeout on other nodes as well.
    /// </summary>
    public void Confirm(NodeId subject, Accusation accusation)
    {
        if (_open.TryGetValue(subject, out Suspicion? suspicion) && suspicion.Confirm(accusation))
        {
            _next = null;
            rumors.TellMember(subject, accusation.Accuser, suspicion.Accusation);
        }
    }

    /// <summary>The subject has acknowledged a ping, so it is alive. Only its own refutation ends the suspicion, because that reaches all nodes.</summary>
    public void OnAnswered(ulong sequence, NodeId from)
    {
        if (_open.TryGetValue(from, out Suspicion? suspicion)
            && (suspicion.Final?.Sequence == sequence || suspicion.WarningSequence == sequence))
        {
            suspicion.Restart(turn.Now);
            _next = null;
        }
    }

    public void OnStall(TimeSpan late)
    {
        _next = null;
        foreach (Suspicion suspicion in _open.Values)
        {
            suspicion.Extend(late);
            suspicion.Final = null;
        }
    }

    public void Run()
    {
        if (NextEvent > turn.Now)
        {
            return;
        }

        foreach (Suspicion suspicion in _open.Values.Where(s => s.NextEvent <= turn.Now).ToList())
        {
            Advance(suspicion);
        }

        _next = null;
    }

    private void Advance(Suspicion suspicion)
    {
        if (suspicion.Final is { } final)
        {
            if (final.PingsSent < Suspicion.FinalPings)
            {
                suspicion.Final = final with { PingsSent = final.PingsSent + 1 };
                outbox.Ping(suspicion.Subject.Id, final.Sequence);
            }
            else if (gate.MayBury(suspicion.Subject.Id, turn.Options.SuspicionMin))
            {
                roster.Declare(suspicion.Subject, MemberStatus.Dead, suspicion.Accusation with { Accuser = members.Self.Id });
            }
            else
            {
                suspicion.Postpone(turn.Now + turn.Options.ProbePeriod);
            }
        }
        else if (suspicion.IsDue(turn.Now) && turn.Now < suspicion.Unheard + strain.VerdictTimeout)
        {
            suspicion.Postpone(strain.VerdictTime(suspicion.Unheard) + suspicion.Deference);
        }
        else if (suspicion.IsDue(turn.Now))
        {
            StartFinal(suspicion);
        }
        else
        {
            Warn(suspicion);
        }
    }

    /// <summary>
    /// Pings a suspected member, which also informs it of the suspicion. This is repeated as long as this node suspects the member.
    /// Otherwise a single lost message could prevent the refutation and lead to a false death.
    /// </summary>
    private void Warn(Suspicion suspicion)
    {
        suspicion.WarningSequence = turn.NextSequence();
        suspicion.WarningDue = turn.Now + turn.Options.ProbePeriod;
        outbox.Ping(suspicion.Subject.Id, suspicion.WarningSequence);
        gate.Refresh(suspicion.Subject.Id, outbox);
    }

    private void StartFinal(Suspicion suspicion)
    {
        NodeId subject = suspicion.Subject.Id;
        suspicion.Final = new FinalProbe(turn.NextSequence(), turn.Now, 1);
        outbox.Ping(subject, suspicion.Final.Sequence);
        streams.OpenProbe(subject, Frames.Ping(suspicion.Final.Sequence, subject, outbox.DigestFor(subject)));
        gate.Refresh(subject, outbox);
    }

    /// <summary>
    /// The minimum time from suspicion to death. Each power of ten above ten members adds one second, and recent false deaths multiply the result.
    /// </summary>
    private TimeSpan Floor(NodeId subject)
    {
        double decades = Math.Max(0, Math.Log10(members.ActiveCount) - 1);
        TimeSpan floor = turn.Options.SuspicionMin + TimeSpan.FromMilliseconds(Math.Floor(1000 * decades));
        return members.Slot(subject)?.Flapping is { } flapping && turn.Now - flapping.Last < FlapWindow
            ? floor * Math.Min(4, 1 << flapping.Count)
            : floor;
    }

    /// <summary>
    /// Counts returns after a death. A member that repeatedly dies and returns within
    /// minutes gets more time before the next verdict, at most four times the minimum.
    /// </summary>
    private void CountFlap(NodeId id)
    {
        if (members.Slot(id) is { } slot)
        {
            bool again = slot.Flapping is { } flapping && turn.Now - flapping.Last < FlapWindow;
            slot.Flapping = new Flapping(again ? Math.Min(slot.Flapping!.Count + 1, 2) : 1, turn.Now);
        }
    }
}
