using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Vms.Seed;

namespace Kcore.Daemon.Tests.Vms.Seed;

public sealed class SeedTextTests
{
    private static readonly PhysicalAddress Mac = PhysicalAddress.Parse("52:54:00:0b:9d:9f");
    private static readonly SeedNic Overlay = Static("10.250.0.3", "10.250.0.1", "prod");
    private static readonly SeedNic Lan = new(Mac, 1500, null);

    [Fact]
    public void A_new_guest_uses_its_MAC_as_client_id() => Assert.True(DhcpIdentity.IsMac(DhcpIdentity.NewInstance(7)));

    [Fact]
    public void A_VM_with_a_fixed_address_gets_these_files()
    {
        SeedText seed = SeedText.For("web-01", "de45f78ef1a8a4dcb920eff18dea5492", [Overlay], ["ssh-ed25519 AAAA me@laptop"], null);

        Assert.Equal("instance-id: de45f78ef1a8a4dcb920eff18dea5492\nlocal-hostname: web-01\n", seed.MetaData);
        Assert.Equal("#cloud-config\nssh_pwauth: false\nssh_authorized_keys:\n  - \"ssh-ed25519 AAAA me@laptop\"\n", seed.UserData);
        Assert.StartsWith(
            "#cloud-config-archive\n- type: text/cloud-config\n  content: |\n"
                + "    #cloud-config\n    updates:\n      network:\n        when: [boot]\n- type: text/cloud-boothook\n",
            seed.VendorData,
            StringComparison.Ordinal);
        Assert.Equal(
            """
            version: 2
            ethernets:
              nic0:
                match:
                  macaddress: "52:54:00:0b:9d:9f"
                set-name: eth0
                mtu: 1450
                dhcp4: false
                dhcp6: false
                accept-ra: false
                addresses:
                  - 10.250.0.3/24
                routes:
                  - to: 0.0.0.0/0
                    via: 10.250.0.1
                nameservers:
                  search: ["prod.kcore.internal"]
                  addresses: [10.250.0.1]

            """,
            seed.NetworkConfig);
    }

    [Fact]
    public void A_VM_on_a_network_with_IPv6_has_two_addresses_and_two_default_routes()
    {
        SeedNic nic = Overlay with { Address = Overlay.Address! with { Ipv6 = new SeedAddress(IPAddress.Parse("fd00::afa:3"), 64, IPAddress.Parse("fd00::afa:1")) } };

        Assert.Contains(
            """
                addresses:
                  - 10.250.0.3/24
                  - "fd00::afa:3/64"
                routes:
                  - to: 0.0.0.0/0
                    via: 10.250.0.1
                  - to: "::/0"
                    via: "fd00::afa:1"
                nameservers:
            """,
            SeedText.For("web-01", "id", [nic], [], null).NetworkConfig,
            StringComparison.Ordinal);
        Assert.Equal(2, SeedText.For("a", "b", [nic, nic], [], null).NetworkConfig.Split("via:").Length - 1);
    }

    [Fact]
    public void The_host_name_has_no_underscore() =>
        Assert.EndsWith("\nlocal-hostname: web-01-old\n", SeedText.For("web_01_old", "id", [], [], null).MetaData, StringComparison.Ordinal);

    [Fact]
    public void Only_the_first_NIC_gets_a_default_route_and_a_name_server()
    {
        string network = SeedText.For("a", "b", [Overlay, Static("10.251.0.3", "10.251.0.1", "back"), Lan], [], null).NetworkConfig;

        Assert.Single(network.Split('\n'), line => line.Contains("via:", StringComparison.Ordinal));
        Assert.Single(network.Split('\n'), line => line.Contains("nameservers:", StringComparison.Ordinal));
        Assert.Contains("search: [\"prod.kcore.internal\", \"back.kcore.internal\"]", network, StringComparison.Ordinal);
        Assert.EndsWith("    dhcp4: true\n    dhcp4-overrides:\n      route-metric: 1002\n      use-dns: false\n      use-routes: false\n", network, StringComparison.Ordinal);
    }

    [Fact]
    public void The_domains_of_the_host_follow_those_of_all_networks()
    {
        SeedNic first = Overlay with { Search = ["home.arpa"] }, second = first with { Domain = "back.kcore.internal" };

        Assert.Contains(
            "search: [\"prod.kcore.internal\", \"back.kcore.internal\", \"home.arpa\"]\n",
            SeedText.For("a", "b", [first, second], [], null).NetworkConfig,
            StringComparison.Ordinal);
    }

    [Fact]
    public void Domains_are_written_only_together_with_a_name_server()
    {
        SeedNic nat = Lan with { Domain = "default.kcore.internal" };

        Assert.EndsWith("    dhcp4: true\n", SeedText.For("a", "b", [nat], [], null).NetworkConfig, StringComparison.Ordinal);
        Assert.Contains(
            "    dhcp4: true\n    nameservers:\n      search: [\"default.kcore.internal\", \"prod.kcore.internal\"]\n      addresses: [10.250.0.1]\n",
            SeedText.For("a", "b", [nat, Overlay], [], null).NetworkConfig,
            StringComparison.Ordinal);
        Assert.DoesNotContain("nameservers", SeedText.For("a", "b", [Lan, Overlay], [], null).NetworkConfig, StringComparison.Ordinal);
    }

    [Fact]
    public void A_fixed_address_in_a_LAN_comes_with_the_name_servers_of_the_host_and_the_router()
    {
        var address = new SeedAddress(IPAddress.Parse("192.168.41.20"), 24, IPAddress.Parse("192.168.41.1"));
        SeedNic office = Lan with { Address = address.InLan([IPAddress.Parse("192.168.41.2")]) }, nat = Lan with { Domain = "default.kcore.internal" };

        Assert.EndsWith(
            "      - 192.168.41.20/24\n    routes:\n      - to: 0.0.0.0/0\n        via: 192.168.41.1\n"
            + "    nameservers:\n      addresses: [192.168.41.2, 192.168.41.1]\n",
            SeedText.For("a", "b", [office], [], null).NetworkConfig,
            StringComparison.Ordinal);
        Assert.Contains("addresses: [10.250.0.1]", SeedText.For("a", "b", [nat, office, Overlay], [], null).NetworkConfig, StringComparison.Ordinal);
    }

    [Fact]
    public void User_data_replaces_the_keys_and_no_NIC_is_no_fault()
    {
        SeedText seed = SeedText.For("a", "b", [], ["key"], "#!/bin/sh\n");

        Assert.Equal("#!/bin/sh\n", seed.UserData);
        Assert.Equal("version: 2\nethernets: {}\n", seed.NetworkConfig);
        Assert.Equal("#cloud-config\nssh_pwauth: false\n", SeedText.For("a", "b", [], [], null).UserData);
    }

    private static SeedNic Static(string address, string gateway, string network) =>
        new(Mac, 1450, new SeedAddress(IPAddress.Parse(address), 24, IPAddress.Parse(gateway)))
        {
            Domain = network + ".kcore.internal",
        };
}
