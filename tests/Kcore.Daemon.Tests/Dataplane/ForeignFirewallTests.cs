using System.Collections.Immutable;
using System.Net;
using System.Text.Json;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Namespaces;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Finds the rules of other programs that drop packets which Kcore needs.</summary>
public sealed class ForeignFirewallTests
{
    private const string Firewalld = """
        table inet firewalld {
          chain filter_INPUT {
            type filter hook input priority filter + 10; policy accept;
            ct state { established, related } accept
            iifname "lo" accept
            jump filter_INPUT_ZONES
            ct state { invalid } drop
            reject with icmpx type admin-prohibited
          }
          chain filter_FORWARD {
            type filter hook forward priority filter + 10; policy accept;
            ct state { established, related } accept
            jump filter_FORWARD_ZONES
            reject with icmpx type admin-prohibited
          }
          chain filter_INPUT_ZONES {
            iifname "eth0" goto filter_IN_public
            goto filter_IN_public
          }
          chain filter_FORWARD_ZONES { }
          chain filter_IN_public {
            jump filter_IN_public_allow
            meta l4proto icmp accept
            return
          }
          chain filter_IN_public_allow {
            tcp dport 22 accept
          }
        }
        """;

    private const string Ufw = """
        table ip filter {
          chain INPUT { type filter hook input priority filter; policy drop; jump ufw-before-input; jump ufw-user-input; }
          chain FORWARD { type filter hook forward priority filter; policy drop; jump ufw-before-forward; }
          chain ufw-before-input { iifname "lo" accept; ct state established,related accept; meta l4proto icmp icmp type echo-request accept; }
          chain ufw-before-forward { ct state established,related accept; }
          chain ufw-user-input { tcp dport 22 accept; }
        }
        """;

