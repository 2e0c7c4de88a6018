using System.Net;
using System.Text;
using FsCheck;
using FsCheck.Fluent;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Tests.Catalog.Validation;

public sealed class NetworkRequestTests
{
    private static readonly CreateNetworkRequest Good = new() { Name = "prod", Type = "vxlan", GatewayIp = "10.88.0.1" };

    [Fact]
    public void The_least_a_request_can_say_is_filled_in()
    {
        (string name, NetworkSpec spec) = NetworkRequest.Check(Good);

        Assert.Equal("prod", name);
        Assert.Equal("10.88.0.0/24", spec.Subnet.ToString());
        Assert.Equal("255.255.255.0", spec.Netmask);
        Assert.True(spec.OutboundNat);
        Assert.Equal(NetworkType.Nat, NetworkRequest.Check(Good with { Type = null }).Spec.Type);
    }

    [Fact]
    public void A_new_name_does_not_look_like_a_flag() =>
        Assert.Contains("begins with '-'", Assert.Throws<RefusedException>(() => NetworkRequest.Check(Good with { Name = "-x" })).Message, StringComparison.Ordinal);

    /// <summary>Backups contain the request that is computed from a specification.</summary>
    [Fact]
    public void The_request_computed_from_a_specification_leads_to_the_same_specification() => Assert.All(
        (CreateNetworkRequest[])
        [
            Good,
            Good with { NoOutboundNat = true, InternalNetmask = "/20", Exclude = ["10.88.0.7", "10.88.1.1-10.88.1.9"], Encryption = "wireguard", AddressReuse = "quarantine", EmergencyReserve = 4 },
            Good with { Isolated = true, Dhcp = true, Adopt = "reserved" },
            Good with { Ipv6 = true },
            Good with { Ipv6Prefix = "2001:db8:5:1::/64" },
            Good with { Type = "nat", ExternalIp = "192.0.2.9", Publish = ["80:web:8080", "53:dns:53/udp"], AllowedTcpPorts = [443], AllowedUdpPorts = [123] },
            Good with { Type = "nat", VlanId = 7, ExternalIp = "192.0.2.9/28", Uplink = "eth1" },
            Good with { Type = "bridge", VlanId = 7, Uplink = "eth1" },
            Good with { Type = "bridge", Uplink = "none", EnableOutboundNat = true },
        ],
        request =>
        {
            (string name, NetworkSpec spec) = NetworkRequest.Check(request);
            Assert.Equal((name, spec), NetworkRequest.Check(NetworkRequest.Of(name, spec, targetNode: null)));
        });

