using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>
/// Probes the other members in turn, one per period. Under <see cref="Strain"/> or on one of the <see cref="SlowPaths"/>, it stays
/// with a silent member and pings it once per period. No other node is involved before the timeout has run out.
/// <para>
/// In a large cluster, a suspicion and its refutation are work for many nodes. A silent member is therefore probed a second time after
/// <see cref="Grace"/>, and only then suspected. That time counts towards the suspicion, so the verdict on a crashed member is not later.
/// </para>
/// </summary>
internal sealed class Prober
{
    /// <summary>With this many suspects, a part of the cluster has probably failed. Second probes would delay finding the rest.</summary>
    private const int ManySuspects = 5;

    /// <summary>The members that have not answered a tentative probe, the earliest first.</summary>
    private readonly List<Probe> _unanswered = [];
    private readonly Turn _turn;
    private readonly MemberTable _members;
    private readonly Outbox _outbox;
    private readonly OutboundStreams _streams;
    private readonly Suspicions _suspicions;
    private readonly LocalHealth _health;
    private readonly ContactGate _gate;
    private readonly Strain _strain;
    private readonly ProbeOrder _order;
    private readonly SlowPaths _slowPaths;
    private Probe? _probe;

    /// <summary>The latest probe, even if it has ended. Answers that arrive afterwards tell delay from loss.</summary>
    private Probe? _latest;
    private TimeSpan _due;

    public Prober(
        Turn turn, MemberTable members, Outbox outbox, OutboundStreams streams, Suspicions suspicions, LocalHealth health, ContactGate gate, Strain strain)
    {
        _turn = turn;
        _members = members;
        _outbox = outbox;
        _streams = streams;
        _suspicions = suspicions;
        _health = health;
        _gate = gate;
        _strain = strain;
        _order = new ProbeOrder(turn.Random);
        _slowPaths = new SlowPaths(turn, members);
        // Start at a random time, so that nodes that were started together do not probe simultaneously.
        _due = turn.Now + (turn.Options.ProbePeriod * turn.Random.NextDouble());
    }

    public TimeSpan NextEvent => _probe?.NextEvent ?? _due;

    private TimeSpan Grace => 3 * _turn.Options.ProbePeriod;

    /// <summary>Probes begin once per period, and slow answers lengthen it. A longer grace leaves too little time to refute.</summary>
    private TimeSpan LongestGrace => 4 * _turn.Options.ProbePeriod;

    public void Add(NodeId id) => _order.Add(id);

    public void Remove(NodeId id)
    {
        _order.Remove(id);
        _probe = _probe?.Target == id ? null : _probe;
    }

    public void Run()
    {
        if (_probe is not null)
        {
            Continue(_probe);
        }

        if (_probe is null && _turn.Now >= _due)
        {
            if (_latest is { IsAnswered: true, IsShortened: false } ended && ended.Acknowledgements < ended.PingsSent && !_strain.IsOn)
            {
                _health.NoteLoss(_turn.Now);
            }

            _latest = null;
            BeginNext();
        }
    }

    /// <summary>The target has acknowledged a ping, or a helper reports that it has.</summary>
    public void OnAnswered(ulong sequence, NodeId target, bool direct)
    {
        if (direct)
        {
            _slowPaths.OnAnswered(sequence, target);
        }

        if (_unanswered.RemoveAll(p => p.Sequence == sequence && p.Target == target) > 0)
        {
            _strain.OnLateAnswer(target);
        }

        if (_latest is not { } probe || probe.Sequence != sequence || probe.Target != target)
        {
            return;
        }

        probe.IsAnswered = true;
        if (direct && probe.Acknowledgements++ == 0 && probe.IsLate(_turn.Now))
        {
            _strain.OnLateAnswer(target);
        }

        if (_probe == probe)
        {
            _probe = null;
            _health.Improve();
            if (direct && probe.OnlyPing is { } sent)
            {
                _health.Measured(_turn.Now - sent);
            }
        }
    }

    public void OnNack(ulong sequence, NodeId target, NodeId helper)
    {
        if (_probe is { } probe && probe.Sequence == sequence && probe.Target == target && probe.Helpers.Contains(helper))
        {
            probe.Nacks.Add(helper);
            if (probe.IsDecided)
            {
                Conclude(probe);
            }
        }
    }

    /// <summary>This node was stopped, so it may have missed the answer.</summary>
    public void OnStall()
    {
        _probe = null;
        _unanswered.Clear();
        _slowPaths.OnStall();
    }

