using System.Net;
using System.Text;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Findings;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;
using static Kcore.Daemon.Tests.Dataplane.Floating.FloatingCatalog;

namespace Kcore.Daemon.Tests.Dataplane.Floating;

/// <summary>Which claim on a floating address counts, and what users are told.</summary>
public sealed class FloatingViewTests
{
    private const string Free = "10.88.0.77";

    private readonly FloatingCatalog _catalog = new();

    [Theory]
    [InlineData(2, 1, "lb-1 on node-a")]
    [InlineData(1, 2, "lb-2 on node-b")]
    [InlineData(1, 1, "lb-2 on node-b")]
    public void The_higher_counter_wins_and_then_the_higher_node(ulong onA, ulong onB, string holder)
    {
        _catalog.Put(A, ClaimOf(1, onA));
        _catalog.Put(B, ClaimOf(2, onB));

        Assert.Equal(holder, _catalog.HolderOf());
    }

    [Theory]
    [InlineData("10.88.0.0")]
    [InlineData("10.88.0.1")]
    [InlineData("10.88.0.14")]
    [InlineData("10.88.0.15")]
    [InlineData("10.88.0.255")]
    [InlineData("10.89.0.200")]
    [InlineData("::ffff:10.88.0.200")]
    public void A_claim_on_an_address_of_the_network_or_of_others_has_no_effect(string address)
    {
        _catalog.Put(NodeId.Raft, LeaseOf("10.88.0.15", C) with { Orphaned = true });
        _catalog.Put(A, ClaimOf(1, address: address));

        Assert.Empty(_catalog.Now.View.FloatingOf(FloatingCatalog.Network));
    }

    [Fact]
    public void A_claim_ends_with_its_NIC_with_the_permission_and_with_its_node()
    {
        _catalog.Put(B, ClaimOf(2));
        _catalog.Withdraw(B, Guest(2));
        Assert.Null(_catalog.HolderOf());

        _catalog.Put(B, Guest(2) with { AllowSpoofing = false });
        Assert.Null(_catalog.HolderOf());

        _catalog.Put(B, Guest(2));
        Assert.Equal("lb-2 on node-b", _catalog.HolderOf());

        _catalog.Put(NodeId.Raft, new RemovalFact(B, "node-b"));
        Assert.Null(_catalog.HolderOf());
    }

    [Fact]
    public void An_address_that_a_new_NIC_can_get_is_reported_until_it_is_reserved()
    {
        _catalog.Put(A, ClaimOf(1));
        Assert.Empty(FloatingFindings.Find(_catalog.Now));

        _catalog.Put(A, ClaimOf(1, address: Free, slot: 1));
        Assert.Equal(
            $"kctl reserve nic floating-10-88-0-77 --network prod --ip {Free}",
            Assert.Single(FloatingFindings.Find(_catalog.Now)).Next?.Command);

        _catalog.Put(NodeId.Raft, LeaseOf(Free, default));
        Assert.Empty(FloatingFindings.Find(_catalog.Now));
        Assert.Equal("lb-1 on node-a", _catalog.HolderOf(Free));
    }

    [Fact]
    public void A_NIC_that_gets_a_floating_address_keeps_it_and_the_conflict_is_a_failure()
    {
        _catalog.Put(A, ClaimOf(1, address: Free));
        _catalog.Put(NodeId.Raft, LeaseOf(Free, C));

        Finding finding = Assert.Single(FloatingFindings.Find(_catalog.Now));
        Assert.Equal(Severity.Failure, finding.Severity);
        Assert.Contains($"'lb-1' uses {Free} as a floating address, but NIC 'db' has got it", finding.Text, StringComparison.Ordinal);
        Assert.Null(_catalog.HolderOf(Free));
    }

    [Theory]
    [InlineData("10.88.0.150", 1)]
    [InlineData("10.88.0.50", 0)]
    public void On_a_nat_network_only_the_range_of_guests_is_reported(string address, int findings)
    {
        _catalog.SetSpec(Overlay() with { Type = NetworkType.Nat });
        _catalog.Put(A, ClaimOf(1, address: address));

        Assert.Equal(findings, FloatingFindings.Find(_catalog.Now).Count());
    }

    [Theory]
    [InlineData("10.88.0.1", "kctl get networks")]
    [InlineData("192.0.2.1", "kctl get networks")]
    [InlineData("10.88.0.14", "kctl publish 443:web:443/tcp --network prod")]
    public void A_port_leads_only_to_an_address_that_can_float(string address, string next)
    {
        Publish(Vip);

        Assert.Equal(next, Assert.Throws<RefusedException>(() => Publish(address)).Problem.Next);
    }

    [Fact]
    public void A_port_rule_with_an_address_is_stored_in_a_form_that_released_versions_read()
    {
        NetworkSpec spec = Spec with { Ports = Ports($"443:{Vip}:443", "80:10_88_0_7:80") };
        _catalog.SetSpec(spec);

        Assert.Equal(spec.Ports, _catalog.Now.View.Networks["prod"].Spec.Ports);
        Assert.DoesNotContain(Vip, Encoding.ASCII.GetString(FactCodec.Encode(Created(A, "prod", 1, 1, spec)).Span), StringComparison.Ordinal);
    }

    private static LeaseFact LeaseOf(string address, NodeId node) =>
        new(new AttachmentId(9), FloatingCatalog.Network, IPAddress.Parse(address), Mac(9), node, "db", 5);

    private void Publish(string address) =>
        FloatingPorts.Check("prod", Spec with { Ports = Ports($"443:{address}:443") }, _catalog.Now.View.Networks["prod"], _catalog.Now);
}
