namespace Kcore.Gossip;

/// <summary>
/// The time that a suspected member has to refute. It starts long and decreases with every independent witness (Lifeguard, Dadgar et al. 2017, §IV.B).
/// A single accuser may have a problem itself, but several hardly do.
/// </summary>
internal sealed class Suspicion
{
    /// <summary>The number of pings in the last probe before the verdict.</summary>
    public const int FinalPings = 3;

    /// <summary>The interval between these pings.</summary>
    private static readonly TimeSpan FinalSpacing = TimeSpan.FromMilliseconds(100);

    /// <summary>The last probe takes place at the end of the suspicion instead of extending it. A dead member is detected sooner that way.</summary>
    private static readonly TimeSpan FinalLead = FinalSpacing * FinalPings;
    private readonly List<NodeId> _witnesses = [];
    private readonly TimeSpan _min;
    private readonly TimeSpan _max;
    private readonly TimeSpan _secondHand;
    private TimeSpan _started;
    private TimeSpan _postponed;

    /// <param name="secondHand">
    /// The additional time before a node gives the verdict if it only knows the suspicion from others. Nodes that have probed the member themselves go first.
    /// Otherwise the whole cluster would probe the suspect at the same moment.
    /// </param>
    public Suspicion(Member subject, Accusation accusation, TimeSpan now, TimeSpan min, int maxFactor, int activeMembers, TimeSpan secondHand = default)
    {
        Subject = subject;
        Accuser = accusation.Accuser;
        Unheard = _started = now;
        _min = min;
        _max = min * maxFactor;
        _secondHand = secondHand;
        // With two members, no other node can confirm the suspicion.
        Wanted = Math.Clamp(activeMembers - 2, 0, 3);
        Confirm(accusation);
    }

    /// <summary>The suspected record. A timer for an older record must have no effect (SWIM §4.2).</summary>
    public Member Subject { get; }

    public NodeId Accuser { get; }

    /// <summary>The number of witnesses besides the accuser that reduce the timeout to its minimum.</summary>
    public int Wanted { get; }

    public int Witnesses => _witnesses.Count;

    /// <summary>The accuser and all known witnesses.</summary>
    public Accusation Accusation => new(Accuser, [.. _witnesses]);

    /// <summary>True if this node itself has failed to reach the subject.</summary>
    public bool IsFirstHand { get; set; }

    /// <summary>The sequence number of the last ping that informed the subject of the suspicion.</summary>
    public ulong WarningSequence { get; set; }

    public TimeSpan WarningDue { get; set; } = TimeSpan.MaxValue;

    /// <summary>Since when this node has waited for the subject, including its own probes before the suspicion.</summary>
    public TimeSpan Unheard { get; set; }

    /// <summary>How long this node leaves the verdict to those that have probed the subject themselves.</summary>
    public TimeSpan Deference => IsFirstHand ? TimeSpan.Zero : _secondHand;

    public TimeSpan Deadline => _started + Timeout(_min, _max, Wanted, _witnesses.Count) + Deference;

    /// <summary>The time of the next step: a warning, the start of the last probe, its next ping or the verdict.</summary>
    public TimeSpan NextEvent =>
        Final is { } final ? final.Started + (FinalSpacing * final.PingsSent)
        : Turn.Sooner(WarningDue, FinalStart);

    /// <summary>The time at which the last probe starts.</summary>
    private TimeSpan FinalStart => Turn.Later(_postponed, Deadline - FinalLead);

    public bool IsDue(TimeSpan now) => now >= FinalStart;

    /// <summary>The last probe before the verdict. Null until it starts.</summary>
    public FinalProbe? Final { get; set; }

    public static TimeSpan Timeout(TimeSpan min, TimeSpan max, int wanted, int witnesses)
    {
        if (wanted == 0)
        {
            return min;
        }

        double fraction = Math.Log(Math.Min(witnesses, wanted) + 1) / Math.Log(wanted + 1);
        var timeout = TimeSpan.FromMilliseconds(Math.Floor((max - ((max - min) * fraction)).TotalMilliseconds));
        return timeout > min ? timeout : min;
    }

    /// <summary>Counts the nodes of an accusation that are not counted yet. Returns true if that shortens the timeout.</summary>
    public bool Confirm(Accusation accusation)
    {
        int before = Math.Min(Witnesses, Wanted);
        Count(accusation.Accuser);
        foreach (NodeId witness in accusation.Witnesses)
        {
            Count(witness);
        }

        return Math.Min(Witnesses, Wanted) > before;
    }

    /// <summary>Moves the start back to the beginning of the silence, so that asking helpers does not delay the verdict.</summary>
    public void BeginAt(TimeSpan silentSince) => _started = Turn.Sooner(_started, silentSince);

    /// <summary>This node was stopped, so the subject may have answered meanwhile. Extends the suspicion, at most by half its minimum.</summary>
    public void Extend(TimeSpan stall) => _started += Turn.Sooner(stall, _min / 2);

    /// <summary>The verdict is not allowed yet. The last probe is repeated at the given time.</summary>
    public void Postpone(TimeSpan until)
    {
        _postponed = until;
        Final = null;
    }

    /// <summary>The subject has answered this node. The suspicion starts over and waits for the refutation.</summary>
    public void Restart(TimeSpan now)
    {
        Unheard = _started = now;
        _witnesses.Clear();
        Final = null;
    }

    private void Count(NodeId witness)
    {
        if (witness != Subject.Id && witness != Accuser && _witnesses.Count < Accusation.MaxWitnesses && !_witnesses.Contains(witness))
        {
            _witnesses.Add(witness);
        }
    }
}

/// <summary>The last attempt to reach a suspected member before it is declared dead.</summary>
internal sealed record FinalProbe(ulong Sequence, TimeSpan Started, int PingsSent);
