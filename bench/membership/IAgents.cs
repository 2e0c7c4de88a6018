namespace Kcore.Bench.Membership;

/// <summary>One side of the comparison: agents on the nodes of a LAN. Their reports go into <see cref="Sightings"/>.</summary>
internal interface IAgents : IAsyncDisposable
{
    string Name { get; }

    Sightings Sightings { get; }

    int Count { get; }

    /// <summary>The name that other agents use for this agent.</summary>
    string SubjectOf(int agent);

    /// <summary>The name under which the reports of this agent are stored.</summary>
    string SpeakerOf(int agent);

    /// <summary>Starts the agent and returns at once. The first agent starts a cluster, and the others get its address.</summary>
    void Start(int agent);

    /// <summary>Returns when the agent is up and its reports are received.</summary>
    Task IsUpAsync(int agent);

    /// <summary>Fetches the reports of these agents, unless they arrive by themselves.</summary>
    Task CatchUpAsync(IEnumerable<int> agents);

    /// <summary>Kills the process (SIGKILL) and returns when it is gone.</summary>
    Task KillAsync(int agent);

    /// <summary>Asks the agent to leave. The agent may still be a member when this method returns.</summary>
    void Leave(int agent);

    int PidOf(int agent);

    /// <summary>Lets one agent publish a new fact to all others.</summary>
    /// <returns>When the update was requested, and when each agent received it.</returns>
    Task<UpdateTimes> UpdateAsync(int number);
}

/// <summary>The times of one update, in <see cref="System.Diagnostics.Stopwatch"/> ticks.</summary>
/// <param name="Missing">Number of agents that did not receive the update within the time limit.</param>
internal sealed record UpdateTimes(long Asked, long Origin, IReadOnlyList<long> Heard, int Missing)
{
    /// <summary>
    /// Time from the origin to the last agent, according to the logs of the agents. Null if the logs do not show it for
    /// all agents.
    /// </summary>
    public TimeSpan? Spread { get; init; }
}
