using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>In the order of preference.</summary>
internal enum PathKind
{
    Private,
    Public,
    Relayed,
}

/// <summary>What the probes have shown about one endpoint of a peer. All times are monotonic.</summary>
internal sealed class Trial(IPEndPoint endpoint)
{
    /// <summary>The shortest pause between two questions to one endpoint.</summary>
    public static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(250);

    /// <summary>Four questions in a row are lost in this time.</summary>
    private static readonly TimeSpan FailureTimeout = 4 * Pace;

    /// <summary>Timers wake a little early or late, and a question must not wait for the next round because of that.</summary>
    private static readonly TimeSpan Slack = TimeSpan.FromMilliseconds(50);

    /// <summary>The round trip that is assumed for a path without any answer.</summary>
    private static readonly TimeSpan UnknownRoundTrip = TimeSpan.FromMilliseconds(250);

    /// <summary>Each further block lasts four times as long, because the attempt after it can cost packets.</summary>
    private static readonly TimeSpan FirstBlock = TimeSpan.FromMinutes(2), BlockMax = TimeSpan.FromDays(1);

    private TimeSpan _blockedUntil;
    private TimeSpan? _blockTime;
    private TimeSpan? _askedAt;
    private TimeSpan? _unansweredSince;

    public IPEndPoint Endpoint => endpoint;

    public PathKind Kind { get; } = KindOf(endpoint);

    /// <summary>The address of the relay in the mesh. Null for a direct path.</summary>
    public IPAddress? Relay { get; } = MeshAddresses.RelayOf(endpoint.Address);

    public TimeSpan? AnsweredAt { get; private set; }

    /// <summary>The last time at which a question or an answer came from here.</summary>
    public TimeSpan? HeardAt { get; set; }

    public TimeSpan? RoundTrip { get; private set; }

    /// <summary>The number of answers since the last lost question.</summary>
    public int Streak { get; set; }

    /// <summary>The endpoint from which the peer receives the questions.</summary>
    public IPEndPoint? Seen { get; set; }

    /// <summary>True if the tunnel has failed here, and has not worked here since.</summary>
    public bool WasBlocked => _blockTime is not null;

    public static PathKind KindOf(IPEndPoint endpoint)
    {
        if (MeshAddresses.IsRelayed(endpoint.Address))
        {
            return PathKind.Relayed;
        }

        return AddressScope.IsPublic(endpoint.Address) ? PathKind.Public : PathKind.Private;
    }

    public static bool IsPublicIpv4(IPEndPoint endpoint) =>
        endpoint.AddressFamily == AddressFamily.InterNetwork && AddressScope.IsPublic(endpoint.Address);

    public bool IsLate(TimeSpan now) => IsSilentFor(Pace, now);

    public bool HasFailed(TimeSpan now) => IsSilentFor(FailureTimeout, now);

    public bool Works(TimeSpan now) => Streak > 0 && !IsLate(now);

    /// <summary>Returns true while the path is avoided, because it passes probes but not the tunnel.</summary>
    public bool IsBlocked(TimeSpan now) => now < _blockedUntil;

    public void Block(TimeSpan now)
    {
        TimeSpan next = 4 * _blockTime ?? FirstBlock;
        _blockTime = next < BlockMax ? next : BlockMax;
        _blockedUntil = now + _blockTime.Value;
    }

    /// <summary>Allows the next attempt now. If it fails, the next block is still longer.</summary>
    public void EndBlock() => _blockedUntil = TimeSpan.Zero;

    public void Unblock() => (_blockedUntil, _blockTime) = (TimeSpan.Zero, null);

    /// <summary>Returns whether an answer after this time is much later than the earlier ones.</summary>
    public bool IsLateAfter(TimeSpan delay) => delay > Pace + (2 * (RoundTrip ?? UnknownRoundTrip));

    public bool WasAskedWithin(TimeSpan interval, TimeSpan now) => now - _askedAt < interval - Slack;

    public void NoteQuestion(TimeSpan now)
    {
        if (IsLate(now))
        {
            Streak = 0;
        }

        _askedAt = now;
        _unansweredSince ??= now;
    }

    public void NoteAnswer(TimeSpan askedAt, TimeSpan now)
    {
        // The value falls at once and rises slowly, because a busy daemon answers late although the path is fast.
        TimeSpan sample = now - askedAt;
        RoundTrip = RoundTrip < sample ? RoundTrip + ((sample - RoundTrip) / 8) : sample;
        AnsweredAt = HeardAt = now;
        _unansweredSince = null;
        Streak++;
    }

    private bool IsSilentFor(TimeSpan timeout, TimeSpan now) =>
        now - _unansweredSince >= timeout - Slack + (2 * RoundTrip ?? TimeSpan.Zero);
}
