namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>The intervals and limits of <see cref="PathWatch"/> and <see cref="LossWatch"/>.</summary>
internal sealed record PathRules
{
    /// <summary>The interval between two questions to a peer whose path works. With this value, a fault is found within 30 s.</summary>
    public TimeSpan Routine { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The limit for questions per second to all peers together while their paths work. From 10 peers on, each peer is asked less often.</summary>
    /// <remarks>A fault of one host is still found within seconds, because all its peers ask it.</remarks>
    public int RoutinePerSecond { get; init; } = 1;

    /// <summary>
    /// The limit for all questions per second in a large cluster, after a burst of <see cref="Burst"/>. Unanswered questions are repeated, so a node with
    /// many slow peers would otherwise keep them slow.
    /// </summary>
    public int LargePerSecond { get; init; } = 2;

    public int Burst { get; init; } = 8;

    /// <summary>How long a peer receives only small questions after full-size ones were not answered.</summary>
    public TimeSpan FullPause { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The interval between two questions to a peer that does not answer.</summary>
    public TimeSpan Broken { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a translated address is reported after the last probe that showed it.</summary>
    public TimeSpan Translation { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>The time after which a question counts as unanswered.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The interval between two searches for the largest packet that passes.</summary>
    public TimeSpan Search { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The first questions to new peers are spread randomly over this time, or over this time for every five peers if that is longer.</summary>
    /// <remarks>In a large cluster it counts for every peer, because the first overlay gives all nodes all their peers at once.</remarks>
    public TimeSpan Spread { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// After this many unanswered small questions in a row, the path counts as broken. This takes four seconds, which is longer than a restart of the daemon.
    /// </summary>
    public int BrokenCount { get; init; } = 8;

    /// <summary>
    /// After this many unanswered full-size questions, full-size packets count as too large. Small questions before and after each of them must be answered.
    /// </summary>
    public int TooSmallCount { get; init; } = 3;

    /// <summary>Like <see cref="TooSmallCount"/>, but for a size that the search tries.</summary>
    public int SearchCount { get; init; } = 2;

    /// <summary>The number of small questions in one measurement of packet loss.</summary>
    public int LossCount { get; init; } = 20;

    /// <summary>The interval between two questions of a measurement.</summary>
    public TimeSpan LossPace { get; init; } = TimeSpan.FromMilliseconds(150);

    /// <summary>How long after the last question of a measurement answers still count.</summary>
    public TimeSpan LossTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The number of separate gaps in the answers from which on they count as packet loss.</summary>
    public int LossGaps { get; init; } = 3;

    /// <summary>The pause between two measurements of one path. It keeps the rate of questions below <see cref="AnswersPerSecond"/> of the peer.</summary>
    public TimeSpan LossPause { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The largest number of paths measured at the same time. In a large cluster it is one.</summary>
    public int LossAtOnce { get; init; } = 32;

    /// <summary>If an iteration is late by this much, this node was stalled, and questions that were unanswered meanwhile are not counted.</summary>
    public TimeSpan StallMin { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The largest number of questions in one iteration. With one iteration every 20 ms this is enough for 500 peers that stop answering at the same time.
    /// </summary>
    public int AtOnce { get; init; } = 32;

    /// <summary>
    /// The largest number of answers to one peer in a burst, which is enough for a search. <see cref="AnswersPerSecond"/> limits the average.
    /// </summary>
    public int AnswerBurst { get; init; } = 40;

    public int AnswersPerSecond { get; init; } = 5;
}
