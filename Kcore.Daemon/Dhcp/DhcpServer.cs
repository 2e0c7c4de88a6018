using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Dhcp;

/// <summary>The wanted state of the DHCP server of one network.</summary>
/// <param name="BridgeIndex">
/// The bridge's interface index. A server stays bound to the device that it found at its start, so a recreated bridge needs a new server.
/// </param>
/// <param name="Range">
/// The addresses for guests without a reservation. Null on an overlay, where the cluster assigns all addresses: the server ignores unknown guests.
/// </param>
/// <param name="Mtu">The MTU in bytes that guests receive (DHCP option 26).</param>
internal sealed record DhcpServer(
    string Network,
    string Bridge,
    int BridgeIndex,
    IPAddress Gateway,
    int PrefixLength,
    GuestRange? Range,
    int Mtu,
    ImmutableArray<Reservation> Reservations) : DnsmasqServer
{
    /// <summary>The IPv6 prefix of the network. Null without IPv6.</summary>
    public IPNetwork? Prefix6 { get; init; }

    /// <summary>
    /// Identifies the server to DHCPv6 clients. It is the same on all nodes, so that a guest that has moved can renew its address.
    /// </summary>
    public uint Identity { get; init; }

    /// <inheritdoc cref="Dataplane.Hosts.ResolvConf.GuestSearch"/>
    public ImmutableArray<string> Search { get; init; } = [];

    public override string Settings => DnsmasqText.Options(this);

    public override int Port => 67;

    public override string Title => $"DHCP server of network {Network}";

    public override string RepairedObject => $"dhcp {Bridge}";

    public override ImmutableArray<string> Hosts => [DnsmasqText.Hosts(this)];

    public override ImmutableHashSet<string> Attachments => [.. Reservations.Select(r => r.Attachment)];

    /// <summary>Describes the program without a particular configuration, which is enough to stop it.</summary>
    public static ProgramDescription Describe(string network, DnsmasqFiles files) => DescribeWith(network, files.ConfigurationOf(network, ""));

    public override ProgramDescription Describe(string configuration) => DescribeWith(Network, configuration);

    public override string Configuration(DnsmasqFiles files, string? user) => DnsmasqText.Configuration(this, files, user);

    public override IEnumerable<string> StaleLeases(IEnumerable<string> leases) => DnsmasqText.StaleLeases(leases, this);

    public static DhcpServer Of(LocalNetworkIntent network, NatIntent nat, int bridgeIndex) => new(
        network.Name,
        network.Bridge,
        bridgeIndex,
        nat.Gateway,
        nat.PrefixLength,
        nat.Range,
        network.Mtu,
        Reserved(network.LocalNics))
    {
        Prefix6 = network.Prefix6,
        Identity = (uint)network.Uid.Value,
    };

    public static DhcpServer Of(OverlayIntent network, NodeIntent self, int bridgeIndex) => new(
        network.Name,
        network.Bridge,
        bridgeIndex,
        network.Gateway,
        network.PrefixLength,
        null,
        self.GuestMtu(network.Encrypted),
        Reserved(network.LocalNics))
    {
        Prefix6 = network.Prefix6,
        Identity = (uint)network.Uid.Value,
    };

    private static ImmutableArray<Reservation> Reserved(ImmutableArray<LocalNicIntent> nics) =>
    [
        .. nics
            .Where(n => n.Address is not null)
            .OrderBy(n => n.Name, StringComparer.Ordinal)
            .Select(n => new Reservation(n.AttachmentId, n.Name, n.Mac, n.Address!) { Address6 = n.Address6 }),
    ];

    private static ProgramDescription DescribeWith(string network, string configuration)
    {
        ProgramDescription program = Dnsmasq.Describe(UnitText.Name("kcore-dhcp", network), $"Kcore DHCP server of network {network}", configuration);
        return program with { UnitLines = [$"After={UnitText.Name("kcore-bridge", network)}", .. program.UnitLines] };
    }
}

/// <summary>The address reserved for a NIC.</summary>
internal sealed record Reservation(string Attachment, string Name, PhysicalAddress Mac, IPAddress Address)
{
    /// <summary>Null without IPv6.</summary>
    public IPAddress? Address6 { get; init; }
}
