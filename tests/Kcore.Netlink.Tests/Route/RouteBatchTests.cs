using System.Net;
using System.Net.NetworkInformation;
using Kcore.Netlink.Route;

namespace Kcore.Netlink.Tests.Route;

/// <summary>
/// Compares exact bytes. The expected values follow linux/if_link.h and linux/neighbour.h. They were compared with the requests of iproute2 6.1, which differ
/// only in the attribute order and the nested flag.
/// </summary>
public sealed class RouteBatchTests
{
    private const string Unstamped = "00000000 00000000";
    private static readonly PhysicalAddress Mac = new([0x02, 0x6b, 0, 0, 0, 9]);
    private static readonly IPAddress Peer = IPAddress.Parse("10.0.0.9");
    private readonly RouteBatch _batch = new();

    [Fact]
    public void A_unicast_entry_is_one_replace_into_both_tables_as_static()
    {
        _batch.ReplaceFdbUnicast(77, Mac, Peer);
        Hex.Equal(
            "30000000 1C00 0105" + Unstamped + "07000000 4D000000 4200 06 00"
            + "0A00 0200 026B00000009 0000" + "0800 0100 0A000009",
            _batch.Message(0));
    }

    [Fact]
    public void A_flood_entry_is_appended_to_the_device_alone()
    {
        _batch.AppendFdbFlood(77, Peer);
        Hex.Equal(
            "30000000 1C00 010C" + Unstamped + "07000000 4D000000 8000 02 00"
            + "0A00 0200 000000000000 0000" + "0800 0100 0A000009",
            _batch.Message(0));
    }

    [Fact]
    public void A_flood_entry_is_deleted_with_its_destination()
    {
        _batch.DeleteFdbFlood(77, Peer);
        Hex.Equal(
            "30000000 1D00 0100" + Unstamped + "07000000 4D000000 0000 02 00"
            + "0A00 0200 000000000000 0000" + "0800 0100 0A000009",
            _batch.Message(0));
    }

    [Fact]
    public void A_pinned_MAC_goes_into_the_bridge_table_alone()
    {
        _batch.ReplaceFdbLocal(5, Mac);
        Hex.Equal(
            "28000000 1C00 0105" + Unstamped + "07000000 05000000 4000 44 00" + "0A00 0200 026B00000009 0000",
            _batch.Message(0));
    }

    [Fact]
    public void A_neighbour_is_permanent_and_carries_the_mark()
    {
        _batch.ReplaceNeighbour(3, IPAddress.Parse("10.1.0.2"), Mac);
        Hex.Equal(
            "38000000 1C00 0105" + Unstamped + "02000000 03000000 8000 00 00"
            + "0A00 0200 026B00000009 0000" + "0800 0100 0A010002" + "0500 0C00 6B000000",
            _batch.Message(0));
    }

    [Fact]
    public void A_neighbour_with_a_MAC_is_probed_and_one_without_is_looked_for()
    {
        _batch.AskNeighbour(3, IPAddress.Parse("10.1.0.2"), hasMac: true);
        _batch.AskNeighbour(3, IPAddress.Parse("10.1.0.2"), hasMac: false);
        Hex.Equal("24000000 1C00 0101" + Unstamped + "02000000 03000000 1000 00 00" + "0800 0100 0A010002", _batch.Message(0));
        Hex.Equal("24000000 1C00 0104" + Unstamped + "02000000 03000000 0000 01 00" + "0800 0100 0A010002", _batch.Message(1));
    }

    [Fact]
    public void A_VXLAN_device_is_made_in_one_message()
    {
        _batch.CreateVxlan(new VxlanSpec
        {
            Name = "vx0",
            Index = 77,
            Mac = new PhysicalAddress([2, 0x6b, 0, 0, 0, 7]),
            Mtu = 1450,
            Master = 2,
            Vni = 7,
            Local = IPAddress.Parse("10.0.0.1"),
        });
        Hex.Equal(
            "88000000 1000 0106" + Unstamped + "00000000 4D000000 01000000 01000000"
            + "0800 0300 76783000" + "0A00 0100 026B00000007 0000" + "0800 0A00 02000000" + "0800 1B00 636B0000" + "0800 0400 AA050000"
            + "3C00 1280" + "0A00 0100 7678 6C61 6E00 0000"
            + "2C00 0280" + "0800 0100 07000000" + "0800 0400 0A000001" + "0500 0500 00000000" + "0500 0700 00000000" + "0600 0F00 12B50000",
            _batch.Message(0));
    }

