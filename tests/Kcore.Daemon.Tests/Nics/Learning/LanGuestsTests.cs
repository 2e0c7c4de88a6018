using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Nics.Learning;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Nics.Learning;

public sealed class LanGuestsTests
{
    private static readonly IPAddress _address = IPAddress.Parse("10.88.0.50");

    private static NetworkSpec Lan { get; } = Overlay() with { Type = NetworkType.Bridge, OutboundNat = false, Uplink = "eth1" };

    private static NicFact Rival => NicFact(2, 2, "web", 2) with { Learnt = new(_address, IsDefended: true) };

    [Fact]
    public void Two_guests_that_use_one_address_are_a_finding()
    {
        Assert.StartsWith(
            "NIC 'db' on node node-a and NIC 'web' on node node-b have the same address 10.88.0.50 in network 'lan'",
            Assert.Single(Find(Rival, Lan)).Text, StringComparison.Ordinal);
        Assert.Single(Find(Rival with { Address = _address, Learnt = default }, Lan));
    }

    [Fact]
    public void Old_leases_dead_nodes_other_LANs_and_NICs_of_one_guest_are_no_finding()
    {
        Assert.Empty(Find(Rival with { Learnt = new(_address) }, Lan));
        Assert.Empty(Find(Rival, Lan, MemberStatus.Dead));
        Assert.Empty(Find(Rival, Lan with { VlanId = 20 }));
        Assert.Empty(Find(Rival, Lan with { Uplink = NetworkSpec.NoUplink }));
        Assert.Empty(Find(Rival with { Name = Contracts.GuestPattern.NicName("db", 1) }, Lan));
    }

    [Theory]
    [InlineData("10.88.0.1", true, true)]
    [InlineData("10.88.0.9", false, false)]
    [InlineData("10.89.0.5", false, true)]
    [InlineData("0.0.0.0", false, false)]
    [InlineData("127.0.0.1", false, false)]
    [InlineData("169.254.7.7", false, false)]
    [InlineData("fd00::5", true, true)]
    [InlineData("2001:db8::5", true, true)]
    [InlineData("fe80::5", false, false)]
    [InlineData("::ffff:10.88.0.9", false, false)]
    public void Only_addresses_that_a_guest_can_have_are_learnt(string text, bool withSubnet, bool without)
    {
        CatalogSnapshot now = Snapshot([Node(A, vtep: "10.88.0.9")]);
        Assert.Equal(withSubnet, LanGuests.IsPossible(IPAddress.Parse(text), Lan, now.View));
        Assert.Equal(without, LanGuests.IsPossible(IPAddress.Parse(text), Lan with { Gateway = IPAddress.Any }, now.View));
    }

    private static IEnumerable<Finding> Find(NicFact rival, NetworkSpec network, MemberStatus status = MemberStatus.Alive)
    {
        CatalogSnapshot now = Snapshot(
            [
                Node(A), Claim(Local(A, "lan", A, 1, 1, Lan)), Nic(A, NicFact(1, 1, "db", 1) with { Learnt = Rival.Learnt }),
                Node(B), Claim(Local(B, "lan", B, 2, 2, network)), Nic(B, rival),
            ],
            Member(A), Member(B, status));
        return LanGuests.Conflicts(LanGuests.Shared(now.View), now);
    }
}
