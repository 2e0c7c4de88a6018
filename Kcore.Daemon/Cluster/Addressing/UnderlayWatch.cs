using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>
/// Watches the address at which other nodes can reach this one. The address does not identify the node. If it changes, the node advertises the new
/// one and the other nodes use it.
/// </summary>
internal sealed partial class UnderlayWatch : HostReconciler
{
    private const int Ethernet = 1500;

    /// <summary>Maximum number of routes that are looked up each time. A host has few devices, so more peers would not change the result.</summary>
    private const int PeersMax = 64;

    private static readonly TimeSpan Pace = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan PaceWithoutAddress = TimeSpan.FromMilliseconds(500);

    /// <summary>Interval at which everything is read even if the kernel has reported no change.</summary>
    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(30);

    private readonly string? _advertise;
    private readonly string? _gateway;
    private readonly IReadOnlyCollection<string> _trusted;
    private readonly Func<IEnumerable<PeerAddress>> _peers;
    private readonly Lock _looking = new();
    private readonly GatewayWatch _gateways = new();
    private DefaultGateway? _router;
    private KernelNews? _news;
    private PeerAddress[] _asked = [];
    private LinkDemands? _demands;
    private TimeSpan _lookedAt;

    /// <summary>Reads the devices once, without waiting for an address. A host may get its address long after the daemon has started.</summary>
    /// <param name="advertise">The value of <c>--advertise</c>, or null.</param>
    /// <param name="last">The address that this node advertised in an earlier run. Null if there was none.</param>
    /// <param name="time">The clock.</param>
    /// <param name="logger">The log.</param>
    /// <param name="gateway">The device that the operator chose for guests, by any of its names. Null if none was chosen.</param>
    /// <param name="peers">Returns the known and possible addresses of the other nodes.</param>
    /// <param name="trusted">The devices that count as private whatever their addresses are, by any of their names.</param>
    public UnderlayWatch(
        string? advertise, Underlay? last, TimeProvider time, ILogger logger, string? gateway = null,
        Func<IEnumerable<PeerAddress>>? peers = null, IReadOnlyCollection<string>? trusted = null)
        : base("the advertised address", time, logger)
    {
        _advertise = advertise;
        _gateway = gateway;
        _trusted = trusted ?? [];
        _peers = peers ?? (() => []);
        Current = new Published<Underlay>(last ?? Underlay.None);
        Look([]);
    }

    public Published<Underlay> Current { get; }

    /// <summary>Returns null until the stored catalog is loaded. The links of the last run stay meanwhile.</summary>
    public Func<LinkDemands?> Demands { get; init; } = () => null;

    public override IEnumerable<Finding> Findings => [.. base.Findings, .. Of(Current.Current)];

    /// <summary>Chooses the address again after changes of the kernel's devices, addresses and routes, and of the other nodes.</summary>
    protected override Task CheckAsync(Watch read, CancellationToken token)
    {
        // In a large cluster, one more member hardly ever changes the result, so only the first ones are watched.
        _news ??= KernelNews.Open();
        PeerAddress[] others = [.. _peers().Take(LargeCluster.Above)];
        LinkDemands? demands = Demands();
        bool lacksAddress = Current.Current is { Obstacle: not null, IsInMesh: false };
        if (_news.Take() || lacksAddress || Now - _lookedAt >= LongestPause || !others.SequenceEqual(_asked)
            || demands != _demands)
        {
            (_asked, _demands, _lookedAt) = (others, demands, Now);
            Look(_peers());
        }
        else
        {
            Look(RenewGateway);
        }

        read.Within(Current.Current is { Obstacle: null } or { IsInMesh: true } ? Pace : PaceWithoutAddress);
        return Task.CompletedTask;
    }

