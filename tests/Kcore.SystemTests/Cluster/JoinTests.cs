using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Cluster;

/// <summary>
/// A join works or is refused, and its nodes agree on one network. Rules on a host stand for its router or firewall.
/// In the tests with NAT, the member has a guest, because its cluster would otherwise change to the mesh.
/// </summary>
public sealed class JoinTests(ITestOutputHelper output)
{
    private const string Router = "10.77.0.200";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);
    private static readonly DaemonSettings OwnKey = new() { Mdns = false, SharedKey = false };

    [Fact]
    public Task A_host_behind_NAT_is_refused_and_joins_by_itself_without_it() => OwnLan.OnAsync(2, output, async lan =>
    {
        LanNode member = lan.Nodes[0], host = lan.Nodes[1];
        await Command.OutputAsync("ip", "-n", host.Namespace, "address", "add", $"{Router}/32", "dev", "eth0");
        await AddChainsAsync(host, $$"""
            chain hide { type nat hook postrouting priority 90; oifname eth0 snat to {{Router}}; }
            chain watch { type filter hook prerouting priority -300; ip daddr {{host.Address}} counter; }
            """);
        await StartAsync(member, host, member.Address);
        await AddGuestAsync(lan, member);

        JoinRefusalInfo refusal = await RefusedAsync(member, host);

        Assert.Equal((JoinReasons.BehindNat, host.Address, Router), (refusal.Reason, refusal.Advertised, refusal.Translated));
        string rules = await Command.OutputAsync("ip", "netns", "exec", host.Namespace, "nft", "list", "table", "ip", "site");
        Assert.Contains("counter packets 0 ", rules, StringComparison.Ordinal);
        await JoinsWithoutChainsAsync(lan, host);
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task A_firewall_that_blocks_only_the_way_back_is_not_called_NAT() => OwnLan.OnAsync(2, output, async lan =>
    {
        LanNode member = lan.Nodes[0], host = lan.Nodes[1];
        await AddChainsAsync(host, "chain closed { type filter hook input priority 0; iifname eth0 ct state new drop; }");
        await StartAsync(member, host, member.Address);

        JoinRefusalInfo refusal = await RefusedAsync(member, host);

        Assert.Equal((JoinReasons.Unreachable, host.Address, null), (refusal.Reason, refusal.Advertised, refusal.Translated));
        Assert.DoesNotContain("NAT", refusal.Text, StringComparison.Ordinal);
        await JoinsWithoutChainsAsync(lan, host);
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task A_member_behind_NAT_admits_no_host_that_cannot_reach_its_address() => OwnLan.OnAsync(2, output, async lan =>
    {
        LanNode member = lan.Nodes[0], host = lan.Nodes[1];
        await Command.OutputAsync("ip", "-n", member.Namespace, "address", "add", $"{Router}/32", "dev", "eth0");
        await AddChainsAsync(member, $$"""
            chain hide { type filter hook prerouting priority -300; iifname eth0 ip daddr {{member.Address}} drop; }
            chain show { type nat hook prerouting priority -110; ip daddr {{Router}} dnat to {{member.Address}}; }
            """);
        await StartAsync(member, host, Router);
        await AddGuestAsync(lan, member);

        JoinRefusalInfo refusal = await RefusedAsync(member, host);

        Assert.Equal((JoinReasons.MemberBehindNat, member.Address, Router), (refusal.Reason, refusal.Advertised, refusal.Translated));
        await JoinsWithoutChainsAsync(lan, member);
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task The_first_join_chooses_the_network_and_later_ones_follow_it() => OwnLan.OnAsync(3, output, async lan =>
    {
        LanNode first = lan.Nodes[0], second = lan.Nodes[1], third = lan.Nodes[2];
        LinkSwitch inner = await LinkSwitch.CreateAsync(lan, 1, lan.Nodes);
        first.Start(new DaemonSettings());
        await first.AnswersAsync(Timeout);

        second.Start(new DaemonSettings { Join = [inner.AddressOf(first)] });
        await NodeLan.OneClusterAsync([first, second], Timeout);
        Assert.Equal([inner.AddressOf(first), inner.AddressOf(second)], (await first.StatusAsync()).Members.Select(m => m.Address));

        third.Start(new DaemonSettings { Join = [first.Address] });
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        Assert.Equal(lan.Nodes.Select(inner.AddressOf), (await first.StatusAsync()).Members.Select(m => m.Address));
    });

    private static async Task StartAsync(LanNode member, LanNode host, string contact)
    {
        member.Start(OwnKey);
        host.Start(OwnKey with { Join = [contact] });
        await member.AnswersAsync(Timeout);
        await host.AnswersAsync(Timeout);
    }

    private static async Task AddGuestAsync(NodeLan lan, LanNode member)
    {
        (await member.KctlAsync("create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait")).OrThrow();
        await lan.AttachAsync(member, "private", "guest");
    }

    /// <summary>Installs the host with the member's token, and checks that the command fails and the host stays outside.</summary>
    private static async Task<JoinRefusalInfo> RefusedAsync(LanNode member, LanNode host)
    {
        string token = (await member.KctlAsync("cluster", "token")).OrThrow().Stdout.Trim();

        KctlResult install = await host.KctlAsync(["node", "install", "--token", token], Timeout);

        JoinRefusalInfo? refusal = (await host.StatusAsync()).JoinRefusal;
        Assert.True(install.ExitCode == 4 && refusal is not null, install.ToString());
        Assert.Contains(refusal.Text, install.Stderr, StringComparison.Ordinal);
        Assert.Single((await member.StatusAsync()).Members);
        return refusal;
    }

    private static Task AddChainsAsync(LanNode node, string chains) => Netns.NftAsync(node.Namespace, $"table ip site {{\n{chains}\n}}\n");

    private static async Task JoinsWithoutChainsAsync(NodeLan lan, LanNode node)
    {
        await Command.OutputAsync("ip", "netns", "exec", node.Namespace, "nft", "delete", "table", "ip", "site");
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        StatusReport status = await lan.Nodes[1].StatusAsync();
        Assert.Null(status.JoinRefusal);
        Assert.Null(status.Mesh);
    }
}
