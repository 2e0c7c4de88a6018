using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>A device that is switched on.</summary>
internal sealed record LinkDevice(string Name, int Index, bool HasCarrier);

/// <summary>What the routes and the probes need to know of the kernel.</summary>
/// <param name="Address">The advertised address.</param>
/// <param name="LacksAddress">The advertised device has no address. networkd and NetworkManager remove it with the carrier.</param>
internal sealed record LinkHost(IPAddress Address, ValueList<LinkDevice> Devices, bool LacksAddress)
{
    public static LinkHost None { get; } = new(IPAddress.Any, [], false);

    /// <summary>The devices that get no probes, because these might pass a firewall that drops the other traffic.</summary>
    public ValueList<string> Blocked { get; init; } = [];

    public static LinkHost Read(RouteSocket socket, NodeIntent self)
    {
        LinkInfo[] devices = [.. self.PeerDevices.OfType<string>().Select(socket.FindLink).OfType<LinkInfo>()];
        int? advertised = Array.Find(devices, device => device.Name == self.UnderlayInterface)?.Index;
        return new LinkHost(
            self.Vtep,
            [.. devices.Where(d => d.IsUp).Select(d => new LinkDevice(d.Name, d.Index, HostInterfaceReader.Works(d)))],
            !socket.DumpAddresses().Any(a => a.Address.Equals(self.Vtep) || (a.LinkIndex == advertised && IsOrdinary(a))));

        static bool IsOrdinary(AddressInfo a) => a is { Address.AddressFamily: AddressFamily.InterNetwork, Scope: 0, PrefixLength: < 32 };
    }

    public bool Blocks(LinkPath path) => Blocked.Contains(path.Own.Device, StringComparer.Ordinal);

    public LinkDevice? DeviceOf(LinkPath path) => Devices.FirstOrDefault(device => device.Name == path.Own.Device);
}
