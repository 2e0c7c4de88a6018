using System.Collections.Immutable;
using System.Net.NetworkInformation;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane;

/// <summary>The port of a guest. Its socket stays open for as long as an equal port is wanted.</summary>
internal interface IListenedPort
{
    string Device { get; }

    /// <summary>Returns the filter for a new socket.</summary>
    FrameFilter Filter();
}

/// <summary>Keeps a socket open at each of some ports, also if its device is created again. Not thread-safe.</summary>
/// <param name="batch">How long frames are collected. This limits the work that a flood causes.</param>
internal sealed class PortListeners<TPort>(HomeNamespace home, TimeSpan batch, TimeProvider time) : IDisposable
    where TPort : IListenedPort
{
    private readonly Dictionary<TPort, Listener> _open = [];

    /// <summary>True if the device of a port does not exist or is down.</summary>
    public bool IsIncomplete { get; private set; }

    /// <summary>Each task ends when its guest has sent something to report.</summary>
    public IEnumerable<Task> Pending => _open.Values.Select(l => l.Frames);

    public IEnumerable<(TPort Port, PortListener Socket, PhysicalAddress BridgeMac)> Sockets =>
        _open.Select(l => (l.Key, l.Value.Socket, l.Value.BridgeMac));

    /// <summary>Opens and closes sockets, and returns the frames since the last call for each open one.</summary>
    /// <exception cref="NetlinkException">The daemon may not open packet sockets.</exception>
    public async Task<Dictionary<TPort, ImmutableArray<byte[]>>> ReadAsync(ICollection<TPort> wanted)
    {
        foreach (TPort port in _open.Keys.Except(wanted).ToArray())
        {
            Close(port);
        }

        Dictionary<TPort, ImmutableArray<byte[]>> received = [];
        foreach ((TPort port, Listener listener) in _open.Where(l => l.Value.Frames.IsCompleted).ToArray())
        {
            if (await listener.Frames is { } frames)
            {
                received[port] = frames;
                _open[port] = listener with { Frames = listener.Socket.ReceiveAsync(batch, time) };
            }
            else
            {
                Close(port);
            }
        }

        if (_open.Count < wanted.Count)
        {
            using RouteSocket route = home.OpenRoute();
            foreach (TPort port in wanted.Where(p => !_open.ContainsKey(p)))
            {
                Open(port, route);
            }
        }

        IsIncomplete = _open.Count < wanted.Count;
        return _open.Keys.ToDictionary(p => p, p => received.GetValueOrDefault(p, []));
    }

    public void Dispose()
    {
        foreach (TPort port in _open.Keys.ToArray())
        {
            Close(port);
        }
    }

    private void Open(TPort port, RouteSocket route)
    {
        if (route.FindLink(port.Device) is not { IsUp: true, Master: { } bridge } link || route.FindLink(bridge) is not { Mac: { } mac })
        {
            return;
        }

        try
        {
            PortListener socket = home.Run(() => PortListener.Open(link.Index, port.Filter()));
            _open[port] = new Listener(socket, mac, socket.ReceiveAsync(batch, time));
        }
        catch (NetlinkException e) when (e.Errno == Errno.ENODEV)
        {
            // The device was deleted in the meantime.
        }
    }

    private void Close(TPort port)
    {
        _open[port].Socket.Dispose();
        _open.Remove(port);
    }

    private sealed record Listener(PortListener Socket, PhysicalAddress BridgeMac, Task<ImmutableArray<byte[]>?> Frames);
}
