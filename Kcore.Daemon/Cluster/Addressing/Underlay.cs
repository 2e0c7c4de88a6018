using System.Collections.Immutable;
using System.Net;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>The advertised address, the MTU of its device, and the device of the default route.</summary>
/// <param name="Advertised">The advertised address.</param>
/// <param name="Mtu">In bytes.</param>
internal sealed record Underlay(AdvertisedAddress.Chosen Advertised, int Mtu)
{
    private const int Ethernet = 1500;

    /// <summary>
    /// The IPv6 addresses of the device of the advertised address, by which other computers can reach this host. As long as they do not change, this is the same
    /// array, so that two objects with the same content are equal.
    /// </summary>
    public ImmutableArray<IPAddress> Addresses6 { get; init; } = [];

    /// <summary>Null while the mesh is not up.</summary>
    public MeshUse? Mesh { get; init; }

    /// <summary>
    /// True if other nodes reach this one through the mesh. <see cref="Advertised"/> is then only the address of the host.
    /// </summary>
    public bool IsInMesh => Mesh is { IsAdvertised: true };

    /// <summary>The address that other nodes use for gossip, the Raft log and tunnels.</summary>
    public IPAddress NodeAddress => IsInMesh ? Mesh!.Address : Advertised.Address;

    /// <summary>The device of <see cref="NodeAddress"/>.</summary>
    public string NodeDevice => IsInMesh ? MeshAddresses.Device : Advertised.Interface;

    /// <summary>The subnet of the host's own address, which gives the default site. Null until the host has had an address.</summary>
    public IPNetwork? Subnet { get; init; }

    public HostCards Cards { get; init; } = HostCards.None;

    public Exposure Exposure { get; init; } = Exposure.None;

    /// <summary>
    /// The devices from which closed networks are reached: VPNs, the bridges of containers, and NICs that the operator trusts.
    /// </summary>
    public ValueList<string> InnerDevices { get; init; } = [];

    /// <summary>In the order of preference.</summary>
    public ValueList<LinkEnd> Links { get; init; } = [];

    /// <summary>The device of the default route. If the route disappears, the last device stays. Null if there never was one.</summary>
    public string? DefaultRouteDevice { get; init; }

    /// <summary>
    /// The device that the operator chose for guests (<c>gatewayInterface</c>). Null if none was chosen or the host does not have it.
    /// </summary>
    public string? Gateway { get; init; }

    /// <summary>The chosen name, if no device has it.</summary>
    public string? MissingGateway { get; init; }

    /// <summary>
    /// Why the host has no address to advertise, and how to solve it. Meanwhile the last address stays advertised. Null if the host has an address.
    /// </summary>
    public string? Obstacle { get; init; }

    /// <summary>The device of the advertised address, if it is switched off or has no carrier. Otherwise null.</summary>
    public string? DeadDevice { get; init; }

    /// <summary>The default gateway and its device, while the gateway does not answer ARP. Otherwise null.</summary>
    public (IPAddress Address, string Device)? DeadGateway { get; init; }

    /// <summary>False until the host has had an address. Without one, other nodes cannot answer, so this node does not contact them.</summary>
    public bool HasAddress => IsInMesh || HasHostAddress;

    public bool HasHostAddress => Obstacle is null || !IPAddress.IsLoopback(Advertised.Address);

    /// <summary>The devices that matter for links, also while they have no address.</summary>
    public IEnumerable<string> LinkedDevices => Links is [] ? [] : [Advertised.Interface, .. Links.Select(end => end.Device)];

    /// <summary>The device through which guests leave this host.</summary>
    public string Egress => Gateway ?? DefaultRouteDevice ?? Advertised.Interface;

    /// <summary>Returns a copy whose <see cref="DeadDevice"/> matches the given devices.</summary>
    public Underlay On(IReadOnlyList<HostInterface> interfaces) => this with
    {
        DeadDevice = (interfaces.FirstOrDefault(i => i.Addresses.Contains(Advertised.Address))
            ?? interfaces.FirstOrDefault(i => i.Name == Advertised.Interface)) is { IsUp: false } dead ? dead.Name : null,
    };

    /// <summary>The initial value of a host that never had an address. Its local networks and guests work without one.</summary>
    public static Underlay None { get; } =
        new(new AdvertisedAddress.Chosen(IPAddress.Loopback, "lo", "this host has no address yet"), Ethernet) { Obstacle = "it was not looked for yet" };
}
