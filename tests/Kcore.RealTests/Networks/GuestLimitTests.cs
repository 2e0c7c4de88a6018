using Kcore.RealTests.Hosts;

namespace Kcore.RealTests.Networks;

/// <summary>
/// The limits of guests need modules that a kernel may lack: the expression socket, the family arp and the classifier bpf.
/// </summary>
public sealed class GuestLimitTests(RealCluster cluster, ITestOutputHelper output) : RealTest(cluster, output)
{
    public static TheoryData<int> Debian12And13 => [0, 1];

    [Theory]
    [MemberData(nameof(Debian12And13))]
    public async Task A_guest_has_no_privilege_of_its_host_until_a_rule_names_the_target(int number)
    {
        RealHost host = Cluster.Hosts[number];
        await CreateNetworkAsync(host, "apart", "--type vxlan --gateway-ip 10.252.0.1 --isolated");
        await CreateGuestAsync(host, "hermit", "apart");
        await CreateGuestAsync(host, "client", "private");
        await ServeAsync(host, "wide", "7000");
        await ServeAsync(host, "narrow", "7001,bind=10.252.0.1");
        await ServeAsync(H3, "mounts", "7002");

        await host.UntilAsync(Ask("hermit", "10.252.0.1:7001"));
        await RefusedAsync(host, Ask("hermit", "10.252.0.1:7000"));
        Assert.NotEqual("700", await host.UntilAsync(Ask("client", $"{H3.Address}:7002,sourceport=700")));
        await RefusedAsync(host, Ask("client", $"{H3.Address}:2049"));
        await host.UntilAsync("kctl status | grep 'The guest client may not connect to the NFS server'");

        await ChangeAsync(
            host,
            $"kctl create group both --member hermit --member client --outgoing host:7000 --outgoing {H3.Address}",
            "kctl delete group both");
        await host.UntilAsync(Ask("hermit", "10.252.0.1:7000"));
        Assert.Equal("701", await host.UntilAsync(Ask("client", $"{H3.Address}:7002,sourceport=701")));
    }

    [Theory]
    [MemberData(nameof(Debian12And13))]
    public async Task A_group_holds_at_a_forwarded_port_and_without_the_tables(int number)
    {
        RealHost host = Cluster.Hosts[number], other = Cluster.Hosts[1 - number];
        await ChangeAsync(host, $"kctl create group db --member db --allow {H3.Address}:7000 --allow web:7000", "kctl delete group db");
        string db = await CreateGuestAsync(host, "db", "private");
        await CreateGuestAsync(host, "web", "private");
        await CreateGuestAsync(host, "stranger", "private");
        await ServeAsync(host, "db", "7000", "ip netns exec db");
        await ChangeAsync(host, "kctl publish 7070:db:7000", "kctl unpublish 7070");

        await host.UntilAsync(Ask("web", $"{db}:7000"));
        foreach (RealHost entrance in (RealHost[])[host, other])
        {
            await H3.UntilAsync($"socat -T 20 -u TCP4:{entrance.Address}:7070,connect-timeout=20 -");
            await Cluster.Lan.RunAsync($"! socat -T 5 -u TCP4:{entrance.Address}:7070,connect-timeout=5 -");
        }

        await ChangeAsync(host, "systemctl stop kcored; nft flush ruleset", "systemctl start kcored");
        await RefusedAsync(host, Ask("stranger", $"{db}:7000"));
        await host.RunAsync("systemctl start kcored");
        await host.UntilAsync(Ask("web", $"{db}:7000"));
        await RefusedAsync(host, Ask("stranger", $"{db}:7000"));
    }

    [Theory]
    [MemberData(nameof(Debian12And13))]
    public async Task A_second_NIC_does_not_answer_for_the_advertised_address(int number)
    {
        RealHost host = Cluster.Hosts[number];
        await ChangeAsync(
            host, "ip link set eth1 up; ip address add 172.20.9.1/24 dev eth1", "ip address flush dev eth1; ip link set eth1 down");

        await host.UntilAsync($"nft list table arp kcore | grep -F '\"eth1\" . {host.Address}'");

        Assert.Contains("@silent drop", await host.RunAsync("nft list chain arp kcore requests"), StringComparison.Ordinal);
    }

    private static string Ask(string guest, string target) => $"ip netns exec {guest} socat -T 5 -u TCP4:{target},connect-timeout=5 -";

    private static async Task RefusedAsync(RealHost host, string script) => Assert.NotEqual(0, (await host.TryAsync(script)).ExitCode);

    /// <summary>The service answers with the source port of its client.</summary>
    private Task<string> ServeAsync(RealHost host, string name, string port, string prefix = "") => ChangeAsync(
        host,
        $"systemd-run --quiet --collect --unit {name} {prefix} socat TCP4-LISTEN:{port},reuseaddr,fork SYSTEM:'printenv SOCAT_PEERPORT'",
        $"systemctl stop {name}");
}
