using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane.HostBridges;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dataplane;

public sealed class HostBridgeRulesTests
{
    private static readonly NodeId Low = new(1), Self = new(2), High = new(3);
    private static readonly IPAddress Gateway = IPAddress.Parse("192.0.2.1"), NodeA = IPAddress.Parse("192.0.2.11"), NodeB = IPAddress.Parse("192.0.2.12");
    private static readonly WantedLan Wanted = new("uid", null, new LanDevice("eth0", LanDeviceUse.HostCard));
    private static readonly LanBridge Proven = new("lan", "uid", null, "eth0", "kbr-lan") { IsProven = true };
    private static readonly LanHost Booted = new() { IsCardFree = true }, Ready = Booted with { IsCatalogCurrent = true };
    private static readonly LanHost Moved = new() { IsMoved = true, IsCatalogCurrent = true };
    private static readonly HostCard Card = new("eth0", new(CardClient.Dhclient), NodeA, IsLeased: true);

    [Fact]
    public void Only_the_first_move_waits_for_the_cluster()
    {
        Assert.Equal(LanBridgeStep.None, LanBridgeRule.Next(Wanted, null, Booted));
        Assert.Equal(LanBridgeStep.Move, LanBridgeRule.Next(Wanted, null, Ready));
        Assert.Equal(LanBridgeStep.Restore, LanBridgeRule.Next(Wanted, Proven, Booted));
        Assert.Equal(LanBridgeStep.None, LanBridgeRule.Next(Wanted with { Device = new LanDevice("eth1", LanDeviceUse.SpareCard) }, null, Ready));
    }

    [Fact]
    public void A_move_without_a_result_is_undone()
    {
        Assert.Equal(LanBridgeStep.Abort, LanBridgeRule.Next(Wanted, Proven with { IsProven = false }, Booted));
        Assert.Equal(LanBridgeStep.Abort, LanBridgeRule.Next(Wanted, Proven, Moved with { IsOnTrial = true }));
    }

    [Fact]
    public void A_failure_stays_until_the_network_changes()
    {
        LanBridge failed = Proven with { Failure = "no other node answered" };
        Assert.Equal(LanBridgeStep.None, LanBridgeRule.Next(Wanted, failed, Ready));
        Assert.Equal(LanBridgeStep.None, LanBridgeRule.Next(null, failed, Booted));
        Assert.Equal(LanBridgeStep.Forget, LanBridgeRule.Next(null, failed, Ready));
        Assert.Equal(LanBridgeStep.Forget, LanBridgeRule.Next(Wanted with { Uid = "new" }, failed, Ready));
        Assert.Equal(LanBridgeStep.Forget, LanBridgeRule.Next(Wanted with { Uplink = "eth1" }, failed, Ready));
    }

    [Fact]
    public void The_address_returns_only_if_the_network_is_gone_or_names_another_card()
    {
        WantedLan other = Wanted with { Device = new LanDevice("eth1", LanDeviceUse.HostCard) };
        Assert.Equal(LanBridgeStep.Repair, LanBridgeRule.Next(other, Proven, Moved));
        Assert.Equal(LanBridgeStep.Repair, LanBridgeRule.Next(new WantedLan("uid", "eth0", new LanDevice("kbr-lan", LanDeviceUse.HostBridge)), Proven, Moved));
        Assert.Equal(LanBridgeStep.Return, LanBridgeRule.Next(other with { Uplink = "eth1" }, Proven, Moved));
        Assert.Equal(LanBridgeStep.Return, LanBridgeRule.Next(null, Proven, Moved));
        Assert.Equal(LanBridgeStep.None, LanBridgeRule.Next(null, Proven, Moved with { IsCatalogCurrent = false }));
        Assert.Equal(LanBridgeStep.Forget, LanBridgeRule.Next(Wanted, Proven, Ready with { IsCardFree = false }));
    }

    [Fact]
    public void A_node_waits_for_live_nodes_with_lower_ids_and_for_every_moving_node()
    {
        Assert.Equal(BridgeTurns.Announcing, TurnAfter(new BridgeClaim(High, false, true), new BridgeClaim(Low, false, IsAlive: false)));
        Assert.InRange(TurnAfter(new BridgeClaim(Low, false, true)), BridgeTurns.Timeout, BridgeTurns.Timeout * 1.1);
        Assert.InRange(TurnAfter(new BridgeClaim(High, IsMoving: true, IsAlive: false)), BridgeTurns.Timeout, BridgeTurns.Timeout * 1.1);
        Assert.InRange(TurnAfter(new BridgeClaim(High, true, false), new BridgeClaim(Low, false, true)), BridgeTurns.Timeout * 2, BridgeTurns.Timeout * 2.1);
        Assert.True(BridgeTurns.Timeout > LanBridgeTrial.Limit);
    }

