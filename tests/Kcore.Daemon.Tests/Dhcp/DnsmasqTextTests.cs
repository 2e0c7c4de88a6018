using System.Net;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dhcp;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Dataplane;

namespace Kcore.Daemon.Tests.Dhcp;

public sealed class DnsmasqTextTests
{
    private static readonly DnsmasqFiles Files = new("/run/kcore/dhcp");
    private static readonly IPAddress Gateway = IPAddress.Parse("10.99.0.1");
    private static readonly DhcpServer Lan = new(
        "lan", "kbr-lan", 12, Gateway, 24, new GuestRange(IPAddress.Parse("10.99.0.100"), IPAddress.Parse("10.99.0.199"), Gateway), 1500,
        [Reserve("web-01", 1, "10.99.0.100"), Reserve("db", 2, "10.99.0.101")]);

    [Fact]
    public void The_configuration_is_exactly_this_034_035_038() => Assert.Equal(
        """
        # Network 'lan' of Kcore, on kbr-lan (index 12). Written by kcored.
        port=0
        interface=kbr-lan
        except-interface=lo
        bind-dynamic
        no-hosts
        no-ping
        dhcp-authoritative
        dhcp-lease-max=256
        dhcp-range=10.99.0.100,10.99.0.199,255.255.255.0,12h
        dhcp-option=option:router,10.99.0.1
        dhcp-option=option:dns-server,10.99.0.1
        dhcp-option=option:mtu,1500
        dhcp-option=option:domain-name,lan.kcore.internal
        dhcp-optsfile=/run/kcore/dhcp/lan.settings
        dhcp-hostsfile=/run/kcore/dhcp/lan.hosts
        dhcp-leasefile=/run/kcore/dhcp/lan.leases
        pid-file=
        log-facility=/run/kcore/dhcp/lan.log
        quiet-dhcp

        """,
        DnsmasqText.Configuration(Lan, Files, null));

    [Fact]
    public void On_an_overlay_only_the_guests_of_this_node_get_an_answer()
    {
        DataplaneIntent intent = Intents.With(
            Intents.Prod with { Dhcp = true, LocalNics = [Intents.Tap("web", 1)] },
            Intents.Prod with { Name = "static", LocalNics = [Intents.Tap("web", 1)] },
            Intents.Prod with { Name = "unused", Dhcp = true, LocalNics = [] });

        ServedNetwork served = Assert.Single(ServedNetwork.Of(intent));
        DhcpServer server = served.ServerOn(7);
        string configuration = DnsmasqText.Configuration(server, Files, null);
        Assert.Contains($"\ndhcp-range={Intents.Prod.Gateway.ToString()[..^1]}0,static,255.255.255.0,12h\n", configuration, StringComparison.Ordinal);
        Assert.EndsWith("\ndhcp-ignore=tag:!known\ndhcp-broadcast\n", configuration, StringComparison.Ordinal);
        Assert.Contains("\ndhcp-option=option:mtu,1450\n", configuration, StringComparison.Ordinal);
        Assert.Equal("web", Assert.Single(server.Reservations).Name);
        Assert.Empty(ServedNetwork.Of(intent with { Self = intent.Self with { VxlanDisabled = true } }));
    }

    [Fact]
    public void A_network_with_IPv6_has_reservations_for_both_and_its_guests_choose_no_address()
    {
        DhcpServer server = Lan with
        {
            Prefix6 = IPNetwork.Parse("fd00:1:2:3::/64"),
            Identity = 0xabcd,
            Reservations = [Reserve("web-01", 1, "10.99.0.100") with { Address6 = IPAddress.Parse("fd00:1:2:3::a63:64") }],
        };

        Assert.EndsWith(
            """

            dhcp-range=fd00:1:2:3::,static,64,12h
            enable-ra
            ra-param=kbr-lan,mtu:1500,60,1800
            dhcp-duid=32473,0000abcd
            dhcp-option=option6:dns-server,[fd00:1:2:3::a63:1]
            quiet-dhcp6
            quiet-ra

            """,
            DnsmasqText.Configuration(server, Files, null),
            StringComparison.Ordinal);
        Assert.Equal(
            "option:domain-search,lan.kcore.internal,home.arpa\noption6:domain-search,lan.kcore.internal,home.arpa\n",
            (server with { Search = ["home.arpa"] }).Settings);
        Assert.Equal("52:54:00:00:00:01,[fd00:1:2:3::a63:64],10.99.0.100,web-01\n", DnsmasqText.Hosts(server));
        string[] leases = ["1764000000 52:54:00:00:00:99 10.99.0.100 old *", "duid 00:01", "1764000000 1 fd00:1:2:3::a63:64 old 00:02", "1764000000 1 fd00:1:2:3::a63:65 db 00:03"];
        Assert.Equal([leases[0], leases[2]], DnsmasqText.StaleLeases(leases, server));
    }

