namespace Kcore.Daemon.Consensus.Voters;

/// <summary>Limits and times of the voter policy.</summary>
internal sealed record VoterRules
{
    /// <summary>A member counts as caught up if it lacks at most this many entries.</summary>
    public ulong LagMax { get; init; } = 64;

    /// <summary>How long a learner must be caught up and healthy before it becomes a voter.</summary>
    public TimeSpan SteadyFor { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The same time if there is only one voter, or if a voter has left. In these cases, waiting is the larger risk. The loss of one host would stop
    /// all new addresses, or an operator waits to switch a host off.
    /// </summary>
    public TimeSpan UrgentSteadyFor { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a voter must be caught up and healthy before a leader in maintenance transfers the leadership to it.</summary>
    public TimeSpan SuccessorSteadyFor { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>A voter that was not healthy for this long is replaced by a learner, if one is available.</summary>
    public TimeSpan VoterSilenceMax { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>A learner that was not healthy for this long is replaced by another node.</summary>
    public TimeSpan SpareSilenceMax { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>A node that was healthy within this time counts towards the majority that a new set of voters needs.</summary>
    public TimeSpan HealthyWithin { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Minimum time between two changes of the voters. It does not apply if a voter has left the cluster or there is only one voter.
    /// </summary>
    public TimeSpan ChangePause { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>How long the sites must be unchanged before a working voter or learner is replaced because of its site.</summary>
    public TimeSpan SitesSteadyFor { get; init; } = TimeSpan.FromSeconds(45);

    /// <summary>How long the votes may be at the wrong sites before this is a finding. The leader usually moves them sooner.</summary>
    public TimeSpan SiteRiskFor { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>Maximum number of learners, which receive the log but do not vote.</summary>
    public int SparesMax { get; init; } = 2;

    /// <summary>
    /// Returns how many voters a cluster with this many nodes should have. The number is odd, because a fourth voter does not let the cluster survive
    /// more failures than three.
    /// </summary>
    public static int VotersFor(int nodes) => nodes switch
    {
        <= 2 => 1,
        <= 6 => 3,
        _ => 5,
    };
}
