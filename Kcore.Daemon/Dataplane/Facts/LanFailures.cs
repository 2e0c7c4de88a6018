using System.Collections.Immutable;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>The networks for which this host has refused or undone the move of its address, with the causes.</summary>
internal sealed record LanFailures(ImmutableArray<(string Network, string Cause)> All)
{
    public static LanFailures None { get; } = new([]);

    /// <summary>Marks these networks as failed. The data plane only knows that their bridges are missing, and waits for them.</summary>
    public ReconcileStatus AppliedTo(ReconcileStatus kernel) => All.Aggregate(kernel, (status, failure) =>
        status.Networks.GetValueOrDefault(failure.Network) is { IsPending: true } health
            ? status with
            {
                Networks = status.Networks.SetItem(failure.Network, health with { Failure = failure.Cause, IsPending = false }),
            }
            : status);
}