    [Fact]
    public void Every_NIC_is_a_line_with_MAC_address_and_name_036() => Assert.Equal(
        "52:54:00:00:00:01,10.99.0.100,web-01\n52:54:00:00:00:02,10.99.0.101,db\n",
        DnsmasqText.Hosts(Lan));

    [Theory]
    [InlineData("12h")]
    [InlineData("100")]
    [InlineData("ignore")]
    [InlineData("INFINITE")]
    [InlineData("-a")]
    [InlineData("_a")]
    public void A_name_dnsmasq_would_take_for_something_else_is_left_out(string name) =>
        Assert.Equal("52:54:00:00:00:01,10.99.0.100\n", DnsmasqText.Hosts(Lan with { Reservations = [Reserve(name, 1, "10.99.0.100")] }));

    [Fact]
    public void Another_bridge_of_the_same_name_makes_another_configuration() => Assert.NotEqual(
        DnsmasqText.Version(DnsmasqText.Configuration(Lan, Files, null)),
        DnsmasqText.Version(DnsmasqText.Configuration(Lan with { BridgeIndex = 13 }, Files, null)));

    [Fact]
    public void A_lease_that_keeps_a_reserved_address_from_its_owner_is_stale()
    {
        string[] leases =
        [
            "1764000000 52:54:00:00:00:01 10.99.0.100 web-01 01:52:54:00:00:00:01",
            "1764000000 52:54:00:00:00:99 10.99.0.101 old *",
            "1764000000 52:54:00:00:00:98 10.99.0.150 * *",
            "duid 00:01",
            "nonsense",
        ];

        Assert.Equal([leases[1]], DnsmasqText.StaleLeases(leases, Lan));
    }

    [Fact]
    public void A_unit_is_named_after_the_network_and_comes_back_when_it_ends_070()
    {
        ProgramDescription server = Lan.Describe("/run/kcore/dhcp/lan.0.conf");
        string[] arguments = [.. SystemdSupervisor.TransientArguments(server)];

        Assert.Equal("kcore-dhcp-lan.service", server.Unit);
        Assert.Superset(
            new HashSet<string>
            {
                "--unit=kcore-dhcp-lan.service", "--service-type=exec", "--property=After=kcore-bridge-lan.service",
                "--property=Restart=always", "--property=RestartSec=500ms", "--property=StartLimitIntervalSec=0",
            },
            arguments.ToHashSet());
        Assert.Equal(["--keep-in-foreground", "--conf-file=/run/kcore/dhcp/lan.0.conf"], arguments[^2..]);
    }

    [Theory]
    [InlineData("/usr/sbin/dnsmasq", "/run/kcore/dhcp/lan.0.conf", true)]
    [InlineData("/usr/sbin/dnsmasq", "/run/other/dhcp/lan.0.conf", false)]
    [InlineData("/usr/sbin/dnsmasq", "/run/kcore/dhcp/lan2.0.conf", false)]
    [InlineData("/usr/bin/less", "/run/kcore/dhcp/lan.0.conf", false)]
    public void The_server_of_a_network_is_recognised_with_any_version_of_its_configuration(string program, string configuration, bool expected) => Assert.Equal(
        expected,
        Lan.Describe("/run/kcore/dhcp/lan.1.conf").IsRunningAs([program, "--keep-in-foreground", $"--conf-file={configuration}"]));

    private static Reservation Reserve(string name, int host, string address) => new($"a{host}", name, Intents.Mac(host), IPAddress.Parse(address));
}