    [Fact]
    public void A_VLAN_device_names_its_parent_and_its_id()
    {
        _batch.CreateVlan(new VlanSpec { Name = "eth0.7", Index = 77, Parent = 2, Id = 7, Mtu = 1500, Master = 3 });
        Hex.Equal(
            "70000000 1000 0106" + Unstamped + "00000000 4D000000 01000000 01000000"
            + "0B00 0300 657468302E3700 00" + "0800 0A00 03000000" + "0800 1B00 636B0000" + "0800 0500 02000000" + "0800 0400 DC050000"
            + "2400 1280" + "0900 0100 766C616E00 000000"
            + "1400 0280" + "0600 0100 0700 0000" + "0600 0500 8100 0000",
            _batch.Message(0));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(4095)]
    public void A_VLAN_id_no_tag_can_hold_is_refused(ushort id) =>
        Assert.Throws<ArgumentOutOfRangeException>(() => _batch.CreateVlan(new VlanSpec { Name = "eth0.7", Parent = 2, Id = id }));

    [Fact]
    public void A_bridge_itself_becomes_a_tagged_member_of_a_VLAN()
    {
        _batch.AddBridgeVlan(77, 122);
        Hex.Equal(
            "34000000 1300 0100" + Unstamped + "07000000 4D000000 00000000 00000000" + "1400 1A00" + "0600 0000 0200 0000" + "0800 0200 0000 7A00",
            _batch.Message(0));
    }

    [Fact]
    public void The_filter_for_DHCP_answers_is_the_one_that_tc_sends()
    {
        _batch.AddFilterHooks(77);
        _batch.DeleteDhcpChecksum(77);
        _batch.AddDhcpChecksum(77);
        _batch.ProbeChecksumAction();
        Hex.Equal("28000000 3000 0106" + Unstamped + "00000000" + "1400 0100" + "1000 0100" + "0900 0100 6373756D00 000000", _batch.Message(3));
        Hex.Equal("30000000 2400 0106" + Unstamped + "00000000 4D000000 0000FFFF F1FFFFFF 00000000" + "0B00 0100 636C7361637400 00", _batch.Message(0));
        Hex.Equal("24000000 2D00 0100" + Unstamped + "00000000 4D000000 00000000 F3FFFFFF 0800636B", _batch.Message(1));

        // tc filter add dev … egress prio 27491 protocol ip u32 match ip protocol 17 0xff match u32 0x00430044 0xffffffff at 20 action csum udp
        Hex.Equal(
            "98000000 2C00 0106" + Unstamped + "00000000 4D000000 00000000 F3FFFFFF 0800636B" + "0800 0100 75333200" + "6C00 0200"
            + "3400 0700" + "3000 0100" + "0900 0100 6373756D00 000000" + "2000 0280" + "1C00 0100 00000000 00000000 00000000 00000000 00000000 10000000"
            + "3400 0500 01000200 00000000 00000000 00000000" + "00FF0000 00110000 08000000 00000000" + "FFFFFFFF 00430044 14000000 00000000",
            _batch.Message(2));
    }

    [Fact]
    public void Port_flags_travel_in_a_message_of_the_bridge_family()
    {
        _batch.ChangeBridgePort(77, new BridgePortChange { Learning = false, NeighbourSuppress = true });
        Hex.Equal(
            "34000000 1300 0100" + Unstamped + "07000000 4D000000 00000000 00000000"
            + "1400 0C80" + "0500 0800 00000000" + "0500 2000 01000000",
            _batch.Message(0));
    }

    [Fact]
    public void An_address_carries_the_mark()
    {
        _batch.ReplaceAddress(2, IPAddress.Parse("10.1.0.1"), 24);
        Hex.Equal(
            "30000000 1400 0105" + Unstamped + "02180000 02000000"
            + "0800 0200 0A010001" + "0800 0100 0A010001" + "0500 0B00 6B000000",
            _batch.Message(0));
    }

    [Fact]
    public void Positions_count_up_and_describe_their_message()
    {
        Assert.Equal(0, _batch.DeleteLink(4));
        Assert.Equal(1, _batch.DeleteFdbLocal(5, Mac));
        Assert.Equal("delete the link on link 4", _batch.Describe(0));
        Assert.Equal("unpin a MAC from the port on link 5", _batch.Describe(1));
    }

    [Theory]
    [InlineData("")]
    [InlineData("..")]
    [InlineData("a/b")]
    [InlineData("a b")]
    [InlineData("tap%d")]
    [InlineData("sixteen-bytes-xx")]
    [InlineData("ääääääää")]
    public void A_name_the_kernel_would_misread_is_refused_and_leaves_the_batch_alone(string name)
    {
        Assert.Throws<ArgumentException>(() => _batch.CreateBridge(new BridgeSpec { Name = name }));
        Assert.Equal(0, _batch.Count);
    }

    [Fact]
    public void An_alias_that_is_too_long_leaves_the_batch_alone()
    {
        Assert.Throws<ArgumentOutOfRangeException>(
            () => _batch.ChangeLink(1, new LinkChange { Alias = new string('x', 256) }));
        Assert.Equal(0, _batch.Count);
    }
}