    [Theory]
    [InlineData("nat", true)]
    [InlineData("vxlan", true)]
    [InlineData("bridge", false)]
    public void Outbound_NAT_is_on_unless_the_type_is_bridge(string type, bool nat) =>
        Assert.Equal(nat, NetworkRequest.Check(Good with { Type = type }).Spec.OutboundNat);

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData(" \t ")]
    public void A_missing_name_is_refused(string? name) => Refused(Good with { Name = name! }, "name is required");

    [Theory]
    [InlineData("a b")]
    [InlineData("prod/1")]
    [InlineData("prod.1")]
    [InlineData("prüf")]
    [InlineData("a\u0000b")]
    [InlineData("a;b")]
    public void A_name_with_other_characters_is_refused(string name) => Refused(Good with { Name = name }, "letters, digits");

    [Fact]
    public void A_name_has_at_most_63_characters()
    {
        Assert.Equal(63, NetworkRequest.Check(Good with { Name = new string('a', 63) }).Name.Length);
        Refused(Good with { Name = new string('a', 64) }, "63");
    }

    [Theory]
    [InlineData("default")]
    [InlineData(" default ")]
    [InlineData("DEFAULT")]
    public void Behaviours_78_and_105_the_reserved_name_is_refused_however_it_is_written(string name) => Refused(Good with { Name = name }, "reserved");

    [Fact]
    public void Blanks_around_values_are_cut_off()
    {
        (string name, NetworkSpec spec) = NetworkRequest.Check(
            Good with { Name = "  prod\t", GatewayIp = " 10.88.0.1 ", InternalNetmask = " 255.255.0.0 ", Type = " VXLAN " });

        Assert.Equal("prod", name);
        Assert.Equal("10.88.0.0/16", spec.Subnet.ToString());
        Assert.Equal(NetworkType.Vxlan, spec.Type);
    }

    [Theory]
    [InlineData("10.88.0.1/16", null)]
    [InlineData(" 10.88.0.1/16 ", "")]
    [InlineData("10.88.0.1/255.255.0.0", null)]
    [InlineData("10.88.0.1", "16")]
    [InlineData("10.88.0.1", " /16 ")]
    [InlineData("10.88.0.1", "255.255.0.0")]
    [InlineData("10.88.0.1/16", "255.255.0.0")]
    [InlineData("10.88.0.1/16", "16")]
    public void The_netmask_is_taken_as_people_write_it(string gateway, string? mask) =>
        Assert.Equal("10.88.0.0/16", NetworkRequest.Check(Good with { GatewayIp = gateway, InternalNetmask = mask }).Spec.Subnet.ToString());

    [Fact]
    public void Two_netmasks_that_differ_are_refused_with_both_values_and_a_command()
    {
        Problem problem = Assert.Throws<RefusedException>(() => NetworkRequest.Check(Good with { GatewayIp = "10.88.0.1/24", InternalNetmask = "255.255.0.0" })).Problem;
        Assert.Equal("gateway-ip and internal-netmask contradict each other: /24 and /16", problem.Message);
        Assert.Equal(["gateway-ip: 10.88.0.1/24, internal-netmask: 255.255.0.0"], problem.Details.AsEnumerable());
        Assert.Equal("kctl create network prod --type vxlan --gateway-ip 10.88.0.1/24", problem.Next);
    }

    [Theory]
    [InlineData("10.88.0.1/", "gateway-ip")]
    [InlineData("10.88.0.1/x", "gateway-ip")]
    [InlineData("10.88.0.1/024", "gateway-ip")]
    [InlineData("10.88.0.1/-8", "gateway-ip")]
    [InlineData("10.88.0.1/24/24", "gateway-ip")]
    [InlineData("10.88.0.1/7", "/8")]
    [InlineData("10.88.0.1/31", "/30")]
    [InlineData("10.88.0.1/99", "/30")]
    public void A_prefix_length_that_is_none_is_refused(string gateway, string reason) => Refused(Good with { GatewayIp = gateway }, reason);

    [Theory]
    [InlineData("10.88.0")]
    [InlineData("10.88.0.256")]
    [InlineData("010.88.0.1")]
    [InlineData("0x0a.88.0.1")]
    [InlineData("10.88.0.1.")]
    [InlineData("10.88.0.-1")]
    [InlineData("fe80::1")]
    [InlineData("::ffff:10.88.0.1")]
    [InlineData("prod")]
    public void What_is_not_IPv4_is_refused_with_the_field_named(string text)
    {
        Refused(Good with { GatewayIp = text }, "gateway-ip");
        Refused(Good with { ExternalIp = text }, "external-ip");
        Refused(Good with { InternalNetmask = text }, "internal-netmask");
    }

    [Theory]
    [InlineData("255.0.255.0")]
    [InlineData("0.255.255.0")]
    [InlineData("0.0.0.255")]
    [InlineData("255.255.253.0")]
    public void A_mask_with_gaps_is_refused(string mask) => Refused(Good with { InternalNetmask = mask }, "contiguous");

    [Theory]
    [InlineData("0.0.0.0")]
    [InlineData("254.0.0.0")]
    [InlineData("255.255.255.254")]
    [InlineData("255.255.255.255")]
    public void Masks_outside_8_to_30_are_refused(string mask) => Refused(Good with { InternalNetmask = mask }, "supported");

    [Theory]
    [InlineData("10.88.0.0", "255.255.255.0")]
    [InlineData("10.88.0.255", "255.255.255.0")]
    [InlineData("10.88.3.255", "255.255.252.0")]
    [InlineData("10.88.0.4", "255.255.255.252")]
    public void Network_and_broadcast_address_are_no_gateway(string gateway, string mask) =>
        Refused(Good with { GatewayIp = gateway, InternalNetmask = mask }, "gateway");

    [Theory]
    [InlineData("127.0.0.1")]
    [InlineData("0.1.2.3")]
    [InlineData("224.0.0.1")]
    [InlineData("240.0.0.1")]
    public void Addresses_no_host_can_have_are_no_gateway(string gateway) => Refused(Good with { GatewayIp = gateway }, "gateway-ip");

    [Fact]
    public void An_unknown_type_is_refused_with_the_three_named() =>
        Assert.All(["nat", "bridge", "vxlan"], name => Refused(Good with { Type = "gre" }, name));

    [Theory]
    [InlineData(-1)]
    [InlineData(4095)]
    [InlineData(int.MaxValue)]
    [InlineData(int.MinValue)]
    public void A_VLAN_outside_its_range_is_refused(int vlan) => Refused(Good with { Type = "bridge", VlanId = vlan }, "4094");

    [Fact]
    public void An_overlay_takes_no_VLAN() => Refused(Good with { VlanId = 5 }, "vlan");

    [Theory]
    [InlineData(null, "none")]
    [InlineData("none", "none")]
    [InlineData(" WireGuard ", "wireguard")]
    public void The_request_alone_asks_for_encryption_or_not(string? text, string encryption) =>
        Assert.Equal(encryption, NetworkRequest.Check(Good with { Encryption = text }).Spec.EncryptionName);

    [Fact]
    public void Only_a_vxlan_network_is_encrypted_and_only_by_what_there_is()
    {
        Refused(Good with { Type = "nat", Encryption = "wireguard" }, "only a vxlan or routed network takes encryption");
        Refused(Good with { Type = "bridge", Encryption = "wireguard" }, "only a vxlan or routed network takes encryption");
        Refused(Good with { Encryption = "ipsec" }, "none, wireguard");
    }

    [Theory]
    [InlineData("100.127.192.1")]
    [InlineData("100.127.255.1")]
    public void The_addresses_of_the_mesh_are_nobody_elses(string gateway)
    {
        Refused(Good with { GatewayIp = gateway }, "100.127.192.0/18");
        Refused(Good with { GatewayIp = "100.64.0.1", InternalNetmask = "255.192.0.0" }, "100.127.192.0/18");
        Assert.Equal("100.127.191.0/24", NetworkRequest.Check(Good with { GatewayIp = "100.127.191.1" }).Spec.Subnet.ToString());
    }

    [Fact]
    public void Both_NAT_flags_at_once_are_refused() =>
        Refused(Good with { EnableOutboundNat = true, NoOutboundNat = true }, "exclude each other");

    [Fact]
    public void Addresses_come_back_only_where_that_was_asked_for_and_they_are_the_cluster_s()
    {
        CreateNetworkRequest overlay = Good with { Type = "vxlan" };
        Assert.Equal(AddressReuse.Never, NetworkRequest.Check(overlay).Spec.Reuse);
        Assert.Equal(AddressReuse.Never, NetworkRequest.Check(overlay with { AddressReuse = "never" }).Spec.Reuse);
        Assert.Equal(AddressReuse.Quarantine, NetworkRequest.Check(overlay with { AddressReuse = " Quarantine " }).Spec.Reuse);
        Refused(overlay with { AddressReuse = "always" }, "never, quarantine");
        Refused(Good with { Type = "nat", AddressReuse = "quarantine" }, "address-reuse");
    }

    [Fact]
    public void An_emergency_reserve_is_of_an_overlay_and_at_most_half_of_what_guests_can_get()
    {
        CreateNetworkRequest overlay = Good with { Type = "vxlan" };
        Assert.False(NetworkRequest.Check(overlay).Spec.Isolated);
        Assert.True(NetworkRequest.Check(overlay with { Isolated = true }).Spec.Isolated);
        Refused(Good with { Type = "nat", Isolated = true }, "isolated");
        Assert.Equal(0, NetworkRequest.Check(overlay).Spec.EmergencyReserve);
        Assert.Equal(4, NetworkRequest.Check(overlay with { EmergencyReserve = 4 }).Spec.EmergencyReserve);
        Assert.Equal(64, NetworkRequest.Check(overlay with { EmergencyReserve = 64 }).Spec.EmergencyReserve);
        Refused(overlay with { EmergencyReserve = 65 }, "between 0 and 64");
        Refused(overlay with { EmergencyReserve = -1 }, "between 0 and 64");
        Refused(Good with { Type = "nat", EmergencyReserve = 1 }, "emergency-reserve");

        // A /29 has six host addresses. The gateway uses one of them, and the exclusions below two more.
        CreateNetworkRequest small = overlay with { GatewayIp = "10.9.0.1", InternalNetmask = "255.255.255.248" };
        Assert.Equal(2, NetworkRequest.Check(small with { EmergencyReserve = 2 }).Spec.EmergencyReserve);
        Refused(small with { EmergencyReserve = 3 }, "more than half of the 5 addresses");
        Refused(small with { EmergencyReserve = 2, Exclude = ["10.9.0.2-10.9.0.3"] }, "more than half of the 3 addresses");
        Refused(overlay with { GatewayIp = "10.9.0.1", InternalNetmask = "255.255.255.252", EmergencyReserve = 1 }, "more than half of the 1 addresses");
    }

    [Theory]
    [InlineData("2001:db8:5:1::/64")]
    [InlineData(" 2001:DB8:5:1::")]
    [InlineData("2001:0db8:0005:0001::1/64")]
    public void An_IPv6_prefix_is_read_as_people_write_it(string prefix) =>
        Assert.Equal("2001:db8:5:1::", NetworkRequest.Check(Good with { Ipv6Prefix = prefix }).Spec.Prefix6?.ToString());

    [Theory]
    [InlineData("2001:db8::/48", "length 64")]
    [InlineData("10.0.0.0/24", "such as 2001:db8:5:1::/64")]
    [InlineData("fe80::/64", "global or unique local")]
    [InlineData("::/64", "global or unique local")]
    [InlineData("ff02::/64", "global or unique local")]
    [InlineData("2001:db8::/64/64", "such as 2001:db8:5:1::/64")]
    public void Any_other_IPv6_prefix_is_refused(string prefix, string reason) => Refused(Good with { Ipv6Prefix = prefix }, reason);

    [Fact]
    public void IPv6_is_not_of_a_network_whose_LAN_has_it()
    {
        Assert.Equal(IPAddress.IPv6Any, NetworkRequest.Check(Good with { Ipv6 = true }).Spec.Prefix6);
        Assert.Null(NetworkRequest.Check(Good with { Ipv6 = false }).Spec.Prefix6);
        Refused(Good with { Ipv6 = false, Ipv6Prefix = "2001:db8:5:1::/64" }, "exclude each other");
        Refused(Good with { Type = "bridge", Ipv6 = true }, "from the LAN");
        Assert.Equal(IPAddress.IPv6Any, NetworkRequest.Check(Good with { Type = "nat", Ipv6 = true }).Spec.Prefix6);
    }

    [Fact]
    public void No_bytes_crash_the_validator() =>
        Prop.ForAll(Texts(), Texts(), Texts(), (first, second, third) =>
        {
            // Each text is used once in every field. The other fields are valid, so that the check reaches this field.
            foreach (string text in new[] { first, second, third })
            {
                IsChecked(Good with { Name = text });
                IsChecked(Good with { Type = text });
                IsChecked(Good with { GatewayIp = text });
                IsChecked(Good with { ExternalIp = text });
                IsChecked(Good with { Ipv6Prefix = text });
                IsChecked(Good with { InternalNetmask = text });
                IsChecked(Good with { TargetNode = text });
            }

            IsChecked(new CreateNetworkRequest { Name = first, GatewayIp = second, InternalNetmask = third, ExternalIp = first, Type = second });
        }).QuickCheckThrowOnFailure();

    [Fact]
    public void Two_specifications_differ_in_exactly_the_fields_that_differ()
    {
        NetworkSpec spec = TestFacts.Overlay();
        NetworkSpec other = spec with { PrefixLength = 16, OutboundNat = false, VlanId = 7, TargetNode = "b" };

        Assert.Empty(spec.DifferencesFrom(TestFacts.Overlay()));
        Assert.Equal<IEnumerable<string>>(
            ["internalNetmask: 255.255.255.0 -> 255.255.0.0", "vlanId: 0 -> 7", "enableOutboundNat: true -> false", "targetNode: (none) -> b"],
            other.DifferencesFrom(spec).Select(d => d.ToString()));
    }

    [Theory]
    [InlineData("10.20.0.1", 22, "10.20.0.0/22", "255.255.252.0")]
    [InlineData("10.9.0.5", 24, "10.9.0.0/24", "255.255.255.0")]
    [InlineData("192.168.255.254", 8, "192.0.0.0/8", "255.0.0.0")]
    [InlineData("10.0.0.1", 30, "10.0.0.0/30", "255.255.255.252")]
    public void Subnet_and_mask_follow_from_gateway_and_prefix(string gateway, int prefix, string subnet, string mask)
    {
        NetworkSpec spec = TestFacts.Overlay(gateway, prefix);

        Assert.Equal(subnet, spec.Subnet.ToString());
        Assert.Equal(mask, spec.Netmask);
    }

    /// <summary>0 to 128 random bytes that are read as UTF-8, and texts that are almost valid.</summary>
    internal static Arbitrary<string> Texts()
    {
        Gen<string> bytes = from length in Gen.Choose(0, 128)
                            from content in Gen.ArrayOf(Gen.Choose(0, 255).Select(b => (byte)b), length)
                            select Encoding.UTF8.GetString(content);
        Gen<string> likely = from length in Gen.Choose(0, 20)
                             from content in Gen.ArrayOf(Gen.Elements("0123456789.abcdefx:-_ /\0".ToCharArray()), length)
                             select new string(content);
        return Gen.OneOf(bytes, likely).ToArbitrary();
    }

    private static void IsChecked(CreateNetworkRequest request)
    {
        try
        {
            (string name, NetworkSpec spec) = NetworkRequest.Check(request);

            // All later steps must be able to use an accepted request.
            Assert.InRange(name.Length, 1, ObjectName.MaxLength);
            Assert.True(spec.Subnet.Contains(spec.Gateway));
            Assert.InRange(spec.PrefixLength, 8, 30);
        }
        catch (RefusedException e)
        {
            Assert.Equal(ErrorCode.InvalidArgument, e.Problem.Code);
            Assert.NotEmpty(e.Problem.Message);
        }
    }

    private static void Refused(CreateNetworkRequest request, string text)
    {
        Problem problem = Assert.Throws<RefusedException>(() => NetworkRequest.Check(request)).Problem;
        Assert.Equal(ErrorCode.InvalidArgument, problem.Code);
        Assert.Contains(text, problem.Message + string.Join(' ', problem.Details), StringComparison.Ordinal);
    }
}
