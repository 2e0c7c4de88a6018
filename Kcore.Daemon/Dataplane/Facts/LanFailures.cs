using System.Collections.Immutable;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>The networks for which this host has refused or undone the move of its address, with the causes.</summary>
internal sealed record LanFailures(ImmutableArray<(string Network, string Cause)> All)
{
    public static LanFailures None { get; } = new([]);

    /// <summary>Marks these networks as failed. The data plane only knows that their bridges are missing, and waits for them.</summary>
    public ReconcileStatus AppliedTo(ReconcileStatus kernel) => All.Aggregate(kernel, (status, failure) =>
        status.Networks.GetValueOrDefault(failure.Network) is { } health
            ? status with { Networks = status.Networks.SetItem(failure.Network, Failed(health, failure.Cause)) }
            : status);

    /// <summary>After ifdown, the bridge still exists and only lacks its uplink.</summary>
    private static NetworkHealth Failed(NetworkHealth health, string cause) =>
        health.IsPending ? health with { Failure = cause, IsPending = false } : health.IsReady ? health with { Outage = cause } : health;
}
