using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Catalog;

/// <summary>Finds overlays that run out of addresses. By default, even an empty one does, because it assigns each address once.</summary>
internal static class PoolFindings
{
    private const int LowPercent = 20;

    public static IEnumerable<Finding> Of(CatalogView view) =>
        from network in view.Networks.Values
        let pool = view.Pools.GetValueOrDefault(network.Uid)
        where pool is not null && !network.Spec.IsRouted && 100 * (pool.Free + pool.Resting) < LowPercent * (pool.Size - pool.Parked)
        select FindingKinds.AddressesLow.For(
            network.Name,
            $"network '{network.Name}' has {pool.Free + pool.Resting} of {pool.Size} addresses left: "
                + $"{pool.Used} are in use, and {ReleasedOf(pool)} belonged to deleted guests",
            RemedyFor(network.Name, pool));

    /// <summary>Suggests to reclaim addresses only if that frees some.</summary>
    public static Remedy RemedyFor(string network, PoolFact? pool) =>
        pool is not null && ReleasedOf(pool) > 0 ? Remedy.Reclaim(network) : Remedy.ListAddresses(network);

    private static long ReleasedOf(PoolFact pool) =>
        new PoolUsage(pool.Size, pool.Used, pool.Free, null, pool.Resting, pool.Parked).Released;
}
