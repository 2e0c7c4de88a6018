using System.Net;

namespace Kcore.Gossip;

/// <summary>
/// One probe of one member: first three pings, then requests to helpers and a ping over a stream. The verdict follows at the end of the period.
/// </summary>
internal sealed class Probe
{
    /// <summary>Helpers are asked after this fraction of the period.</summary>
    public const double HelpersAt = 0.4;

    /// <summary>The default time until the second ping. Several pings prevent that helpers are asked because of a single lost datagram.</summary>
    private static readonly TimeSpan SecondPing = TimeSpan.FromMilliseconds(60);

    /// <summary>The shortest distance between two pings. Pings closer together would probably be lost together.</summary>
    private static readonly TimeSpan SpacingMin = TimeSpan.FromMilliseconds(20);
    private readonly TimeSpan _spacing;

    public Probe(NodeId target, uint incarnation, ulong sequence, TimeSpan started, TimeSpan period, TimeSpan roundTrip)
    {
        Target = target;
        Incarnation = incarnation;
        Sequence = sequence;
        Started = started;
        FirstPing = started;
        DirectEnd = started + (period * HelpersAt);
        Verdict = started + period;
        TimeSpan spacing = roundTrip == TimeSpan.Zero ? SecondPing : Turn.Later(2 * roundTrip, SpacingMin);
        // The third ping is sent after three times the spacing, and must be answered before helpers are asked.
        _spacing = Turn.Sooner(Turn.Sooner(spacing, Turn.Later(SecondPing, roundTrip)), period * (HelpersAt / 4));
    }

    public NodeId Target { get; }

    public uint Incarnation { get; }

    public ulong Sequence { get; }

    public TimeSpan Started { get; }

    public TimeSpan Verdict { get; }

    /// <summary>Until this time only direct pings are sent. Then helpers are asked.</summary>
    public TimeSpan DirectEnd { get; }

    /// <summary>When this probe began, or the first of the unanswered ones that it repeats.</summary>
    public TimeSpan FirstPing { get; init; }

    /// <summary>The probe involves no other node. Without an answer, a complete one follows later.</summary>
    public bool IsTentative { get; init; }

    /// <summary>How long the target was silent before <see cref="FirstPing"/>, since a tentative probe.</summary>
    public TimeSpan EarlierSilence { get; init; }

    public int PingsSent { get; set; }

    /// <summary>The acknowledgements that the target has sent in datagrams.</summary>
    public int Acknowledgements { get; set; }

    /// <summary>The target or a helper has answered.</summary>
    public bool IsAnswered { get; set; }

    /// <summary>Pings or helpers were left out because of <see cref="Strain"/> or a slow path, so no suspicion can follow.</summary>
    public bool IsShortened { get; set; }

    public bool HelpersAsked { get; set; }

    public HashSet<NodeId> Helpers { get; } = [];

    /// <summary>Helpers that answered but could not reach the target. They are witnesses, and prove that the network of this node works.</summary>
    public SortedSet<NodeId> Nacks { get; } = [];

    /// <summary>True if every helper has reported a failure. Waiting longer would not change the result.</summary>
    public bool IsDecided => Helpers.Count > 0 && Nacks.Count == Helpers.Count;

    /// <summary>
    /// The time of the first ping if there was no second one, otherwise null. After several pings, an answer does not tell the round trip (Karn's algorithm).
    /// </summary>
    public TimeSpan? OnlyPing => PingsSent == 1 && FirstPing == Started ? Started : null;

    public TimeSpan NextPing => PingsSent switch
    {
        0 => Started,
        _ when IsShortened => TimeSpan.MaxValue,
        1 => Started + _spacing,
        2 => Started + (3 * _spacing),
        _ => TimeSpan.MaxValue,
    };

    public TimeSpan HelpersDue => HelpersAsked || IsShortened || IsTentative ? TimeSpan.MaxValue : DirectEnd;

    public TimeSpan NextEvent => Turn.Sooner(Turn.Sooner(NextPing, HelpersDue), Verdict);

    /// <summary>Returns whether an answer at this time is clearly later than the direct pings allow.</summary>
    public bool IsLate(TimeSpan now) => now - FirstPing >= (DirectEnd - Started) + Strain.Late;
}

/// <summary>A probe that this node makes on behalf of another.</summary>
internal sealed class RelayedProbe(NodeId requester, ulong requesterSequence, NodeId target, IPEndPoint endpoint, ulong sequence, TimeSpan started, TimeSpan window)
{
    private const double SecondPingAt = 0.2;

    /// <summary>The failure is reported after this fraction of the window. Later it would miss the requester's verdict.</summary>
    private const double NackAt = 0.7;

    public NodeId Requester { get; } = requester;

    public ulong RequesterSequence { get; } = requesterSequence;

    public NodeId Target { get; } = target;

    public IPEndPoint Endpoint { get; } = endpoint;

    public ulong Sequence { get; } = sequence;

    public bool SecondSent { get; set; }

    public TimeSpan NextEvent => started + (window * (SecondSent ? NackAt : SecondPingAt));
}
