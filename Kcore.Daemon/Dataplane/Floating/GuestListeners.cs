using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Dataplane.Floating;

/// <summary>
/// One socket at the port of each guest that may use other addresses. The port identifies the guest, also if it sends with a virtual MAC. Not thread-safe.
/// </summary>
internal sealed class GuestListeners(HomeNamespace home, TimeProvider time) : IDisposable
{
    /// <summary>A guest announces all its addresses within this time. It also limits the work that a flood of ARP frames causes.</summary>
    private static readonly TimeSpan _batch = TimeSpan.FromMilliseconds(50);

    private readonly PortListeners<Port> _ports = new(home, _batch, time);

    /// <inheritdoc cref="PortListeners{TPort}.IsIncomplete"/>
    public bool IsIncomplete => _ports.IsIncomplete;

    /// <inheritdoc cref="PortListeners{TPort}.Pending"/>
    public IEnumerable<Task> Pending => _ports.Pending;

    /// <summary>Opens and closes sockets as the intent requires, and returns what each guest has sent since the last call.</summary>
    /// <exception cref="NetlinkException">The daemon may not open packet sockets.</exception>
    public async Task<ImmutableArray<ArpReport>> ReadAsync(DataplaneIntent? intent)
    {
        Dictionary<Port, string> wanted = [];
        foreach ((NetworkUid network, LocalNicIntent nic) in intent is null ? [] : Guests(intent))
        {
            wanted[new Port(network, AttachmentId.Parse(nic.AttachmentId), nic.Device, nic.Address!, nic.Gateway)] = nic.Name;
        }

        return
        [
            .. from port in await _ports.ReadAsync(wanted.Keys)
               let senders = port.Value.Select(frame => ArpFrame.SenderOf(frame)?.Address).OfType<IPAddress>().Distinct()
               select new ArpReport(port.Key.Network, port.Key.Nic, wanted[port.Key], [.. senders]),
        ];
    }

    /// <summary>Asks guests for addresses, as their gateway would. No other guest receives the requests.</summary>
    public void Probe(IEnumerable<(AttachmentId Nic, IPAddress Address)> probes)
    {
        ILookup<AttachmentId, IPAddress> addresses = probes.ToLookup(p => p.Nic, p => p.Address);
        foreach ((Port port, PortListener socket, PhysicalAddress gateway) in _ports.Sockets)
        {
            foreach (IPAddress address in addresses[port.Nic])
            {
                socket.Send(ArpFrame.Request(gateway, port.Gateway, address));
            }
        }
    }

    public void Dispose() => _ports.Dispose();

    private static IEnumerable<(NetworkUid Network, LocalNicIntent Nic)> Guests(DataplaneIntent intent) =>
        from network in intent.Overlays.Select(o => (o.Uid, o.LocalNics)).Concat(intent.Locals.Select(l => (l.Uid, l.LocalNics)))
        from nic in network.LocalNics.Where(n => n is { AllowSpoofing: true, Arriving: false, Address: not null })
        select (network.Uid, nic);

    private sealed record Port(NetworkUid Network, AttachmentId Nic, string Device, IPAddress Address, IPAddress Gateway) : IListenedPort
    {
        public FrameFilter Filter() => FrameFilter.Arp(Address);
    }
}
