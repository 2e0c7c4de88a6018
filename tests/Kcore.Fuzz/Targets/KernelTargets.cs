using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using System.Text;
using System.Text.Json;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Dataplane.HostBridges;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Fuzz.Mutators;
using Kcore.Netlink;
using Kcore.Netlink.Conntrack;
using Kcore.Netlink.Messages;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Nftables;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;

namespace Kcore.Fuzz.Targets;

/// <summary>Netlink messages. The kernel is trusted, but our parser may be wrong about its formats.</summary>
internal static class KernelTargets
{
    public static readonly Func<FuzzTarget>[] All =
    [
        () => Decoder("netlink-link", static (in message) => LinkDecoder.Decode(message)),
        () => Decoder("netlink-bridge-vlans", static (in message) => BridgeVlans.Decode(message)),
        () => Decoder("netlink-address", static (in message) => AddressDecoder.Decode(message)),
        () => Decoder("netlink-neighbour", static (in message) => NeighbourDecoder.Decode(message)),
        () => Decoder("netlink-route", static (in message) => RouteDecoder.Decode(message)),
        () => Decoder("netlink-rule", static (in message) => RuleInfo.Decode(message)),
        () => Decoder("netlink-error", static (in message) => ErrorDecoder.Decode(message)),
        () => Decoder("nftables-generation", static (in message) => NftablesMessages.GenerationOf(message)),
        () => Decoder("nftables-counts", static (in message) => Counts(message)),
        () => Changes("netlink-route-changes", netfilter: false),
        () => Changes("netlink-filter-changes", netfilter: true),
        () => Decoder("conntrack-flow", static (in message) => UdpFlow.Decode(message)),
        ForeignRules,
        Trace,
        FirewallFile,
        NameServers,
        () => new FuzzTarget(
            "arp-frame",
            new ByteMutator(isBigEndian: true, lengthMax: 128),
            [ArpFrame.Gratuitous(new PhysicalAddress([0x52, 0x54, 0, 0, 0, 1]), new IPAddress([10, 88, 0, 200]))],
            bytes => ArpFrame.SenderOf(bytes)),
        () => new FuzzTarget(
            "address-frame",
            new ByteMutator(isBigEndian: true, lengthMax: 600),
            [
                AddressFrames.Questions(new PhysicalAddress(new byte[6]), PhysicalAddress.None, IPAddress.IPv6Loopback)[0],
                [.. new byte[12], 8, 0, 0x45, .. new byte[8], 17, .. new byte[11], 68, 0, 67, .. new byte[244], 1, 0, 50, 4, 10, 0, 0, 5],
            ],
            bytes => AddressFrames.Read(bytes)),
        () => new FuzzTarget(
            "trace-probe",
            new ByteMutator(isBigEndian: true, lengthMax: 600),
            [
                new Probes(1).Build(ProbeKind.Tcp, IPAddress.Loopback, IPAddress.Loopback, 80, 0),
                new Probes(1).Build(ProbeKind.Ping, IPAddress.IPv6Loopback, IPAddress.IPv6Loopback, 0, 0),

                // The error "port unreachable" of ICMP, with the probe that has caused it.
                [
                    0x45, 0, 0, 56, .. new byte[5], 1, .. new byte[10], 3, 3, .. new byte[6],
                    .. new Probes(1).Build(ProbeKind.Udp, IPAddress.Loopback, IPAddress.Loopback, 53, 0),
                ],
            ],
            bytes => new Probes(1).Read(bytes)),
        HostConfiguration,
    ];

    private delegate object? Decode(scoped in NetlinkMessage message);

    private static FuzzTarget Decoder(string name, Decode decode)
    {
        byte[][] samples = Samples();
        return new FuzzTarget(name, new ByteMutator(isBigEndian: false, lengthMax: 4096), [.. samples.Where(sample => IsRead(sample, decode))], bytes => Each(bytes, decode))
        {
            IsRefusal = exception => exception is NetlinkException,
        };
    }

