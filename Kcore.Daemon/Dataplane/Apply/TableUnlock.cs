using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>
/// <c>kcored unlock-tables</c>, which the package runs after it has stopped the daemon for a downgrade or a removal. Older versions of Kcore cannot replace a
/// table with flags, and nft 1.0.6 cannot list it as JSON.
/// </summary>
internal static class TableUnlock
{
    public const string Verb = "unlock-tables";

    /// <summary>Replaces locked tables by equal ones without flags, in one transaction. Returns the exit code.</summary>
    public static async Task<int> RunAsync(HomeNamespace home, TextWriter errors)
    {
        try
        {
            using LockedTables nft = new(home, new NftProcess(home, TimeProvider.System), isWanted: false);
            if (await nft.ReadAsync(CancellationToken.None) is { } tables && tables.Skeleton.Contains(LockedTables.OtherFlags))
            {
                await nft.ReplaceAsync(NftSkeleton.With(tables.Elements), tables, CancellationToken.None);
            }

            return 0;
        }
        catch (DataplaneException e)
        {
            await errors.WriteLineAsync($"kcored: the tables cannot be unlocked; stop kcored first if it runs: {e.Message}");
            return 1;
        }
    }
}
