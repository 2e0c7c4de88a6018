using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// The recent claims of a VM during which its owner stayed silent. An owner with a loose cable returns in time to remove each claim, so
/// its VM would never fail over. A claim needs a quorum, so a switch that fails for all hosts causes none. Pure.
/// </summary>
/// <param name="Epoch">The <see cref="Member.Epoch"/> of the owner. Restarts of its daemon prove no fault of its network.</param>
internal sealed record OwnerAbsences(NodeId Owner, uint Epoch)
{
    private const int Limit = 2;

    /// <summary>The ports of a switch return seconds apart, which can cause a shorter claim.</summary>
    private static readonly TimeSpan Shortest = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan Window = TimeSpan.FromMinutes(5);

    private ImmutableArray<(ulong Claim, TimeSpan At)> Seen { get; init; } = [];

    public OwnerAbsences After(ReplicaInputs s)
    {
        SeenClaim? claim = s.IsOwnerAlive ? null : s.Claim;
        if (claim is null || s.Now - claim.Since < Shortest || Seen.Any(absence => absence.Claim == claim.Index))
        {
            return this;
        }

        return this with { Seen = [.. Seen.TakeLast(Limit), (claim.Index, s.Now)] };
    }

    /// <summary>Whether the owner has removed so many of these claims that it should leave the next one alone.</summary>
    public bool AreFrequent(ProtectionFact row, TimeSpan now) =>
        Seen.Count(absence => absence.Claim != row.ChangedIndex && now - absence.At <= Window) >= Limit;
}
