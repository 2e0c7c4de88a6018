using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dhcp;

/// <summary>
/// Completes the UDP checksums of DHCP answers. The kernel leaves them to the device, so with vhost a guest receives them unfinished. The DHCP clients of
/// FreeBSD and of old Linux systems drop such answers. A filter on the bridge changes only these packets. Without checksum offload on the bridge, all
/// routed traffic would be slower. The filter disappears with its bridge.
/// </summary>
internal sealed partial class DhcpChecksums(HomeNamespace home, ILogger logger)
{
    // The interface index of each bridge that needs no further change.
    private readonly Dictionary<string, int> _done = new(StringComparer.Ordinal);

    /// <summary>Sets the filter once for each bridge. A refusal of the kernel is only logged, because most guests do not need the filter.</summary>
    /// <param name="hasServer">
    /// Whether a DHCP server runs. A bridge with the server of an earlier daemon stays as it is, because a bridge loses packets when it gets its first filter.
    /// </param>
    public void Keep(string bridge, int index, Func<bool> hasServer)
    {
        bool isDone = _done.TryGetValue(bridge, out int known) ? known == index : hasServer();
        if (!isDone && Set(index) is { } error)
        {
            Log.Refused(logger, bridge, error);
        }

        _done[bridge] = index;
    }

    public void ForgetExcept(IEnumerable<string> bridges)
    {
        foreach (string gone in _done.Keys.Except(bridges, StringComparer.Ordinal).ToArray())
        {
            _done.Remove(gone);
        }
    }

    private NetlinkError? Set(int index)
    {
        using RouteSocket socket = home.OpenRoute();
        RouteBatch probe = new();
        probe.ProbeChecksumAction();
        if (socket.Execute(probe).ErrorOf(0) is { Errno: not Errno.EINVAL } missing)
        {
            return missing;
        }

        RouteBatch batch = new();
        batch.AddFilterHooks(index);

        // An earlier daemon may have set the filter, and the kernel would add a second one.
        batch.DeleteDhcpChecksum(index);
        int filter = batch.AddDhcpChecksum(index);
        return socket.Execute(batch).ErrorOf(filter);
    }

    private static partial class Log
    {
        [LoggerMessage(
            6003,
            LogLevel.Information,
            "The kernel does not complete the checksums of DHCP answers on {Bridge}, so VMs with FreeBSD may get no address: {Cause}")]
        public static partial void Refused(ILogger logger, string bridge, NetlinkError cause);
    }
}