    [Theory]
    [InlineData(Firewalld, "firewalld", "tunnel packets from other nodes (UDP 4789): dropped by rule N of chain filter_INPUT in table inet firewalld (hook input, firewalld); firewall-cmd --permanent --zone=public --add-port=4789/udp && firewall-cmd --reload")]
    [InlineData(Firewalld, "firewalld", "guests of kbr-prod to the outside: dropped by rule N of chain filter_FORWARD in table inet firewalld (hook forward, firewalld); firewall-cmd --permanent --zone=trusted --add-interface=kbr-prod && firewall-cmd --reload")]
    [InlineData(Ufw, "ufw", "tunnel packets from other nodes (UDP 4789): dropped by policy drop of chain INPUT in table ip filter (hook input, ufw); ufw allow 4789/udp")]
    [InlineData(Ufw, "ufw", "guests of kbr-prod to the outside: dropped by policy drop of chain FORWARD in table ip filter (hook forward, ufw); ufw route allow in on kbr-prod out on eth0")]
    [InlineData("table inet mine { chain guard { type filter hook input priority 0; udp dport { 53, 4789 } drop; } }", "owner unknown", "tunnel packets from other nodes (UDP 4789): dropped by rule N of chain guard in table inet mine (hook input, owner unknown); nft insert rule inet mine guard udp dport 4789 accept")]
    [InlineData("table bridge mine { chain f { type filter hook forward priority 0; policy drop; } }", "owner unknown", "frames of all our bridges: dropped by policy drop of chain f in table bridge mine (hook forward, owner unknown); accept there what our bridges carry")]
    public async Task What_drops_is_named_with_its_owner_and_what_helps_049(string rules, string owner, string expected)
    {
        FirewallBlock[] blocks = await BlocksAsync(rules);

        Assert.Contains(expected, blocks.Select(b => System.Text.RegularExpressions.Regex.Replace(b.ToString(), @"rule \d+", "rule N", System.Text.RegularExpressions.RegexOptions.NonBacktracking)));
        Assert.All(blocks, b => Assert.Equal(owner, b.Owner));

        // What Kcore may run itself is the command that it suggests. NodePortTests has the narrower rules for ports.
        Assert.All(blocks.Where(b => b.Traffic.Contains("4789", StringComparison.Ordinal)), b => Assert.Null(b.Permit));
        Assert.All(
            blocks.Where(b => b.Bridge is not null),
            b => Assert.StartsWith(b.Next!.Command, b.Permit!.ToString(), StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("table inet mine { chain i { type filter hook input priority 0; policy drop; udp dport 4789 accept; iifname \"kbr-*\" accept; } chain f { type filter hook forward priority 0; policy drop; iifname \"kbr-*\" accept; oifname \"kbr-*\" accept; } }")]
    [InlineData("table inet mine { chain i { type filter hook input priority 0; policy drop; ip saddr 192.0.2.0/24 udp dport 4789 accept; iifname \"kbr-prod\" limit rate 100/second accept; } }")]
    [InlineData("table inet mine { chain i { type filter hook input priority 0; tcp dport 4789 drop; udp dport 54-4000 drop; ip saddr 203.0.113.1 drop; iifname \"docker0\" drop; ct state invalid drop; limit rate over 5/second drop; } }")]
    [InlineData("table inet mine { chain i { type filter hook input priority 0; policy drop; meta l4proto vmap { tcp : drop, udp : goto u, icmp : accept } } chain u { udp dport vmap { 54 : drop, 53 : accept, 4789 : accept } } }")]
    [InlineData("table inet mine { chain never { drop; } chain i { type filter hook input priority 0; meta mark 7 jump never; } }")]
    [InlineData("table netdev mine { chain c { drop; } } table ip6 mine { chain i { type filter hook input priority 0; policy drop; } }")]
    public async Task What_lets_us_through_is_not_accused(string rules) => Assert.Empty(await BlocksAsync(rules));

    [Fact]
    public async Task A_port_is_opened_in_the_zone_of_the_device_that_leads_to_the_other_nodes()
    {
        string zones = Firewalld.Replace("iifname \"eth0\" goto filter_IN_public", "iifname \"eth1\" goto filter_IN_internal", StringComparison.Ordinal)
            .Replace("chain filter_FORWARD_ZONES { }", "chain filter_FORWARD_ZONES { }\n  chain filter_IN_internal { return; }", StringComparison.Ordinal);
        DesiredState desired = DesiredStateBuilder.From(Intents.With(Intents.Prod) with { Self = Intents.Self with { UnderlayInterface = "eth1" } });

        FirewallBlock block = (await BlocksAsync(zones, of: desired)).First(b => b.Traffic == "tunnel packets from other nodes (UDP 4789)");

        Assert.Equal("firewall-cmd --zone=internal --add-port=4789/udp", block.Next?.Command);
    }

    [Theory]
    [InlineData(Firewalld, "")]
    [InlineData(Ufw, "ufw route allow in on kbr-office out on kbr-office")]
    [InlineData(
        "table ip filter { chain DOCKER-USER { } chain FORWARD { type filter hook forward priority 0; policy drop; } }",
        "iptables -I DOCKER-USER -i kbr-office -o kbr-office -j ACCEPT")]
    [InlineData(
        "table ip t { chain i { type filter hook input priority 0; drop; } chain f { type filter hook forward priority 0; drop; } }",
        "nft insert rule ip t f iifname \"kbr-office\" oifname \"kbr-office\" accept")]
    public async Task A_bridge_with_the_address_of_the_host_is_opened_only_for_frames_that_stay_on_it(string rules, string expected)
    {
        DesiredState moved = DesiredStateBuilder.From(Intents.With(Intents.Prod) with
        {
            Self = Intents.Self with { UnderlayInterface = "kbr-office", EgressInterface = "kbr-office", ClusterPorts = (7001, 7002) },
            Locals = [Intents.Office with { IsOnHostBridge = true, Uplink = null }],
        });

        FirewallBlock[] blocks = await BlocksAsync(rules, bridged: true, moved);

        Assert.Contains(blocks, b => b.Bridge == "kbr-office");
        Assert.Equal(expected, string.Join(", ", blocks.Select(b => b.Next?.Command ?? "")
            .Where(next => next.Contains("kb", StringComparison.Ordinal) && !next.Contains("kbr-prod", StringComparison.Ordinal))));
    }

    [Fact]
    public async Task Beside_Docker_a_port_of_a_guest_on_another_host_needs_the_tunnel_in_both_directions()
    {
        const string Rules = """
            table ip filter {
              chain DOCKER-USER { iifname "kbr-prod" accept; oifname "kbr-prod" accept; }
              chain FORWARD { type filter hook forward priority 0; policy drop; jump DOCKER-USER; }
            }
            """;
        OverlayIntent prod = Intents.Prod with { Published = [Intents.Lan.Nat!.Ports[0] with { Target = Intents.Guest(2) }] };
        DesiredState desired = DesiredStateBuilder.From(Intents.With(prod) with { Transit = Intents.Transit(1, 2, 3) });

        Assert.Equal(
            $"iptables -I DOCKER-USER -o {TransitIntent.Device} -j ACCEPT, iptables -I DOCKER-USER -i {TransitIntent.Device} -j ACCEPT",
            string.Join(", ", (await BlocksAsync(Rules, of: desired)).Select(b => b.Next)));
    }

    [Fact]
    public async Task Trusting_a_bridge_of_ours_opens_no_port_for_other_nodes()
    {
        string trusting = Firewalld.Replace("iifname \"eth0\" goto filter_IN_public", "iifname \"kbr-prod\" goto trusted", StringComparison.Ordinal)
            .Replace("chain filter_FORWARD_ZONES { }", "chain filter_FORWARD_ZONES { }\n  chain trusted { accept; }", StringComparison.Ordinal);

        FirewallBlock[] blocks = await BlocksAsync(trusting);

        Assert.Contains(blocks, b => b.Traffic == "tunnel packets from other nodes (UDP 4789)");
        Assert.DoesNotContain(blocks, b => b.Traffic.Contains("gateway", StringComparison.Ordinal));
    }

    /// <summary>
    /// The rules of Tailscale. They reserve the range 100.64.0.0/10 except for the part that ChromeOS uses. The encrypted mesh of Kcore lies in this range.
    /// </summary>
    private const string Tailscale = """
        table ip filter {
          chain INPUT { type filter hook input priority filter; policy accept; counter jump ts-input; }
          chain FORWARD { type filter hook forward priority filter; policy accept; counter jump ts-forward; }
          chain ts-input { iifname "lo" ip saddr 100.101.102.103 accept; iifname != "tailscale0" ip saddr 100.115.92.0/23 return; iifname != "tailscale0" ip saddr 100.64.0.0/10 drop; iifname "tailscale0" accept; }
          chain ts-forward { iifname "tailscale0" meta mark set 0x40000; meta mark 0x40000 accept; oifname "tailscale0" ip saddr 100.64.0.0/10 drop; oifname "tailscale0" accept; }
        }
        """;

    [Theory]
    [InlineData(Tailscale, "decrypted packets of encrypted networks from other nodes: dropped by rule N of chain ts-input in table ip filter (hook input, Tailscale); nft insert rule ip filter INPUT iifname \"kwg0\" accept")]
    [InlineData("table ip mine { chain o { type filter hook output priority 0; oifname \"kwg0\" drop; } }", "packets of encrypted networks to other nodes: dropped by rule N of chain o in table ip mine (hook output, owner unknown); nft insert rule ip mine o oifname \"kwg0\" accept")]
    [InlineData("table ip mine { chain i { type filter hook input priority 0; ip saddr { 192.0.2.0/28, 203.0.113.7 } udp dport 4789 drop; } }", "tunnel packets from other nodes (UDP 4789): dropped by rule N of chain i in table ip mine (hook input, owner unknown); nft insert rule ip mine i udp dport 4789 accept")]
    [InlineData("table ip mine { chain i { type filter hook input priority 0; udp dport 50000-52000 drop; } }", "WireGuard packets from other nodes (UDP 51821): dropped by rule N of chain i in table ip mine (hook input, owner unknown); nft insert rule ip mine i udp dport 51821 accept")]
    [InlineData("table ip mine { chain f { type filter hook forward priority 0; ip saddr 10.99.0.0-10.99.1.255 drop; } }", "guests of kbr-lan to the outside: dropped by rule N of chain f in table ip mine (hook forward, owner unknown); nft insert rule ip mine f iifname \"kbr-lan\" oifname \"eth0\" accept")]
    [InlineData("table ip mine { chain i { type filter hook input priority 0; udp dport 67 drop; } }", "DHCP requests of guests of kbr-lan (UDP 67): dropped by rule N of chain i in table ip mine (hook input, owner unknown); nft insert rule ip mine i iifname \"kbr-lan\" accept")]
    [InlineData(
        "table ip mine { chain f { type filter hook forward priority 0; ct state new ip daddr 10.99.0.0/24 tcp dport 80 drop; } }",
        "port 8080/tcp of 192.0.2.11, forwarded to a guest of kbr-lan: dropped by rule N of chain f in table ip mine (hook forward, owner unknown); "
            + "nft insert rule ip mine f iifname \"eth0\" oifname \"kbr-lan\" accept")]
    public async Task Rules_about_the_addresses_of_the_mesh_of_nodes_and_of_guests_are_found(string rules, string expected) => Assert.Equal(
        expected,
        System.Text.RegularExpressions.Regex.Replace(Assert.Single(await BlocksAsync(rules, of: Several)).ToString(), @"rule \d+", "rule N", System.Text.RegularExpressions.RegexOptions.NonBacktracking));

    [Theory]
    [InlineData("table ip mine { chain i { type filter hook input priority 0; ip saddr 192.0.2.12 drop; ip saddr 198.51.100.0/24 drop; ip saddr != 192.0.2.0/24 udp dport 4789 iifname \"eth0\" drop; } }")]
    [InlineData("table ip mine { chain f { type filter hook forward priority 0; policy drop; ct state established accept; ct status dnat accept; ip saddr 10.0.0.0/8 accept; } }")]
    [InlineData("table ip mine { chain f { type filter hook forward priority 0; ip daddr 10.0.0.0/8 oifname \"eth0\" drop; iifname \"eth0\" ip saddr 10.0.0.0/8 drop; } }")]
    public async Task Rules_about_some_nodes_or_other_addresses_are_not_accused(string rules) => Assert.Empty(await BlocksAsync(rules, of: Several));

    [Theory]
    [InlineData("table ip6 mine { chain f { type filter hook forward priority 0; policy drop; ct state established accept; } }", "guests of kbr-prod to the outside (IPv6): nft insert rule ip6 mine f iifname \"kbr-prod\" oifname \"eth0\" accept")]
    [InlineData("table inet mine { chain f { type filter hook forward priority 0; policy drop; ct state established accept; } }", "guests of kbr-prod to the outside: nft insert rule inet mine f iifname \"kbr-prod\" oifname \"eth0\" accept")]
    [InlineData("table ip6 filter { chain DOCKER-USER { } chain FORWARD { type filter hook forward priority 0; policy drop; ct state established accept; } }", "guests of kbr-prod to the outside (IPv6): ip6tables -I DOCKER-USER -i kbr-prod -j ACCEPT")]
    [InlineData("table ip6 mine { chain f { type filter hook forward priority 0; policy drop; ct state established accept; ip6 saddr fd00::/8 accept; } }", "")]
    public async Task Rules_that_drop_IPv6_packets_of_guests_are_found(string rules, string expected)
    {
        DesiredState dual = DesiredStateBuilder.From(Intents.With(Ipv6PlanTests.WithIpv6(Intents.Prod)));

        Assert.Equal(expected, string.Join(", ", (await BlocksAsync(rules, of: dual)).Select(b => $"{b.Traffic}: {b.Next}")));
        Assert.DoesNotContain("(IPv6)", string.Join(", ", (await BlocksAsync(rules, of: DesiredStateBuilder.From(Intents.With(Intents.Prod)))).Select(b => b.Traffic)), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("udp dport 7001 drop;", "gossip from other nodes (UDP 7001): dropped by rule N of chain i in table inet site (hook input, owner unknown); nft insert rule inet site i udp dport 7001 accept")]
    [InlineData("ip saddr 192.0.2.0/24 tcp dport 7001 reject;", "gossip streams from other nodes (TCP 7001): dropped by rule N of chain i in table inet site (hook input, owner unknown); nft insert rule inet site i tcp dport 7001 accept")]
    [InlineData("tcp dport 7002 drop;", "streams of the Raft log from other nodes (TCP 7002): dropped by rule N of chain i in table inet site (hook input, "
        + "owner unknown); nft insert rule inet site i tcp dport 7002 accept")]
    [InlineData("tcp dport 7946-7947 drop; udp dport 7002 drop; ip saddr 198.51.100.0/24 drop;", "")]
    public async Task Rules_that_drop_what_the_daemons_send_each_other_are_found_at_the_configured_ports(string rules, string expected)
    {
        string site = $"table inet site {{ chain i {{ type filter hook input priority 0; {rules} }} }}";

        Assert.Equal(expected, string.Join("\n", (await BlocksAsync(site, of: Clustered(Intents.Prod))).Select(Numberless)));
        Assert.Equal(expected, string.Join("\n", (await BlocksAsync(site, of: Clustered())).Select(Numberless)));
    }

    [Fact]
    public async Task A_node_without_others_needs_no_port_of_the_cluster()
    {
        DesiredState alone = DesiredStateBuilder.From(new DataplaneIntent(Intents.Self with { ClusterPorts = (7001, 7002) }, [], []));

        Assert.Empty(await BlocksAsync("table inet site { chain i { type filter hook input priority 0; tcp dport 7001 drop; udp dport 7001 drop; } }", of: alone));
    }

    [Fact]
    public async Task Frames_between_guests_are_asked_about_only_where_the_firewall_sees_them()
    {
        const string Rules = "table inet mine { chain f { type filter hook forward priority 0; policy drop; oifname \"eth0\" accept; iifname \"eth0\" accept; } }";

        Assert.Empty(await BlocksAsync(Rules));
        Assert.Equal("guests of kbr-prod among themselves", Assert.Single(await BlocksAsync(Rules, bridged: true)).Traffic);
    }

    /// <summary>The rules that ufw 0.36 creates with iptables-nft, as nft lists them. For an extension of iptables, nft lists only its name.</summary>
    [Theory]
    [InlineData("", "tunnel packets from other nodes (UDP 4789), guests of kbr-prod to the outside, guests of kbr-prod to their gateway")]
    [InlineData("""{"match":{"op":"==","left":{"payload":{"protocol":"udp","field":"dport"}},"right":4789}},{"accept":null}""", "guests of kbr-prod to the outside, guests of kbr-prod to their gateway")]
    [InlineData("""{"match":{"op":"==","left":{"meta":{"key":"iifname"}},"right":"kbr-prod"}},{"accept":null}""", "tunnel packets from other nodes (UDP 4789), guests of kbr-prod to the outside")]
    public void What_ufw_asks_in_a_way_that_is_not_listed_is_not_said_to_drop(string allowed, string dropped)
    {
        const string Rules = """
            {"chain":{"family":"ip","table":"filter","name":"INPUT","handle":1,"type":"filter","hook":"input","prio":0,"policy":"drop"}},
            {"chain":{"family":"ip","table":"filter","name":"FORWARD","handle":2,"type":"filter","hook":"forward","prio":0,"policy":"drop"}},
            {"chain":{"family":"ip","table":"filter","name":"ufw-before-input","handle":3}},
            {"chain":{"family":"ip","table":"filter","name":"ufw-before-forward","handle":4}},
            {"chain":{"family":"ip","table":"filter","name":"ufw-not-local","handle":5}},
            {"chain":{"family":"ip","table":"filter","name":"ufw-user-input","handle":6}},
            {"rule":{"family":"ip","table":"filter","chain":"INPUT","handle":11,"expr":[{"counter":{"packets":0,"bytes":0}},{"jump":{"target":"ufw-before-input"}}]}},
            {"rule":{"family":"ip","table":"filter","chain":"FORWARD","handle":12,"expr":[{"counter":{"packets":0,"bytes":0}},{"jump":{"target":"ufw-before-forward"}}]}},
            {"rule":{"family":"ip","table":"filter","chain":"ufw-before-forward","handle":13,"expr":[{"xt":{"type":"match","name":"conntrack"}},{"counter":{"packets":0,"bytes":0}},{"accept":null}]}},
            {"rule":{"family":"ip","table":"filter","chain":"ufw-before-input","handle":14,"expr":[{"xt":{"type":"match","name":"conntrack"}},{"counter":{"packets":0,"bytes":0}},{"accept":null}]}},
            {"rule":{"family":"ip","table":"filter","chain":"ufw-before-input","handle":15,"expr":[{"xt":{"type":"match","name":"conntrack"}},{"counter":{"packets":0,"bytes":0}},{"drop":null}]}},
            {"rule":{"family":"ip","table":"filter","chain":"ufw-before-input","handle":16,"expr":[{"counter":{"packets":0,"bytes":0}},{"jump":{"target":"ufw-not-local"}}]}},
            {"rule":{"family":"ip","table":"filter","chain":"ufw-before-input","handle":17,"expr":[{"counter":{"packets":0,"bytes":0}},{"jump":{"target":"ufw-user-input"}}]}},
            {"rule":{"family":"ip","table":"filter","chain":"ufw-not-local","handle":18,"expr":[{"xt":{"type":"match","name":"addrtype"}},{"counter":{"packets":0,"bytes":0}},{"return":null}]}},
            {"rule":{"family":"ip","table":"filter","chain":"ufw-not-local","handle":19,"expr":[{"counter":{"packets":0,"bytes":0}},{"drop":null}]}},
            {"rule":{"family":"ip","table":"filter","chain":"ufw-user-input","handle":20,"expr":[ALLOWED]}}
            """;
        ForeignRuleset ruleset = ForeignRuleset.Read($$"""{"nftables":[{{Rules.Replace("ALLOWED", allowed, StringComparison.Ordinal)}}]}""");

        ImmutableArray<FirewallBlock> blocks = ForeignFirewall.Review(ruleset, Tables, bridgedPasses: false).Blocks;
        Assert.Equal(dropped, string.Join(", ", blocks.Select(b => b.Traffic)));
        Assert.All(blocks, b => Assert.Equal(("policy drop", "ufw"), (b.Rule, b.Owner)));
    }

    /// <summary>
    /// The rules that Docker 20.10 creates with iptables-nft, as nft lists them, on a host that did not forward packets before. On a host that already did, the
    /// policy is accept.
    /// </summary>
    [Theory]
    [InlineData("drop", "", "guests of kbr-prod to the outside -i, answers from the outside to guests of kbr-prod -o, guests of kbr-prod among themselves -i")]
    [InlineData("drop", "iifname", "answers from the outside to guests of kbr-prod -o")]
    [InlineData("drop", "oifname", "guests of kbr-prod to the outside -i")]
    [InlineData("accept", "", "")]
    public void Docker_drops_what_is_not_its_own_until_it_is_told_by_the_command_that_is_named(string policy, string allowed, string dropped)
    {
        const string Rules = """
            {"chain":{"family":"ip","table":"nat","name":"DOCKER","handle":1}},
            {"chain":{"family":"ip","table":"nat","name":"POSTROUTING","handle":2,"type":"nat","hook":"postrouting","prio":100,"policy":"accept"}},
            {"chain":{"family":"ip","table":"nat","name":"PREROUTING","handle":5,"type":"nat","hook":"prerouting","prio":-100,"policy":"accept"}},
            {"chain":{"family":"ip","table":"nat","name":"OUTPUT","handle":7,"type":"nat","hook":"output","prio":-100,"policy":"accept"}},
            {"rule":{"family":"ip","table":"nat","chain":"DOCKER","handle":4,"expr":[{"match":{"op":"==","left":{"meta":{"key":"iifname"}},"right":"docker0"}},{"counter":{"packets":0,"bytes":0}},{"return":null}]}},
            {"rule":{"family":"ip","table":"nat","chain":"POSTROUTING","handle":3,"expr":[{"match":{"op":"!=","left":{"meta":{"key":"oifname"}},"right":"docker0"}},{"match":{"op":"==","left":{"payload":{"protocol":"ip","field":"saddr"}},"right":{"prefix":{"addr":"172.17.0.0","len":16}}}},{"counter":{"packets":0,"bytes":0}},{"xt":{"type":"target","name":"MASQUERADE"}}]}},
            {"rule":{"family":"ip","table":"nat","chain":"PREROUTING","handle":6,"expr":[{"xt":{"type":"match","name":"addrtype"}},{"counter":{"packets":0,"bytes":0}},{"jump":{"target":"DOCKER"}}]}},
            {"rule":{"family":"ip","table":"nat","chain":"OUTPUT","handle":8,"expr":[{"match":{"op":"!=","left":{"payload":{"protocol":"ip","field":"daddr"}},"right":{"prefix":{"addr":"127.0.0.0","len":8}}}},{"xt":{"type":"match","name":"addrtype"}},{"counter":{"packets":0,"bytes":0}},{"jump":{"target":"DOCKER"}}]}},
            {"chain":{"family":"ip","table":"filter","name":"DOCKER","handle":1}},
            {"chain":{"family":"ip","table":"filter","name":"DOCKER-ISOLATION-STAGE-1","handle":2}},
            {"chain":{"family":"ip","table":"filter","name":"DOCKER-ISOLATION-STAGE-2","handle":3}},
            {"chain":{"family":"ip","table":"filter","name":"FORWARD","handle":6,"type":"filter","hook":"forward","prio":0,"policy":"POLICY"}},
            {"chain":{"family":"ip","table":"filter","name":"DOCKER-USER","handle":7}},
            {"rule":{"family":"ip","table":"filter","chain":"DOCKER-ISOLATION-STAGE-1","handle":16,"expr":[{"match":{"op":"==","left":{"meta":{"key":"iifname"}},"right":"docker0"}},{"match":{"op":"!=","left":{"meta":{"key":"oifname"}},"right":"docker0"}},{"counter":{"packets":0,"bytes":0}},{"jump":{"target":"DOCKER-ISOLATION-STAGE-2"}}]}},
            {"rule":{"family":"ip","table":"filter","chain":"DOCKER-ISOLATION-STAGE-1","handle":4,"expr":[{"counter":{"packets":0,"bytes":0}},{"return":null}]}},
            {"rule":{"family":"ip","table":"filter","chain":"DOCKER-ISOLATION-STAGE-2","handle":17,"expr":[{"match":{"op":"==","left":{"meta":{"key":"oifname"}},"right":"docker0"}},{"counter":{"packets":0,"bytes":0}},{"drop":null}]}},
            {"rule":{"family":"ip","table":"filter","chain":"DOCKER-ISOLATION-STAGE-2","handle":5,"expr":[{"counter":{"packets":0,"bytes":0}},{"return":null}]}},
            {"rule":{"family":"ip","table":"filter","chain":"FORWARD","handle":18,"expr":[{"counter":{"packets":0,"bytes":0}},{"jump":{"target":"DOCKER-USER"}}]}},
            {"rule":{"family":"ip","table":"filter","chain":"FORWARD","handle":15,"expr":[{"counter":{"packets":0,"bytes":0}},{"jump":{"target":"DOCKER-ISOLATION-STAGE-1"}}]}},
            {"rule":{"family":"ip","table":"filter","chain":"FORWARD","handle":14,"expr":[{"match":{"op":"==","left":{"meta":{"key":"oifname"}},"right":"docker0"}},{"xt":{"type":"match","name":"conntrack"}},{"counter":{"packets":0,"bytes":0}},{"accept":null}]}},
            {"rule":{"family":"ip","table":"filter","chain":"FORWARD","handle":13,"expr":[{"match":{"op":"==","left":{"meta":{"key":"oifname"}},"right":"docker0"}},{"counter":{"packets":0,"bytes":0}},{"jump":{"target":"DOCKER"}}]}},
            {"rule":{"family":"ip","table":"filter","chain":"FORWARD","handle":12,"expr":[{"match":{"op":"==","left":{"meta":{"key":"iifname"}},"right":"docker0"}},{"match":{"op":"!=","left":{"meta":{"key":"oifname"}},"right":"docker0"}},{"counter":{"packets":0,"bytes":0}},{"accept":null}]}},
            {"rule":{"family":"ip","table":"filter","chain":"FORWARD","handle":11,"expr":[{"match":{"op":"==","left":{"meta":{"key":"iifname"}},"right":"docker0"}},{"match":{"op":"==","left":{"meta":{"key":"oifname"}},"right":"docker0"}},{"counter":{"packets":0,"bytes":0}},{"accept":null}]}},
            USER-RULE,
            {"rule":{"family":"ip","table":"filter","chain":"DOCKER-USER","handle":8,"expr":[{"counter":{"packets":0,"bytes":0}},{"return":null}]}}
            """;
        string accept = allowed.Length == 0 ? "" : $$$"""
            {"rule":{"family":"ip","table":"filter","chain":"DOCKER-USER","handle":19,"expr":[{"match":{"op":"==","left":{"meta":{"key":"{{{allowed}}}"}},"right":"kbr-prod"}},{"counter":{"packets":24,"bytes":2016}},{"accept":null}]}},
            """;
        ForeignRuleset ruleset = ForeignRuleset.Read($$"""{"nftables":[{{Rules.Replace("USER-RULE,", accept, StringComparison.Ordinal).Replace("POLICY", policy, StringComparison.Ordinal)}}]}""");

        ImmutableArray<FirewallBlock> blocks = ForeignFirewall.Review(ruleset, Tables, bridgedPasses: true).Blocks;
        Assert.Equal(dropped, string.Join(", ", blocks.Select(b => $"{b.Traffic} {b.Next!.Command.Split(' ')[3]}")));
        Assert.All(blocks, b => Assert.Equal(("Docker", "FORWARD", "policy drop"), (b.Owner, b.Chain, b.Rule)));
        Assert.All(blocks, b => Assert.Matches("^iptables -I DOCKER-USER -[io] kbr-prod -j ACCEPT$", b.Next?.Command));
        Assert.True(ruleset.Translates);
    }

    [Fact]
    public void Chains_that_jump_in_circles_are_left()
    {
        ForeignRuleset ruleset = ForeignRuleset.Read(
            """
            {"nftables":[{"chain":{"family":"inet","table":"t","name":"a","hook":"input","policy":"drop"}},{"chain":{"family":"inet","table":"t","name":"b"}},
            {"rule":{"family":"inet","table":"t","chain":"a","expr":[{"jump":{"target":"b"}},{"jump":{"target":"b"}}]}},
            {"rule":{"family":"inet","table":"t","chain":"b","expr":[{"jump":{"target":"b"}}]}},{"rule":{"family":"inet","table":"t","chain":"b","expr":[{"jump":{"target":"b"}}]}}]}
            """);

        Assert.NotEmpty(ruleset.BaseChains);
        Assert.All(ForeignFirewall.Review(ruleset, Tables, bridgedPasses: true).Blocks, b => Assert.Equal("policy drop", b.Rule));
    }

    [Theory]
    [InlineData("")]
    [InlineData("[]")]
    [InlineData("""{"nftables":7}""")]
    [InlineData("""{"nftables":[{"chain":{"family":"inet","table":"t","name":"\ud800","hook":"input"}}]}""")]
    public void A_listing_that_is_not_one_is_an_error_and_nothing_else(string text) => Assert.ThrowsAny<JsonException>(() => ForeignRuleset.Read(text));

    [Fact]
    public void A_name_with_a_backslash_is_a_name() => Assert.Equal(
        @"x\ud800", Assert.Single(ForeignRuleset.Read("""{"nftables":[{"chain":{"family":"inet","table":"t","name":"x\\ud800","hook":"input"}}]}""").BaseChains).Name);

    [Theory]
    [InlineData("""[7, "x", {}, null, {"match":7}, {"match":{}}, {"match":{"op":"==","left":7,"right":{}}}, {"match":{"op":7,"left":{"meta":{"key":"l4proto"}},"right":[{"range":[1]},{"set":{}},{"prefix":1}]}}, {"vmap":7}, {"vmap":{"key":{"meta":{"key":"l4proto"}},"data":{"set":[[],["udp",7],["udp",{}]]}}}, {"jump":7}, {"jump":{"target":"nobody"}}, {"goto":{}}, {"xt":null}]""")]
    [InlineData("""[{"match":{"op":"==","left":{"payload":{"protocol":"udp","field":"dport"}},"right":{"range":["a",1e99]}}},{"drop":null}]""")]
    public void Expressions_of_any_form_are_looked_at_without_a_crash(string expressions)
    {
        string text = $$$"""{"nftables":[{"chain":{"family":"inet","table":"t","name":"a","hook":"input"}},{"rule":{"family":"inet","table":"t","chain":"a","handle":"x","expr":{{{expressions}}}}},{"rule":7},{"chain":{}}]}""";

        Assert.Empty(ForeignFirewall.Review(ForeignRuleset.Read(text), Tables, bridgedPasses: true).Blocks);
    }

    [Theory]
    [InlineData("input", "iifname != eth0 udp dport 4789", "(UDP 4789) on eth1", "eth1 eth2")]
    [InlineData("input", "iifname eth2 tcp dport 7002", "(TCP 7002) on eth2", "eth2")]
    [InlineData("input", "udp dport 4789", "(UDP 4789)", "")]
    [InlineData("forward", "iifname eth1 ct state new", " on eth1", "")]
    public async Task A_link_is_blocked_if_only_it_drops_traffic_between_nodes(string hook, string match, string traffic, string blocked)
    {
        NodeIntent self = Intents.Self with { ClusterPorts = (7001, 7002), UnderlayInterface = "eth0", Links = [End(1), End(2)] };
        DesiredState linked = DesiredStateBuilder.From(Intents.With(Intents.Prod) with { Self = self, Locals = [Intents.Lan] });
        string rules = $"table inet mine {{ chain c {{ type filter hook {hook} priority 0; {match} drop; }} }}";

        FirewallReview review = await ReviewAsync(rules, bridged: false, linked);

        Assert.EndsWith(traffic, Assert.Single(review.Blocks).Traffic, StringComparison.Ordinal);
        Assert.Equal(blocked, string.Join(' ', review.BlockedLinks));

        static LinkEnd End(int n) => new(IPNetwork.Parse($"10.99.{n}.0/24"), IPAddress.Parse($"10.99.{n}.1"), $"eth{n}", 1500);
    }

    private static NftTables Tables { get; } = DesiredStateBuilder.From(Intents.With(Intents.Prod)).State.Nft!;

    /// <summary>An encrypted overlay between three nodes and a nat network with a published port.</summary>
    private static DesiredState Several { get; } = DesiredStateBuilder.From(Intents.With(Intents.Prod with { Encrypted = true, OutboundNat = false, Peers = [], RemoteNics = [] }) with
    {
        Self = Intents.Self with { WireguardPort = 51821 },
        Locals = [Intents.Lan],
        Mesh = new MeshIntent(IPAddress.Parse("100.127.192.1"), 1440, [new MeshPeer("node-b", MeshKey.Make().Public, new IPEndPoint(Intents.Vtep(2), MeshIntent.Port), IPAddress.Parse("100.127.192.2"))]),
    });

    private static DesiredState Clustered(params OverlayIntent[] overlays) => DesiredStateBuilder.From(Intents.With(overlays) with { Self = Intents.Self with { ClusterPorts = (7001, 7002) } });

    private static string Numberless(FirewallBlock block) =>
        System.Text.RegularExpressions.Regex.Replace(block.ToString(), @"rule \d+", "rule N", System.Text.RegularExpressions.RegexOptions.NonBacktracking);

    private static async Task<FirewallBlock[]> BlocksAsync(string rules, bool bridged = false, DesiredState? of = null) =>
        [.. (await ReviewAsync(rules, bridged, of)).Blocks];

    /// <summary>Loads the rules into the kernel and reads them back, so that the test uses the real output of nft.</summary>
    private static async Task<FirewallReview> ReviewAsync(string rules, bool bridged, DesiredState? of)
    {
        await using KernelLab lab = new();
        string ns = lab.AddNamespace("fw");
        string file = Path.Combine(lab.Folder, "rules.nft");
        // This version of nft requires line breaks around a closing brace.
        await File.WriteAllTextAsync(
            file, rules.Replace("; }", ";\n}\n", StringComparison.Ordinal).Replace("} }", "}\n}", StringComparison.Ordinal).Replace("} }", "}\n}", StringComparison.Ordinal)
                .Replace("} chain", "}\nchain", StringComparison.Ordinal).Replace("} table", "}\ntable", StringComparison.Ordinal));
        KernelLab.In(ns, $"nft -f {file}");
        ForeignRuleset ruleset = await new NftProcess(new HomeNamespace(NetworkNamespace.Named(ns)), TimeProvider.System).ReadForeignAsync(CancellationToken.None);
        return ForeignFirewall.Review(ruleset, of is null ? Tables : of.State.Nft, bridged, of);
    }
}
