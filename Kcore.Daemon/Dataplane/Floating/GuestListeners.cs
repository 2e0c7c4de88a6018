using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Floating;

/// <summary>
/// One socket at the port of each guest that may use other addresses. The port identifies the guest, also if it sends with a virtual MAC. Not thread-safe.
/// </summary>
internal sealed class GuestListeners(HomeNamespace home, TimeProvider time) : IDisposable
{
    /// <summary>A guest announces all its addresses within this time. It also limits the work that a flood of ARP frames causes.</summary>
    private static readonly TimeSpan _batch = TimeSpan.FromMilliseconds(50);

    private readonly Dictionary<Port, Listener> _open = [];

    /// <summary>True if the device of a guest does not exist or is down.</summary>
    public bool IsIncomplete { get; private set; }

    /// <summary>Each task ends when its guest has sent something to report.</summary>
    public IEnumerable<Task> Pending => _open.Values.Select(l => l.Frames);

    /// <summary>Opens and closes sockets as the intent requires, and returns what each guest has sent since the last call.</summary>
    /// <exception cref="NetlinkException">The daemon may not open packet sockets.</exception>
    public async Task<ImmutableArray<ArpReport>> ReadAsync(DataplaneIntent? intent)
    {
        Dictionary<Port, string> wanted = [];
        foreach ((NetworkUid network, LocalNicIntent nic) in intent is null ? [] : Guests(intent))
        {
            wanted[new Port(network, AttachmentId.Parse(nic.AttachmentId), nic.Device, nic.Address!, nic.Gateway)] = nic.Name;
        }

        foreach (Port port in _open.Keys.Where(p => !wanted.ContainsKey(p)).ToArray())
        {
            Close(port);
        }

        Dictionary<Port, ImmutableArray<IPAddress>> senders = [];
        foreach ((Port port, Listener listener) in _open.Where(l => l.Value.Frames.IsCompleted).ToArray())
        {
            if (await listener.Frames is { } addresses)
            {
                senders[port] = addresses;
                _open[port] = listener with { Frames = listener.Socket.ReceiveAsync(_batch, time) };
            }
            else
            {
                Close(port);
            }
        }

        if (_open.Count < wanted.Count)
        {
            using RouteSocket route = home.OpenRoute();
            foreach (Port port in wanted.Keys.Where(p => !_open.ContainsKey(p)))
            {
                Open(port, route);
            }
        }

        IsIncomplete = _open.Count < wanted.Count;
        return [.. _open.Keys.Select(p => new ArpReport(p.Network, p.Nic, wanted[p], senders.GetValueOrDefault(p, [])))];
    }

    /// <summary>Asks guests for addresses, as their gateway would. No other guest receives the requests.</summary>
    public void Probe(IEnumerable<(AttachmentId Nic, IPAddress Address)> probes)
    {
        ILookup<AttachmentId, IPAddress> addresses = probes.ToLookup(p => p.Nic, p => p.Address);
        foreach ((Port port, Listener listener) in _open)
        {
            foreach (IPAddress address in addresses[port.Nic])
            {
                listener.Socket.Send(ArpFrame.Request(listener.GatewayMac, port.Gateway, address));
            }
        }
    }

    public void Dispose()
    {
        foreach (Port port in _open.Keys.ToArray())
        {
            Close(port);
        }
    }

    private static IEnumerable<(NetworkUid Network, LocalNicIntent Nic)> Guests(DataplaneIntent intent) =>
        from network in intent.Overlays.Select(o => (o.Uid, o.LocalNics)).Concat(intent.Locals.Select(l => (l.Uid, l.LocalNics)))
        from nic in network.LocalNics.Where(n => n is { AllowSpoofing: true, Arriving: false, Address: not null })
        select (network.Uid, nic);

    private void Open(Port port, RouteSocket route)
    {
        if (route.FindLink(port.Device) is not { IsUp: true, Master: { } bridge } link || route.FindLink(bridge) is not { Mac: { } gateway })
        {
            return;
        }

        try
        {
            ArpListener socket = home.Run(() => ArpListener.Open(link.Index, port.Address));
            _open[port] = new Listener(socket, gateway, socket.ReceiveAsync(_batch, time));
        }
        catch (NetlinkException e) when (e.Errno == Errno.ENODEV)
        {
            // The device was deleted in the meantime.
        }
    }

    private void Close(Port port)
    {
        _open[port].Socket.Dispose();
        _open.Remove(port);
    }

    private sealed record Port(NetworkUid Network, AttachmentId Nic, string Device, IPAddress Address, IPAddress Gateway);

    private sealed record Listener(ArpListener Socket, PhysicalAddress GatewayMac, Task<ImmutableArray<IPAddress>?> Frames);
}
