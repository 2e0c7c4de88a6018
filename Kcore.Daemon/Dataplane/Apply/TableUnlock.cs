using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>
/// <c>kcored unlock-tables</c>, which the package runs after it has stopped the daemon for a downgrade or a removal. Older versions of Kcore cannot replace a
/// table with flags, and nft 1.0.6 cannot list it as JSON. Their rules would not mark the frames for a <see cref="Entries.PortGate"/>.
/// </summary>
internal static class TableUnlock
{
    public const string Verb = "unlock-tables";

    /// <summary>Removes the gates, and replaces locked tables by equal ones without flags. Returns the exit code.</summary>
    public static async Task<int> RunAsync(HomeNamespace home, TextWriter errors)
    {
        try
        {
            RemoveGates(home);
            using LockedTables nft = new(home, new NftProcess(home, TimeProvider.System), isWanted: false);
            if (await nft.ReadAsync(CancellationToken.None) is { } tables && tables.Skeleton.Contains(LockedTables.OtherFlags))
            {
                await nft.ReplaceAsync(NftSkeleton.With(tables.Elements), tables, CancellationToken.None);
            }

            return 0;
        }
        catch (Exception e) when (e is DataplaneException or NetlinkException)
        {
            await errors.WriteLineAsync($"kcored: the tables cannot be unlocked; stop kcored first if it runs: {e.Message}");
            return 1;
        }
    }

    private static void RemoveGates(HomeNamespace home)
    {
        using RouteSocket socket = home.OpenRoute();
        RouteBatch batch = new();
        foreach (int link in socket.DumpFilterHooks().Select(hooks => hooks.LinkIndex).Where(socket.HasGate))
        {
            batch.DeleteGate(link);
        }

        socket.Execute(batch).ThrowIfFailed();
    }
}