    [Fact]
    public void Nodes_move_one_at_a_time_whenever_they_start()
    {
        for (int seed = 0; seed < 200; seed++)
        {
            var random = new Random(seed);
            (BridgeTurns Turns, int Start, int Duration)[] nodes =
                [.. Enumerable.Range(0, 5).Select(n => (new BridgeTurns(new NodeId((ulong)n + 1)), random.Next(40), random.Next(1, 100)))];
            int?[] began = new int?[nodes.Length];
            List<BridgeClaim[]> history = [[], []];

            // A tick is 250 ms, and a fact needs two of them to arrive.
            for (int tick = 0; tick < 1000; tick++)
            {
                List<BridgeClaim> claims = [];
                for (int n = 0; n < nodes.Length; n++)
                {
                    var id = new NodeId((ulong)n + 1);
                    if (tick >= nodes[n].Start && !(tick >= began[n] + nodes[n].Duration))
                    {
                        began[n] ??= nodes[n].Turns.IsOwnTurn([.. history[^2].Where(c => c.Node != id)], TimeSpan.FromSeconds(tick / 4.0)) ? tick : null;
                        claims.Add(new BridgeClaim(id, began[n] is not null, IsAlive: true));
                    }
                }

                Assert.True(claims.Count(c => c.IsMoving) <= 1, $"seed {seed}");
                history.Add([.. claims]);
            }

            Assert.DoesNotContain(null, began);
        }
    }

    [Fact]
    public void A_host_must_keep_its_gateway_and_one_node()
    {
        Reach before = Of(Answer.Arp, Answer.Echo, Answer.Echo);
        Assert.Null(Of(Answer.Arp, Answer.None, Answer.Echo).LossSince(before));
        Assert.Equal("the gateway 192.0.2.1 did not answer", Of(Answer.None, Answer.Echo, Answer.Echo).LossSince(before));
        Assert.Equal("no other node answered", Of(Answer.Arp, Answer.Arp, Answer.None).LossSince(before));
        Assert.Equal("the default route via 192.0.2.1 was missing", (before with { Gateway = null }).LossSince(before));
        Assert.Null(Of(Answer.None, Answer.None, Answer.None).LossSince(Of(Answer.None, Answer.None, Answer.None)));

        static Reach Of(Answer gateway, Answer a, Answer b) =>
            new(Gateway, ImmutableDictionary<IPAddress, Answer>.Empty.Add(Gateway, gateway).Add(NodeA, a).Add(NodeB, b));
    }

    [Fact]
    public void A_card_that_cannot_move_is_refused_with_the_cause()
    {
        Assert.Null(Card.ObstacleWithoutConfirmation("kbr-lan"));
        Assert.Contains("Wi-Fi", (Card with { IsWireless = true }).Obstacle("kbr-lan")?.Cause, StringComparison.Ordinal);
        Assert.Contains("DHCP client", (Card with { Users = new(CardClient.None) }).Obstacle("kbr-lan")?.Cause, StringComparison.Ordinal);
        HostCard byManager = Card with { Users = new(CardClient.NetworkManager) };
        Assert.Contains("NetworkManager", byManager.Obstacle("kbr-lan")?.Cause, StringComparison.Ordinal);
        HostCard fixedByManager = Card with { Users = new(CardClient.NetworkManager), IsLeased = false };
        Assert.Null(fixedByManager.Obstacle("kbr-lan"));
        Assert.NotNull(fixedByManager.ObstacleWithoutConfirmation("kbr-lan"));
    }

    [Fact]
    public void A_released_card_moves_again_unless_the_host_has_put_it_into_another_bridge()
    {
        Assert.Equal(LanBridgeStep.Restore, LanBridgeRule.Next(Wanted, Proven, Booted with { IsMoved = true, IsReleased = true }));
        Assert.Equal(LanBridgeStep.Return, LanBridgeRule.Next(Wanted, Proven, Moved with { IsReleased = true }));
    }

    [Fact]
    public void A_card_waits_for_ifup_and_for_some_time_for_its_address()
    {
        HostCard bare = Card with { Address = null, IsLeased = false }, late = bare with { BareFor = HostCard.AddressWithin };
        HostCard[] waiting = [bare, late with { IsSwitchedOff = true }, late with { Users = CardUsers.Parse("busy\n", "eth0") }];
        Assert.All(waiting, card => Assert.True(card.ObstacleWithoutConfirmation("kbr-lan")?.IsPassing));
        Assert.Null(late.ObstacleWithoutConfirmation("kbr-lan"));
    }

