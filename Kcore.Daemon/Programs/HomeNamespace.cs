using System.Diagnostics.CodeAnalysis;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Programs;

/// <summary>
/// The network namespace of the node. A daemon uses the namespace of its process. If one process runs several nodes, each node gets its own.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no handle to close, and lives as long as the process.")]
internal sealed class HomeNamespace(NetworkNamespace? ns)
{
    /// <summary>
    /// A lock for creating devices in this namespace. The dataplane chooses the indexes of new devices in advance and then addresses the devices by
    /// index. If other code created a device at the same time, it could get such an index and would be changed by mistake.
    /// </summary>
    public SemaphoreSlim Making { get; } = new(1, 1);

    public static HomeNamespace OfProcess { get; } = new(null);

    /// <summary>
    /// Runs a function that depends on the namespace of its thread, such as access to /proc/sys/net, an ioctl, or starting a process.
    /// </summary>
    public T Run<T>(Func<T> function) => ns is null ? function() : ns.Run(function);

    public bool HasDevice(string name)
    {
        using RouteSocket socket = OpenRoute();
        return socket.FindLink(name) is not null;
    }

    public RouteSocket OpenRoute() => ns is null ? RouteSocket.Open() : RouteSocket.Open(ns);

    public KernelMonitor OpenMonitor() => ns is null ? KernelMonitor.Open() : KernelMonitor.Open(ns);
}
