using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Packets to an external address and port that are forwarded to a guest.</summary>
internal sealed record PublishedPort(IPAddress External, TransportProtocol Protocol, int Port, IPAddress Target, int TargetPort)
{
    /// <summary>The kind of object in plans.</summary>
    public const string Object = "nft";

    /// <summary>The address at which a host publishes the ports of a network: the configured one, otherwise the advertised address.</summary>
    public static IPAddress ExternalOf(NetworkSpec spec, IPAddress advertised) => spec.HasExternalIp ? spec.ExternalIp! : advertised;

    /// <summary>Returns the ports that a rule opens on this host: one for each address, because a program can have the port at another one.</summary>
    /// <param name="target6">The IPv6 address of the guest. Null if the guest is not known to use one.</param>
    public static IEnumerable<PublishedPort> Of(PublishRule rule, NetworkSpec spec, Underlay underlay, IPAddress target, IPAddress? target6) =>
        from address in PortAddresses.Of(rule, spec, underlay.Advertised.Address, underlay.Addresses6, underlay.Cards.Addresses, hasIpv6: target6 is not null)
        let guest = address.AddressFamily == AddressFamily.InterNetworkV6 ? target6 ?? target : target
        select new PublishedPort(address, rule.Protocol, rule.Port, guest, rule.TargetPort);

    /// <summary>Returns the ports of a guest to which published ports lead, on whatever host a connection arrives.</summary>
    public static IEnumerable<PortRange> OpenAt(string nic, PortRules ports) =>
        ports.Rules.Where(r => r.Nic == nic).Select(r => PortRange.Of((int)r.Protocol, r.TargetPort, r.TargetPort));

    /// <summary>Null if the guest is in no firewall group with rules.</summary>
    public PortGuard? Guard { get; init; }

    public string ProtocolName => Protocol == TransportProtocol.Udp ? "udp" : "tcp";

    /// <summary>Two published ports of a host cannot have the same key.</summary>
    public (IPAddress, TransportProtocol, int) Key => (External, Protocol, Port);

    public bool IsIpv6 => External.AddressFamily == AddressFamily.InterNetworkV6;

    /// <summary>The nftables elements of the port.</summary>
    public IEnumerable<(string Set, string Element)> Elements =>
    [
        (IsIpv6 ? NftSkeleton.Published6 : NftSkeleton.Published, Element),
        (IsIpv6 ? NftSkeleton.Opened6 : NftSkeleton.Opened, Opened),
        .. GuardElements,
    ];

    public IEnumerable<(string Set, string Element)> GuardElements => Guard?.Elements(Opened, Target.AddressFamily) ?? [];

    /// <summary>The text of the element in <see cref="NftSkeleton.Published"/>.</summary>
    public string Element => string.Create(CultureInfo.InvariantCulture, $"{External} . {ProtocolName} . {Port} : {Target} . {TargetPort}");

    /// <summary>The text of the element in <see cref="NftSkeleton.Opened"/>.</summary>
    public string Opened => string.Create(CultureInfo.InvariantCulture, $"{Target} . {ProtocolName} . {TargetPort}");

    public Refusal Refused(string network, string bridge, string reason) =>
        new(network, null, Blocks: false, Object, bridge, $"port {Port}/{ProtocolName} of {External}: {reason}");
}