    [Theory]
    [InlineData("vrrp eth0", "VRRP (keepalived)")]
    [InlineData("socket raw 192.0.2.11%eth0:112", "VRRP (keepalived)")]
    [InlineData("socket raw [::]:112", "VRRP (keepalived)")]
    [InlineData("socket raw 0.0.0.0:112\nvrrp eth1", null)]
    [InlineData("socket raw 0.0.0.0:112\nsocket raw 192.0.2.11%eth1:112", null)]
    [InlineData("stacked macvlan shim", "the macvlan device shim")]
    [InlineData("socket udp 0.0.0.0%eth0:67", "a DHCP server")]
    [InlineData("socket tcp *%eth0:22", "the server on TCP port 22")]
    [InlineData("socket udp 192.0.2.11%eth0:68\nsocket tcp [fe80::1]%eth0:53\nsocket udp 0.0.0.0%kbr-default:67", null)]
    public void What_needs_the_card_itself_is_refused_with_the_lines_for_a_bridge(string users, string? dependant)
    {
        HostCard card = Card with { Users = CardUsers.Parse($"client dhclient\n{users}\n", "eth0") };
        Assert.Equal(dependant, card.Users.Dependant);
        Assert.Equal(dependant is null ? null : true, card.Obstacle("kbr-lan")?.WayOut.Contains("bridge_ports", StringComparison.Ordinal));
    }

    [Fact]
    public void The_bridge_gets_the_configuration_and_the_IAID_of_its_card()
    {
        string[] files = ["[Match]\nName=en* \\\n eth0\n\n[Network]\n# DHCP=no\nDHCP=yes\nVLAN = eth0.20\n", "Ignored=yes\n[Route]\nGateway=192.0.2.1"];
        uint? iaid = NetworkdConfiguration.IaidOf(["ADDRESS=192.0.2.11", "CLIENTID=ff0000010200020000ab11"]);
        Assert.EndsWith(
            "\n[Match]\nName=kbr-lan\n[DHCPv4]\nIAID=258\n[Network]\nDHCP=yes\n[Route]\nGateway=192.0.2.1\n",
            NetworkdConfiguration.ForBridge("kbr-lan", "eth0", files, iaid),
            StringComparison.Ordinal);
        Assert.Null(NetworkdConfiguration.IaidOf(["CLIENTID=01020000770001"]));
        Assert.Equal(0xabcu, NetworkdConfiguration.IaidOf(["CLIENTID=01020000770001", "DHCP6_CLIENT_IAID=0xabc"]));
    }

    [Theory]
    [InlineData("RoutingPolicyRule", "IncomingInterface=eth0", "IncomingInterface=kbr-lan")]
    [InlineData("RoutingPolicyRule", "OutgoingInterface = eth0", "OutgoingInterface=kbr-lan")]
    [InlineData("RoutingPolicyRule", "OutgoingInterface=eth0.20", null)]
    [InlineData("Route", "MultiPathRoute=fe80::1@eth0", "MultiPathRoute=fe80::1@kbr-lan")]
    [InlineData("Route", "MultiPathRoute=192.0.2.1@eth0\t10", "MultiPathRoute=192.0.2.1@kbr-lan 10")]
    [InlineData("Route", "MultiPathRoute=192.0.2.1@eth01 10", null)]
    [InlineData("Route", "MultiPathRoute=192.0.2.1 10", null)]
    [InlineData("Network", "BindCarrier=eth0", null)]
    public void Rules_and_next_hops_name_the_bridge_instead_of_its_card(string section, string line, string? changed) =>
        Assert.Equal(changed ?? line, NetworkdConfiguration.ForBridge("kbr-lan", "eth0", [$"[{section}]\n{line}"], null).Split('\n')[^2]);

    [Fact]
    public void No_file_of_a_card_makes_the_bridge_match_another_device()
    {
        string[] lines = ["[Match]", " [Match] ", "[Network]", "Name=eth0", "DHCP=yes", "DNS=192.0.2.1 \\", "\\", "# comment \\", "", "[", "VLAN=v"];
        for (int seed = 0; seed < 2000; seed++)
        {
            var random = new Random(seed);
            string[] files = [string.Join('\n', random.GetItems(lines, 8)), string.Join('\n', random.GetItems(lines, 4))];
            string[] result = NetworkdConfiguration.ForBridge("kbr-lan", "eth0", files, null).Split('\n');
            Assert.True(result.Count(l => l == "[Match]") == 1 && result[3] is "" or ['[', .., ']'], $"seed {seed}");
            Assert.DoesNotContain(result, l => l.EndsWith('\\'));
        }
    }

    private static TimeSpan TurnAfter(params BridgeClaim[] others)
    {
        var turns = new BridgeTurns(Self);
        return Enumerable.Range(0, 1000).Select(second => TimeSpan.FromSeconds(second)).First(now => turns.IsOwnTurn(others, now));
    }
}
