using Kcore.Contracts;

namespace Kcore.Daemon.Cluster.Clocks;

internal enum ClockFault
{
    None,

    /// <summary>Most of the compared nodes agree on another time.</summary>
    Outvoted,

    /// <summary>The clock shows a time before something that has happened.</summary>
    SetBack,

    /// <summary>Another node has a different time, but nothing shows that this clock is the wrong one.</summary>
    Disputed,
}

/// <summary>Decides whether the clock of the host is wrong, and which time counts in its place. Pure.</summary>
/// <param name="Time">The best estimate of the true time.</param>
internal sealed record ClockState(DateTimeOffset Time)
{
    /// <summary>This software did not exist earlier.</summary>
    public static readonly DateTimeOffset Earliest = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>A clock that was set back is accepted after this time, because it may have been ahead before.</summary>
    public static readonly TimeSpan DoubtMax = TimeSpan.FromDays(7);

    /// <summary>A reboot is shorter, so it does not replace <see cref="Skipped"/>.</summary>
    private static readonly TimeSpan Leap = TimeSpan.FromHours(12);

    public ClockFault Fault { get; init; }

    /// <summary>For how long the daemon has run with the fault <see cref="ClockFault.SetBack"/>.</summary>
    public TimeSpan Doubted { get; init; }

    /// <summary>The part of the latest leap that has not passed since. A return to it is a correction.</summary>
    public (DateTimeOffset From, DateTimeOffset To) Skipped { get; init; }

    /// <summary>
    /// The sum of the leaps that neither a time server nor a majority has confirmed. A host cannot tell a leap from a time without power.
    /// </summary>
    public TimeSpan Unconfirmed { get; init; }

    /// <param name="elapsed">Monotonic time since this state.</param>
    /// <param name="host">The clock of this host.</param>
    /// <param name="peers">The clocks of other hosts at the same moment.</param>
    /// <param name="isSynchronised">Whether a time server has set the clock of this host.</param>
    public ClockState Next(TimeSpan elapsed, DateTimeOffset host, IEnumerable<DateTimeOffset> peers, bool isSynchronised)
    {
        DateTimeOffset expected = Time + elapsed, passed = Skipped.From + elapsed;
        DateTimeOffset[] others = [.. peers.Where(peer => peer >= Earliest)], votes = host >= Earliest ? [host, .. others] : others;
        if (others.Length > 0 && HasMajority(host))
        {
            return Accept(host, ClockFault.None) with { Unconfirmed = TimeSpan.Zero };
        }

        if (!isSynchronised && Array.FindAll(others, HasMajority) is [var agreed, ..])
        {
            return Accept(agreed, ClockFault.Outvoted) with { Unconfirmed = TimeSpan.Zero };
        }

        bool isCorrection = !ClockSkew.IsFuture(passed, host) && host < Skipped.To;
        bool isSetBack = host < Earliest || (ClockSkew.IsFuture(Time - Doubted, host) && !isCorrection && Doubted < DoubtMax);
        return isSetBack && !isSynchronised
            ? this with { Time = expected > host ? expected : host, Fault = ClockFault.SetBack, Doubted = Doubted + elapsed }
            : Accept(host, others.Length > 0 ? ClockFault.Disputed : ClockFault.None);

        bool HasMajority(DateTimeOffset time) => 2 * votes.Count(vote => ClockSkew.Agree(vote, time)) > votes.Length;

        TimeSpan UnconfirmedAfter(TimeSpan jump) =>
            jump.Duration() > Leap ? TimeSpan.FromTicks(Math.Max(0, (Unconfirmed + jump).Ticks)) : Unconfirmed;

        ClockState Accept(DateTimeOffset time, ClockFault fault) => new(time)
        {
            Fault = fault,
            Unconfirmed = isSynchronised ? TimeSpan.Zero : UnconfirmedAfter(time - expected),
            Skipped = time - expected > Leap ? (expected, time)
                : passed < Skipped.To && Skipped.To <= time ? (passed, Skipped.To) : default,
        };
    }
}