    private void BeginNext()
    {
        _unanswered.RemoveAll(p => _members.Find(p.Target) is not { Status: MemberStatus.Alive } now || now.Incarnation != p.Incarnation);
        if (_unanswered is [var first, ..] && _turn.Now - first.FirstPing + (_health.Period / 2) >= Grace)
        {
            _unanswered.RemoveAt(0);
            Begin(_members.Find(first.Target), repeated: null, Turn.Sooner(_turn.Now - first.FirstPing, LongestGrace));
        }
        else
        {
            Begin(_order.Next() is { } target ? _members.Find(target) : null, repeated: null, TimeSpan.Zero);
        }
    }

    private bool GetsGrace(Member member) =>
        _members.ActiveCount > Disseminator.SmallCluster && member.Status == MemberStatus.Alive
        && _suspicions.Count < ManySuspects && _health.Period <= LongestGrace;

    /// <param name="member">Null if there is no member to probe.</param>
    /// <param name="repeated">An unanswered probe of this member. Its sequence number is used again, so that a late answer still counts.</param>
    /// <param name="earlierSilence">See <see cref="Probe.EarlierSilence"/>.</param>
    private void Begin(Member? member, Probe? repeated, TimeSpan earlierSilence)
    {
        _gate.Watch(_health.Period);
        _due = _turn.Now + _health.Period;
        if (member is not null)
        {
            ulong sequence = repeated?.Sequence ?? _turn.NextSequence();
            TimeSpan firstPing = repeated?.FirstPing ?? _turn.Now;
            _latest = _probe = new Probe(member.Id, member.Incarnation, sequence, _turn.Now, _health.Period, _health.RoundTrip)
            {
                FirstPing = firstPing,
                EarlierSilence = earlierSilence,
                IsTentative = earlierSilence == TimeSpan.Zero && _turn.Now - firstPing < Grace && GetsGrace(member),
            };
            _slowPaths.OnProbe(_probe);
            Continue(_probe);
        }
    }

    private bool IsPatientWith(Probe probe) =>
        _turn.Now - probe.FirstPing < Turn.Later(_strain.Timeout, _slowPaths.TimeoutOf(probe.Target));

    private void Continue(Probe probe)
    {
        if (probe.PingsSent > 0 && !probe.HelpersAsked && IsPatientWith(probe))
        {
            probe.IsShortened = true;
        }

        while (_turn.Now >= probe.NextPing)
        {
            probe.PingsSent++;
            _outbox.Ping(probe.Target, probe.Sequence);
        }

        if (_turn.Now >= probe.HelpersDue)
        {
            AskHelpers(probe);
        }

        if (_turn.Now >= probe.Verdict)
        {
            Conclude(probe);
        }
    }

    private void AskHelpers(Probe probe)
    {
        probe.HelpersAsked = true;
        if (_members.Find(probe.Target) is not { } target)
        {
            return;
        }

        byte[] request = Frames.PingRequest(probe.Sequence, probe.Target, target.Endpoint, probe.Verdict - _turn.Now);
        // Include a member that is known to be alive. If many members died at once, all randomly chosen helpers may be dead.
        // This node would then take their silence for a problem of its own.
        List<NodeId> helpers = PeerChoice.Some(_turn.Random, _members, _turn.Options.IndirectProbes, except: probe.Target, aliveOnly: true);
        if (_gate.Latest(probe.Target) is { } living && !helpers.Contains(living))
        {
            if (helpers.Count == _turn.Options.IndirectProbes)
            {
                helpers.RemoveAt(0);
            }

            helpers.Add(living);
        }

        foreach (NodeId helper in helpers)
        {
            probe.Helpers.Add(helper);
            _outbox.SendTo(helper, request);
        }

        _streams.OpenProbe(probe.Target, Frames.Ping(probe.Sequence, probe.Target, _outbox.DigestFor(probe.Target)));
    }

    private void Conclude(Probe probe)
    {
        _probe = null;
        if (probe.Helpers.Count > 0 && probe.Nacks.Count == 0)
        {
            _health.Worsen();
        }

        if (_members.Find(probe.Target) is not { IsActive: true } member || member.Incarnation != probe.Incarnation)
        {
            return;
        }

        if (probe.IsShortened || IsPatientWith(probe))
        {
            Begin(member, probe, probe.EarlierSilence);
            return;
        }

        if (probe.IsTentative)
        {
            _unanswered.Add(probe);
            return;
        }

        // Count at most the normal time for asking helpers as silence. A period that
        // was extended by this node's poor health must not shorten the suspicion.
        TimeSpan askingHelpers = _turn.Options.ProbePeriod * (1 - Probe.HelpersAt);
        TimeSpan silentSince = Turn.Later(probe.DirectEnd, _turn.Now - askingHelpers);
        _suspicions.Raise(member, probe.Nacks, silentSince - probe.EarlierSilence, probe.FirstPing - probe.EarlierSilence);
    }
}