    /// <summary>Reasons why other nodes may not reach this one, and why this host does not reach external networks.</summary>
    internal static IEnumerable<Finding> Of(Underlay underlay)
    {
        // The mesh needs no IPv4 address.
        if (underlay is { Obstacle: { } obstacle } and not { IsInMesh: true, Cards.Addresses.All.IsEmpty: false })
        {
            yield return FindingKinds.AddressMissing.For($"this node waits for an address to advertise: {obstacle}");
        }

        if (underlay.DeadDevice is { } dead)
        {
            yield return FindingKinds.NoCarrier.For(
                $"the device {dead}, which leads to the other nodes, is switched off or has no carrier")
                .WithAdvice("check the cable", ':')
                .WithHint($"ip link set {dead} up");
        }

        if (underlay.DeadGateway is { } gateway)
        {
            yield return FindingKinds.GatewaySilent.For(
                $"the default gateway {gateway.Address} does not answer ARP on {gateway.Device}, "
                    + "so this host and its guests do not reach the outside")
                .WithAdvice("check that router", ':')
                .WithHint($"ping -c 3 {gateway.Address}");
        }
    }

    /// <summary>Returns the MTU of a device in bytes. Null if there is no such device.</summary>
    public static int? MtuOf(string device)
    {
        try
        {
            return HostInterfaceReader.MtuOf(device);
        }
        catch (NetlinkException)
        {
            return null;
        }
    }

    /// <inheritdoc cref="HostInterfaceReader.Ipv6Beside"/>
    public static ImmutableArray<IPAddress> Ipv6Beside(IPAddress address)
    {
        try
        {
            using RouteSocket socket = RouteSocket.Open();
            return HostInterfaceReader.Ipv6Beside(address, socket.DumpAddresses());
        }
        catch (NetlinkException)
        {
            return [];
        }
    }

    /// <summary>Reads the devices from the kernel and chooses the address again. Thread-safe.</summary>
    /// <param name="peers">Known and possible addresses of other nodes.</param>
    public void Look(IEnumerable<PeerAddress> peers) => Look(socket => Read(socket, Current.Current, peers));

    /// <summary>Takes this node's part in the mesh. Thread-safe.</summary>
    public void UseMesh(MeshUse? mesh)
    {
        using Lock.Scope one = _looking.EnterScope();
        Take(Current.Current with { Mesh = mesh });
    }

    private void Look(Func<RouteSocket, Underlay> read)
    {
        using Lock.Scope one = _looking.EnterScope();
        try
        {
            using RouteSocket socket = RouteSocket.Open();
            Take(read(socket));
        }
        catch (NetlinkException e)
        {
            Take(Current.Current with { Obstacle = e.Message });
        }
    }

    private void Take(Underlay now)
    {
        Underlay last = Current.Current;
        if (now == last)
        {
            return;
        }

        if (now.IsInMesh && !now.NodeAddress.Equals(last.NodeAddress))
        {
            Log.Advertising(Logger, now.NodeAddress, now.NodeDevice, "the cluster uses the mesh");
        }
        else if (now.Obstacle is { } obstacle)
        {
            Log.NoAddress(Logger, obstacle);
        }
        else if (!now.IsInMesh && (now.Advertised != last.Advertised || last.Obstacle is not null || last.IsInMesh))
        {
            Log.Advertising(Logger, now.Advertised.Address, now.Advertised.Interface, now.Advertised.Reason);
        }

        if (now.DeadDevice is { } dead && last.DeadDevice is null)
        {
            Log.NoCarrier(Logger, dead);
        }

        if (now.DeadGateway is { } silent && last.DeadGateway is null)
        {
            Log.GatewaySilent(Logger, silent.Address, silent.Device);
        }

        if (now.MissingGateway is { } missing && last.MissingGateway is null)
        {
            Log.NoGateway(Logger, missing, now.Egress);
        }

        Current.Replace(now);
    }

