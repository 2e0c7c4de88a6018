using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Groups;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// Keeps guests behind NAT from using what others allow the address of their host. <see cref="Exemptions"/> lift these limits.
/// </summary>
/// <remarks>
/// The first packets of a guest get a low time to live on their way into the LAN. So a firewall group (<see cref="GroupFilter"/>) and
/// another node (<see cref="HostFilter"/>) can tell them from the packets of the host itself.
/// </remarks>
internal static class ExitFilter
{
    public const int NfsPort = 2049;

    /// <summary>
    /// The most that guests and pods have on the way to another node. Its firewall groups admit only the host, which has more.
    /// </summary>
    public const int TtlToNodes = 48;

    /// <summary>
    /// For a target in the LAN that a rule names. If it is a further address of a node, that node does not refuse the packet.
    /// </summary>
    public const int TtlOfExempt = GroupFilter.RelayedTtl / 2;

    private const string ToLan = "ip daddr @near4 ip daddr != @nodes4";

    /// <summary>The bridges of Docker, while Kcore lets its guests pass Docker's firewall.</summary>
    public const string Containers = "inet containers";

    /// <summary>Addresses that are at most a few routers away, and that the guests of a LAN can have.</summary>
    private const string Near = "inet near4";

    private const string Ports = "meta l4proto { tcp, udp }";

    /// <summary>Clouds also serve names and the time at these addresses, which give nothing away.</summary>
    private const string NoNamesOrTime = $"{Ports} th dport != {{ 53, 123 }}";

    private const string ToContainers = "iifname @bridges oifname @containers";

    private static readonly ImmutableArray<string> _private = ["10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12", "192.168.0.0/16"];

    public static ImmutableArray<NftSkeleton.SetDefinition> Sets { get; } =
        [new(NftSkeleton.Inet, "near4", "ipv4_addr", Interval: true), new(NftSkeleton.Inet, "containers", "ifname")];

    public static NftSkeleton.ChainDefinition Chain { get; } = new(NftSkeleton.Inet, "exit", "filter", "forward", -24,
    [
        // Another node has refused a guest, whose name only this node knows.
        NoteRefusal("ip saddr @nodes4"),
        NoteRefusal("ip saddr @near4 ip saddr != @nodes4"),
        "ct state established,related accept",
        "ct status dnat accept",
        $"{ToContainers} {Exemptions.Named4} accept",
        $"{ToContainers} {Exemptions.Named6} accept",
        .. Reject(isIpv6: false, $"{ToContainers} meta nfproto ipv4"),
        .. Reject(isIpv6: true, $"{ToContainers} meta nfproto ipv6"),

        // These packets keep their source address.
        "ip saddr != @nat4 accept",
        "ip6 saddr != @nat6 accept",
        "oifname @bridges accept",
        "oifname @pod_bridges accept",
        $"{NftSkeleton.ToOtherHosts} ip saddr @routed4 accept",
        $"{NftSkeleton.ToOtherHosts} ip6 saddr @routed6 accept",

        LimitTtl("ip daddr @nodes4", TtlToNodes),
        LimitTtl(ToLan, GroupFilter.RelayedTtl),
        LimitTtl($"{ToLan} {Exemptions.Named4}", TtlOfExempt),
        LimitTtl($"{ToLan} {Exemptions.ToHost4}", TtlOfExempt),
        $"{Exemptions.Named4} accept",
        $"{Exemptions.Named6} accept",

        // A server of NFS trusts whole hosts, and an export with the option "insecure" does not even check the source port.
        .. Reject(isIpv6: false, $"meta nfproto ipv4 {Ports} th dport {NfsPort}"),
        .. Reject(isIpv6: true, $"meta nfproto ipv6 {Ports} th dport {NfsPort}"),
        .. Reject(isIpv6: false, $"ip daddr {{ {Listed(CloudMetadata.Ipv4)} }} {NoNamesOrTime}"),
        .. Reject(isIpv6: true, $"ip6 daddr {{ {Listed(CloudMetadata.Ipv6)} }} {NoNamesOrTime}"),
        "meta nfproto ipv6 accept",
        "ip daddr != @nodes4 accept",
        $"{Exemptions.ToHost4} accept",

        // Pods need the API server and the kubelets of all nodes, and no rule can name a pod.
        "iifname @pod_bridges accept",
        .. Barriers.Reject(BarrierKind.HostPort, isIpv6: false, "iifname @isolated ip protocol != icmp"),
        $"ip ttl set {GroupFilter.RelayedTtl}",
    ],
    For: NftSkeleton.Uses.Tracking);

    /// <summary>
    /// Returns the rule that gives the matching packets of guests the address of this host, if their source port is below 1024. It also
    /// replaces this port. Only root can use one, so servers such as NFS take it as a proof that the host itself connects.
    /// </summary>
    public static string Unprivileged(string match, bool isIpv6) =>
        $"{match} {Ports} th sport < 1024 {(isIpv6 ? Exemptions.NotNamed6 : Exemptions.NotNamed4)} masquerade to :1024-65535";

    public static IEnumerable<(string Set, string Element)> Elements(NodeIntent self) =>
    [
        .. _private.Select(range => (Near, range)),
        .. self.HostSubnet is { BaseAddress.AddressFamily: AddressFamily.InterNetwork } own
            ? [(Near, Subnets.Element(own))]
            : Array.Empty<(string, string)>(),
        .. self.InnerDevices.Where(device => self.Openings.PassesDocker && IsOfDocker(device)).Select(device => (Containers, device)),
    ];

    private static string LimitTtl(string match, int ttl) => $"{match} ip ttl > {ttl} ip ttl set {ttl}";

    private static string NoteRefusal(string sender) =>
        $"{HostFilter.Refusal} {sender} ct state related update @{Barriers.SetName(BarrierKind.HostPort, isIpv6: false)} "
        + "{ ct original ip saddr . ct original ip daddr . ct protocol . ct original proto-dst }";

    private static bool IsOfDocker(string device) => device == "docker0" || device.StartsWith("br-", StringComparison.Ordinal);

    private static IEnumerable<string> Reject(bool isIpv6, string match) => Barriers.Reject(BarrierKind.HostPrivilege, isIpv6, match);

    private static string Listed(IEnumerable<IPNetwork> ranges) => string.Join(", ", ranges.Select(Subnets.Element));
}