    /// <summary>The texts that are read before the address of the host moves to a bridge.</summary>
    private static FuzzTarget HostConfiguration() => new(
        "host-configuration",
        new ByteMutator(isBigEndian: false, lengthMax: 4096),
        [
            "client dhcpcd\nsocket raw 0.0.0.0%eth0:112\nroute 4 default dev eth0\nsetting ipv4/conf/eth0/tag:0\n"u8.ToArray(),
            "[Match]\nName=eth0\n[Network]\nDHCP=yes\nDNS=192.0.2.1 \\\n 192.0.2.2\nCLIENTID=ff0000010200020000ab11\n"u8.ToArray(),
            "table inet t {\n\tchain c {\n\t\tiifname != { \"eth*\", \"lo\" } drop\n\t\toif vmap { \"eth0\" : drop }\n\t}\n"u8.ToArray(),
            "table ip t {\n\tset s {\n\t\ttype ifname\n\t\telements = { \"eth0\" }\n\t}\n\tchain c {\n\t\tiif @s drop\n\t}\n"u8.ToArray(),
        ],
        bytes =>
        {
            string text = Encoding.UTF8.GetString(bytes);
            _ = new Counterparts("eth0", "kbr-lan", [], isMoved: false).MissingIn(text).Count();
            _ = CardUsers.Parse(text, "eth0");
            _ = HostNetworking.Parse(text, "eth0").DifferenceFrom(HostNetworking.Parse(text, "kbr-lan"), mayGrow: false);
            return NetworkdConfiguration.ForBridge("kbr-lan", "eth0", [text], NetworkdConfiguration.IaidOf(text.Split('\n')));
        })
    {
        AllocationPerByte = 512,
    };

    private static ElementCount[]? Counts(scoped in NetlinkMessage message)
    {
        List<ElementCount> counts = [];
        NftablesMessages.ReadCounts(message, counts);
        return counts.Count == 0 ? null : [.. counts];
    }

    private static FuzzTarget Changes(string name, bool netfilter) => new(
        name,
        new ByteMutator(isBigEndian: false, lengthMax: 4096),
        Samples(),
        bytes =>
        {
            List<KernelChange> changes = [];
            ChangeDecoder.Decode(bytes, netfilter, changes);
            return changes;
        })
    {
        IsRefusal = exception => exception is NetlinkException,
    };

    /// <summary>The messages that nft prints for a table that it deletes.</summary>
    private static FuzzTarget Trace() => new(
        "nft-trace",
        new ByteMutator(isBigEndian: false, lengthMax: 4096),
        [
            Encoding.UTF8.GetBytes(
                "|  0000000020  |\t| message length |\n| 00016 | R--- |\t|  type | flags  |\n| 00 00 00 0a  |\t|  extra header  |\n"
                + "|  0000000028  |\t| message length |\n| 02562 | R--- |\t|  type | flags  |\n| 01 00 00 00  |\t|  extra header  |\n"
                + "|\e[1;31m00006\e[0m|--|00001|\t|len |flags| type|\n| 6b 00 00 00  |\t|      data      |\t k\n"),

            // An element whose header is omitted.
            Encoding.UTF8.GetBytes(
                "|  0000000020  |\t| message length |\n| 00016 | R--- |\t|  type | flags  |\n"
                + "|  0000000040  |\t| message length |\n| 02572 | R--- |\t|  type | flags  |\n| 01 00 00 00  |\t|\n"
                + "|00020|N-|00003|\t|\n|00012|N-|00001|\t|\n|00008|--|00001|\t|\n| 0a 00 00 01  |\t|\n"),
        ],
        bytes => new NftablesBatch().AddTrace(Encoding.UTF8.GetString(bytes)))
    {
        IsRefusal = exception => exception is NetlinkException,
        AllocationBase = 256 * 1024,
    };

    private static FuzzTarget FirewallFile() => new(
        "nftables-file",
        new ByteMutator(isBigEndian: false, lengthMax: 4096),
        ["# a\nflush \\\n ruleset; include \"a/*\"\ntable inet filter { chain a { } }\n"u8.ToArray()],
        bytes => NftablesFile.Read(Encoding.UTF8.GetString(bytes)))
    {
        AllocationPerByte = 256,
    };

    /// <summary>Firewall rules of the host's administrator, in any form that nft accepts.</summary>
    private static FuzzTarget ForeignRules()
    {
        NftTables ours = NftSkeleton.With(NftSkeleton.Sets.ToImmutableSortedDictionary(
            s => s.Key, s => s.Key is "inet bridges" or "inet egress" or NftSkeleton.Tunnels ? ImmutableSortedSet.Create("kbr-a") : [], StringComparer.Ordinal));
        return new FuzzTarget(
            "nft-foreign-rules",
            new JsonMutator("{\"accept\":null}", "{\"drop\":null}", "{\"jump\":{\"target\":\"b\"}}", "{\"goto\":{\"target\":\"a\"}}", "{\"set\":[1,2]}", "{\"range\":[1,9]}", "\"@set\"", "{\"xt\":null}"),
            [
                """{"nftables":[{"metainfo":{}},{"chain":{"family":"inet","table":"t","name":"a","handle":1,"type":"filter","hook":"input","prio":0,"policy":"drop"}},{"chain":{"family":"inet","table":"t","name":"b"}},{"rule":{"family":"inet","table":"t","chain":"a","handle":3,"expr":[{"match":{"op":"==","left":{"meta":{"key":"iifname"}},"right":"kbr-*"}},{"jump":{"target":"b"}}]}},{"rule":{"family":"inet","table":"t","chain":"b","handle":4,"expr":[{"match":{"op":"in","left":{"ct":{"key":"state"}},"right":["new","related"]}},{"counter":{"packets":1,"bytes":2}},{"reject":{"type":"icmpx","expr":"admin-prohibited"}}]}}]}"""u8.ToArray(),
                """{"nftables":[{"chain":{"family":"ip","table":"t","name":"a","hook":"forward","policy":"accept"}},{"rule":{"family":"ip","table":"t","chain":"a","expr":[{"vmap":{"key":{"meta":{"key":"l4proto"}},"data":{"set":[["udp",{"drop":null}],["tcp",{"goto":{"target":"a"}}]]}}},{"match":{"op":"!=","left":{"payload":{"protocol":"udp","field":"dport"}},"right":{"range":[1,4000]}}},{"drop":null}]}}]}"""u8.ToArray(),
            ],
            bytes => ForeignFirewall.Review(ForeignRuleset.Read(Encoding.UTF8.GetString(bytes)), ours, bridgedPasses: true))
        {
            IsRefusal = exception => exception is JsonException,
            AllocationBase = 4 * 1024 * 1024,
            AllocationPerByte = 1024,
        };
    }

