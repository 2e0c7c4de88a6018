using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dhcp;

/// <summary>
/// Completes the UDP checksums of DHCP answers. The kernel leaves them to the device, so with vhost a guest receives them unfinished. The DHCP clients of FreeBSD
/// and of old Linux systems drop such answers. A filter on the bridge changes only these packets. Without checksum offload on the bridge, all routed traffic
/// would be slower. The filter disappears with its bridge.
/// </summary>
internal sealed partial class DhcpChecksums(HomeNamespace home, ILogger logger)
{
    // The interface index of each bridge for which the filter was set.
    private readonly Dictionary<string, int> _done = new(StringComparer.Ordinal);
    private bool _isUnsupported;

    /// <summary>Sets the filter once for each bridge. If the kernel refuses it, the bridge stays as it was, because most guests do not need the filter.</summary>
    public void Keep(string bridge, int index)
    {
        if (_isUnsupported || _done.GetValueOrDefault(bridge) == index)
        {
            return;
        }

        using RouteSocket socket = home.OpenRoute();
        RouteBatch batch = new();
        int hooks = batch.AddFilterHooks(index);

        // An earlier daemon may have set the filter, and the kernel would add a second one.
        batch.DeleteDhcpChecksum(index);
        int filter = batch.AddDhcpChecksum(index);
        BatchResult result = socket.Execute(batch);
        _done[bridge] = index;
        if (result.ErrorOf(filter) is not { } error)
        {
            return;
        }

        _isUnsupported = error.Errno is Errno.ENOENT or Errno.EOPNOTSUPP;
        Log.Refused(logger, bridge, error);
        if (result.ErrorOf(hooks) is null)
        {
            RouteBatch undo = new();
            undo.DeleteFilterHooks(index);
            socket.Execute(undo);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(6003, LogLevel.Information, "The kernel does not complete the checksums of DHCP answers on {Bridge}, so VMs with FreeBSD may get no address: {Cause}")]
        public static partial void Refused(ILogger logger, string bridge, NetlinkError cause);
    }
}