    private Underlay Read(RouteSocket socket, Underlay last, IEnumerable<PeerAddress> peers)
    {
        IReadOnlyList<AddressInfo> addresses = socket.DumpAddresses();
        ImmutableArray<PeerRoute> routes = HostInterfaceReader.ReadRoutes(
            socket, last.IsInMesh ? [] : peers.OrderByDescending(p => p.Answers).Take(PeersMax));

        // The cards of a host that uses BGP can be without an address, and the address of the host is on the loopback device.
        LinkInfo[] links = HostInterfaceReader.Relevant(
            socket, addresses, [.. routes.Select(r => r.Device), _advertise ?? "", .. last.LinkedDevices, .. last.Exposure.PublicNics]);
        ImmutableArray<HostInterface> interfaces = HostInterfaceReader.Read(socket, links, addresses);

        // Keep the last device if the default route is missing. It disappears briefly when a DHCP lease is renewed, which must not affect guests.
        string? exit = HostInterfaceReader.ReadExit(socket, interfaces) ?? last.DefaultRouteDevice;
        string? gateway = _gateway is null ? null : HostInterfaceReader.NameOf(socket, _gateway);
        last = last with { DefaultRouteDevice = exit, Gateway = gateway, MissingGateway = gateway is null ? _gateway : null };
        Underlay next = LinkedAddress.Choose(interfaces, _advertise, routes, WithLinks(last, interfaces)) switch
        {
            AdvertisedAddress.Chosen chosen => last with { Advertised = chosen, Mtu = HostInterfaceReader.MtuOf(socket, chosen.Interface) ?? Ethernet, Obstacle = null },
            AdvertisedAddress.Refused refused => last with { Obstacle = refused.Reason },
            _ => last,
        };
        next = WithLinks(next, interfaces);
        var cards = HostCards.Of(links, interfaces, addresses, next);
        IPAddress? own = next.HasHostAddress ? next.Advertised.Address : cards.Addresses.All.FirstOrDefault();
        next = next with { Subnet = SubnetOf(own, addresses) ?? last.Subnet };

        // Keep the object while nothing changes, because the data plane compares the array of names by reference.
        next = cards == last.Cards ? next : next with { Cards = cards };
        string[] trusted = [.. _trusted.Select(name => HostInterfaceReader.NameOf(socket, name) ?? name)];
        next = next with { Exposure = Exposure.Of(next, links, interfaces, addresses, trusted) };
        next = next with { InnerDevices = Exposure.InnerDevices(next, interfaces, trusted) };
        _router = HostInterfaceReader.ReadGateway(socket);
        ImmutableArray<IPAddress> second = HostInterfaceReader.Ipv6Beside(next.Advertised.Address, addresses);
        return WithGateway(next.On(interfaces) with { Addresses6 = second.SequenceEqual(last.Addresses6) ? last.Addresses6 : second });
    }

    /// <summary>An IPv6 address stands for itself, because a public subnet says nothing about the site either.</summary>
    private static IPNetwork? SubnetOf(IPAddress? own, IReadOnlyList<AddressInfo> addresses)
    {
        if (own?.AddressFamily == AddressFamily.InterNetworkV6)
        {
            return new IPNetwork(own, 128);
        }

        AddressInfo? widest = addresses.Where(a => a.Address.Equals(own) && !IPAddress.IsLoopback(a.Address)).MinBy(a => a.PrefixLength);
        return widest is null ? null : Ipv4.Subnet(widest.Address, widest.PrefixLength);
    }

    private Underlay WithLinks(Underlay underlay, ImmutableArray<HostInterface> interfaces) =>
        _demands is { } demands ? underlay with { Links = LinkEnd.Of(demands, interfaces, underlay) } : underlay;

    /// <summary>Only the neighbour entry of the default gateway changes without a notification.</summary>
    private Underlay RenewGateway(RouteSocket socket)
    {
        _router = _router is null ? null : HostInterfaceReader.Renew(socket, _router);
        return WithGateway(Current.Current);
    }

    private Underlay WithGateway(Underlay underlay) =>
        underlay with { DeadGateway = _gateways.IsDead(_router, Now) ? (_router!.Address, _router.Device) : null };

    private static partial class Log
    {
        [LoggerMessage(1150, LogLevel.Information, "Advertising {Address} of {Device}: {Reason}")]
        public static partial void Advertising(ILogger logger, IPAddress address, string device, string reason);

        [LoggerMessage(1153, LogLevel.Warning, "{Device}, which has the address that this node advertises, is switched off or has no carrier")]
        public static partial void NoCarrier(ILogger logger, string device);

        [LoggerMessage(1156, LogLevel.Warning, "The default gateway {Address} does not answer ARP on {Device}")]
        public static partial void GatewaySilent(ILogger logger, IPAddress address, string device);

        [LoggerMessage(1151, LogLevel.Warning, "No address to advertise yet: {Reason}")]
        public static partial void NoAddress(ILogger logger, string reason);

        [LoggerMessage(1152, LogLevel.Warning, "gatewayInterface names {Device}, which this host does not have; guests leave by {Egress} instead")]
        public static partial void NoGateway(ILogger logger, string device, string egress);
    }
}
