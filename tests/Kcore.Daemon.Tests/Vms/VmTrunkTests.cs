using Kcore.Contracts;
using Kcore.Daemon.Api.Access;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>Lists of VLANs, and the NICs that can have them.</summary>
public sealed class VmTrunkTests
{
    private static readonly NetworkSpec Bridge = Overlay("192.168.7.1") with { Type = NetworkType.Bridge, OutboundNat = false };

    private static readonly CatalogEntry[] Others =
    [
        Claim(Created(A, "private", 1, 1)),
        Claim(Created(A, "office", 1, 2, Bridge with { AllNodes = true, VlanId = 20 })),
        Claim(Local(A, "old", A, 1, 3, Bridge with { Uplink = NetworkSpec.NoUplink })),
    ];

    private static readonly CatalogSnapshot Now = Snapshot([.. Others, Lan("lan", 4), Lan("wan", 5)]);

    [Theory]
    [InlineData("10,20-29", "10,20-29")]
    [InlineData(" 20 - 29; 010, ", "10,20-29")]
    [InlineData("20..24 25\u201329\t22\n7-7", "7,20-29")]
    [InlineData("ALL,7", "1-4094")]
    [InlineData("None", null)]
    [InlineData("", null)]
    public void Lists_are_read_as_people_write_them(string text, string? expected) => Assert.Equal(expected, TrunkRules.Read(text).Text);

    [Theory]
    [InlineData("0", "'0'")]
    [InlineData("10,4095", "'4095'")]
    [InlineData("29-20", "'29-20'")]
    [InlineData("10,-20", "'-20'")]
    [InlineData("1-2-3", "'1-2-3'")]
    [InlineData("10,none", "'none'")]
    [InlineData("99999999999", "'99999999999'")]
    public void A_wrong_list_is_refused_with_its_wrong_part(string text, string part) =>
        Assert.Contains(part, Assert.Throws<RefusedException>(() => TrunkRules.Read(text)).Problem.Message, StringComparison.Ordinal);

    [Fact]
    public void Any_ranges_give_the_same_VLANs_in_one_spelling_or_are_too_many()
    {
        Random random = new(63);
        for (int round = 0; round < 300; round++)
        {
            (int First, int Last)[] ranges =
                [.. Enumerable.Range(0, random.Next(1, 40)).Select(_ => random.Next(1, 4000)).Select(id => (id, id + random.Next(random.Next(1, 95))))];

            (VlanList list, string? fault) = VlanList.Read(string.Join(random.GetItems([",", "; ", " "], 1)[0], ranges.Select(VlanList.TextOf)));

            if (fault is not null)
            {
                Assert.True(ranges.Length * "1000-1001,".Length > VlanList.TextMax, fault);
                continue;
            }

            Assert.Equal(Ids(ranges).Distinct().Order(), Ids(list.Ranges));
            Assert.Equal(list, VlanList.Read(string.Join(',', Ids(ranges))).List);
        }

        static IEnumerable<int> Ids(IEnumerable<(int First, int Last)> ranges) => ranges.SelectMany(r => Enumerable.Range(r.First, r.Last - r.First + 1));
    }

    [Theory]
    [InlineData("private", "is of type vxlan")]
    [InlineData("office", "is in VLAN 20 itself")]
    [InlineData("old", "has no uplink")]
    public void Other_networks_refuse_VLANs_and_name_one_that_has_them(string network, string cause)
    {
        Problem withLan = Refusal(network, Now), without = Refusal(network, Snapshot([.. Others, Claim(Created(A, "lan", 1, 4, Overlay("10.9.0.1")))]));

        Assert.Contains(cause, withLan.Message, StringComparison.Ordinal);
        Assert.Equal(("kctl describe network lan", "kctl create network lan2 --type bridge --all-nodes"), (withLan.Next, without.Next));
    }

    [Fact]
    public void A_change_without_a_network_is_for_the_only_NIC_that_can_be_a_trunk()
    {
        VmRecord one = VmSample.Record with { Nics = [Nic("private", ""), Nic("lan", "5")] }, two = one with { Nics = one.Nics.Add(Nic("wan", "7")) };

        Assert.Equal("none 10", Set(one, "10", null));
        Assert.Equal("none 5 10", Set(two, "10", "wan"));
        Assert.Equal("none none none", Set(two, "none", null));
        Assert.Equal("kctl set vm web-01 --vlans 10 --network lan", Assert.Throws<RefusedException>(() => Set(two, "10", null)).Problem.Next);
        Assert.Equal(ErrorCode.NotFound, Assert.Throws<RefusedException>(() => Set(one, "10", "wan")).Problem.Code);

        static string Set(VmRecord vm, string vlans, string? network) => string.Join(
            ' ', VmTrunks.With(vm, VmTrunks.Requested(vm, new SetVmRequest { Vlans = vlans, Network = network }, Now.View)).Nics.Select(n => n.Vlans));
    }

    [Theory]
    [InlineData("10", true)]
    [InlineData("none", false)]
    [InlineData(null, false)]
    public void The_job_of_an_operator_creates_no_trunk(string? vlans, bool isRefused)
    {
        var request = new CreateVmRequest { Name = "shop-2", Nics = [new() { Network = "private" }, new() { Network = "lan", Vlans = vlans }] };

        Assert.Equal(isRefused, Record.Exception(() => AccessRules.CheckJob("shop", request, changesNetworks: false)) is RefusedException);
    }

    private static CatalogEntry Lan(string name, UInt128 uid) => Claim(Created(A, name, 1, uid, Bridge with { AllNodes = true }));

    private static VmNic Nic(string network, string vlans) => new(network, null, null) { Vlans = TrunkRules.Read(vlans) };

    private static Problem Refusal(string network, CatalogSnapshot now) =>
        Assert.Throws<RefusedException>(() => VmTrunks.Check("gw", [Nic(network, "10")], [], A, now)).Problem;
}