    /// <summary>The resolv.conf of the host, which its administrator may have edited.</summary>
    private static FuzzTarget NameServers() => new(
        "resolv-conf",
        new ByteMutator(isBigEndian: false, lengthMax: 4096),
        ["# local\nnameserver 192.0.2.53\nnameserver fe80::1%eth0\ndomain lan\nsearch home.arpa lab.example.\noptions ndots:2\n"u8.ToArray()],
        ResolvConf.Parse)
    {
        AllocationPerByte = 256,
    };

    private static object? Each(byte[] bytes, Decode decode)
    {
        object? last = null;
        var reader = new MessageReader(bytes);
        while (reader.TryRead(out NetlinkMessage message))
        {
            last = decode(message) ?? last;
        }

        return last;
    }

    private static bool IsRead(byte[] sample, Decode decode)
    {
        try
        {
            return Each(sample, decode) is not null;
        }
        catch (NetlinkException)
        {
            return false;
        }
    }

    private static byte[][] Samples()
    {
        var mac = new PhysicalAddress([2, 0x6b, 0, 0, 0, 1]);
        var batch = new RouteBatch();
        batch.CreateBridge(new BridgeSpec { Name = "kbr-a", Ageing = TimeSpan.FromMinutes(5) });
        batch.CreateVxlan(new VxlanSpec { Name = "v", Vni = 7, Local = IPAddress.IPv6Loopback, Master = 3, Underlay = 2 });
        batch.AddAltName(3, "a-long-name-of-a-link");
        batch.ReplaceFdbUnicast(3, mac, IPAddress.Loopback);
        batch.ReplaceNeighbour(3, IPAddress.IPv6Loopback, mac);
        batch.ReplaceAddress(3, IPAddress.Loopback, 24, AddressFlags.NoPrefixRoute);
        batch.AddRoute(new RouteSpec { Destination = IPNetwork.Parse("10.0.0.0/8"), Gateway = IPAddress.Loopback, LinkIndex = 2, Metric = 3 });
        return
        [
            .. Enumerable.Range(0, batch.Count).Select(i => batch.Message(i).ToArray()),

            // An error with text and offset, a multipath route, an nftables set element, an element with a counter, and a generation.
            Bytes("34000000 0200 0003 01000000 00000000 EAFFFFFF 10000000 1000 0500 01000000 00000000 08000100 62616400 08000200 28000000"),
            Bytes("38000000 1800 0000 00000000 00000000 02000000 FE030001 00000000 14000900 10000000 02000000 08000500 0A000001 08000100 0A000000"),
            Bytes("20000000 0C0A 0000 00000000 00000000 01000000 0A000100 6B636F726500 0000"),
            Bytes("740000000C0A000000000000000000000700000006000100740000000A000200706F7274730000004C0003804800018018000180140001007461702D3100000000000000000000002C0007800C000100636F756E746572001C0002800C00010000000000000001260C0002000000000000000007"),
            Bytes("2C000000 0F0A 0000 00000000 00000000 00000001 08000100 00000007 08000200 000004D2 08000300 6E667400"),

            // A tracked UDP flow.
            Bytes("7C000000 0001 0000 00000000 00000000 02000000"
                + "34000180 14000180 08000100 0A000001 08000200 0A000002 1C000280 05000100 11000000 06000200 04000000 06000300 02020000"
                + "34000280 14000180 08000100 0A000002 08000200 0A000001 1C000280 05000100 11000000 06000200 02020000 06000300 04000000"),
        ];
    }

    private static byte[] Bytes(string grouped) => Convert.FromHexString(grouped.Replace(" ", "", StringComparison.Ordinal));
}
