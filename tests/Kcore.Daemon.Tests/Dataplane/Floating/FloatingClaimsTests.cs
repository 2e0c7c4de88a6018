using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Floating;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;
using static Kcore.Daemon.Tests.Dataplane.Floating.FloatingCatalog;

namespace Kcore.Daemon.Tests.Dataplane.Floating;

/// <summary>The claims of several nodes, with guests that answer probes for the addresses that they have.</summary>
public sealed class FloatingClaimsTests
{
    private static readonly TimeSpan _tick = TimeSpan.FromMilliseconds(250);

    private readonly FloatingCatalog _catalog = new();
    private readonly Dictionary<NodeId, FloatingClaims> _daemons = new() { [A] = new(A), [B] = new(B), [C] = new(C) };
    private readonly HashSet<(AttachmentId Nic, IPAddress Address)> _configured = [];
    private readonly List<(AttachmentId Nic, IPAddress Address)> _sent = [];
    private readonly HashSet<string> _findings = [];
    private readonly List<string> _events = [];
    private TimeSpan _now;
    private int _writes;

    public FloatingClaimsTests() => Run(_tick);

    [Theory]
    [InlineData(2, "lb-2 on node-b")]
    [InlineData(3, "lb-3 on node-a")]
    public void An_announcement_moves_the_address_at_once_and_leaves_one_claim(byte second, string holder)
    {
        Take(1);
        Run(_tick);
        Assert.Equal("lb-1 on node-a", _catalog.HolderOf());

        Release(1);
        Take(second);
        Run(_tick);
        Assert.Equal(holder, _catalog.HolderOf());

        Run(FloatingClaims.Round);
        Assert.Equal(holder, _catalog.HolderOf());
        Assert.Single(Claims());
        Assert.Equal([.. ((byte[])[1, second]).Select(n => $"NIC lb-{n} of network prod has the floating address {Vip}")], _events);
    }

    [Fact]
    public void The_claim_of_a_dead_node_loses_although_it_is_never_withdrawn()
    {
        _catalog.Put(B, ClaimOf(2, counter: 1_000));
        _daemons.Remove(B);
        Take(1);
        Run(_tick);

        Assert.Equal("lb-1 on node-a", _catalog.HolderOf());
    }

    [Fact]
    public void A_late_frame_of_the_former_holder_does_not_undo_a_failover_on_one_host()
    {
        Take(3);
        Run(_tick);
        Take(1);
        Take(3);
        Release(3);
        Run(_tick);

        Assert.Equal("lb-1 on node-a", _catalog.HolderOf());
    }

    [Fact]
    public void A_guest_that_still_has_the_address_gets_it_back_from_an_outdated_claim()
    {
        Take(1);
        Run(_tick * 2);

        // The claim of the other side of a partition arrives.
        _catalog.Put(B, ClaimOf(2, counter: 7));
        Run(FloatingClaims.Recheck + (_tick * 2));

        Assert.Equal("lb-1 on node-a", _catalog.HolderOf());
    }

    [Fact]
    public void Restarted_daemons_write_nothing()
    {
        Take(1);
        Run(_tick);
        _daemons[A] = new FloatingClaims(A);
        _daemons[B] = new FloatingClaims(B);
        Run(FloatingClaims.Round * 10);

        Assert.Equal(("lb-1 on node-a", 1), (_catalog.HolderOf(), _writes));
    }

    [Theory]
    [InlineData(Vip, false)]
    [InlineData("10.88.0.77", true)]
    public void A_daemon_finds_a_known_or_excluded_address_whose_announcement_it_has_missed(string address, bool wasClaimed)
    {
        if (wasClaimed)
        {
            _catalog.Put(A, ClaimOf(1, address: address));
        }

        Take(2, address);
        _sent.Clear();
        _daemons[B] = new FloatingClaims(B);
        Run(_tick * 2);

        Assert.Equal("lb-2 on node-b", _catalog.HolderOf(address));
    }

    [Fact]
    public void The_address_follows_a_migration_and_outlasts_the_former_node()
    {
        Take(2, "10.88.0.77");
        Run(_tick);
        _catalog.Withdraw(B, Guest(2));
        _catalog.Put(C, Guest(2));
        Assert.Equal("lb-2 on node-c", _catalog.HolderOf("10.88.0.77"));

        Run(_tick * 2);
        _catalog.Put(NodeId.Raft, new RemovalFact(B, "node-b"));

        Assert.Equal("lb-2 on node-c", _catalog.HolderOf("10.88.0.77"));
        Assert.Single(_events);
    }

    [Fact]
    public void A_claim_ends_when_its_guest_stops_answering_but_not_when_the_daemon_stalls()
    {
        Take(1);
        Run(_tick);
        _now += TimeSpan.FromHours(1);
        Run(_tick);
        Assert.Equal("lb-1 on node-a", _catalog.HolderOf());

        Release(1);
        Run(FloatingClaims.Round * (FloatingClaims.SilentRounds + 1));
        Assert.Empty(Claims());
    }

    [Theory]
    [InlineData("0.0.0.0")]
    [InlineData("10.88.0.1")]
    [InlineData("10.88.0.11")]
    [InlineData("10.88.0.14")]
    [InlineData("192.0.2.1")]
    public void The_addresses_of_others_are_never_claimed(string address)
    {
        Take(1, address);
        Run(_tick);

        Assert.Equal(0, _writes);
    }

    [Fact]
    public void A_guest_with_too_many_addresses_is_reported_and_does_not_hinder_another()
    {
        foreach (int host in Enumerable.Range(20, 150))
        {
            Take(1, $"10.88.0.{host}");
            Run(host % 50 == 0 ? _tick : TimeSpan.Zero);
        }

        Take(3);
        Run(FloatingClaims.Round * 2);

        Assert.Equal(("lb-3 on node-a", Claimant.AddressesMax + 1), (_catalog.HolderOf(), _writes));
        Assert.Contains(_findings, f => f.Contains("of 'lb-1' is not routed: a NIC has at most 32", StringComparison.Ordinal));
    }

    [Fact]
    public void The_claims_of_a_node_are_limited()
    {
        _catalog.SetSpec(Overlay(prefix: 16));
        for (byte guest = 10; guest < 20; guest++)
        {
            _catalog.Put(A, Guest(guest));
            for (int host = 1; host <= Claimant.AddressesMax; host++)
            {
                Take(guest, $"10.88.{guest}.{host}");
            }
        }

        Run(_tick);

        Assert.Equal(FloatingFact.Slots, _catalog.Now.View.Floating.Length);
    }

    [Fact]
    public void Two_guests_that_fight_are_slowed_down_and_reported_and_the_survivor_wins()
    {
        const int Refills = 12;
        while (_now < Claimant.Refill * Refills)
        {
            Take(1);
            Take(2);
            Run(_tick);
        }

        // Each of the two guests causes a claim and its withdrawal.
        Assert.InRange(_writes, 1, 2 * 2 * (Claimant.Burst + Refills));
        Assert.InRange(_events.Count, 1, Claimant.Burst);
        Assert.Contains(_findings, f => f.Contains($"claims the floating address {Vip} again and again", StringComparison.Ordinal));

        bool isOnA = _catalog.HolderOf() == "lb-1 on node-a";
        Release(isOnA ? (byte)1 : (byte)2);
        Run(Claimant.Refill * 2);
        Assert.Equal(isOnA ? "lb-2 on node-b" : "lb-1 on node-a", _catalog.HolderOf());
    }

    private IEnumerable<FloatingFact> Claims() => _catalog.Now.View.Origins.Values.SelectMany(o => o.Floating);

    private void Take(byte guest, string address = Vip)
    {
        _configured.Add((new AttachmentId(guest), IPAddress.Parse(address)));
        _sent.Add((new AttachmentId(guest), IPAddress.Parse(address)));
    }

    private void Release(byte guest) => _configured.RemoveWhere(c => c.Nic == new AttachmentId(guest));

    private void Run(TimeSpan duration)
    {
        for (TimeSpan end = _now + duration; _now < end; _now += _tick)
        {
            ILookup<AttachmentId, IPAddress> frames = _sent.ToLookup(s => s.Nic, s => s.Address);
            _sent.Clear();
            foreach ((NodeId node, FloatingClaims daemon) in _daemons)
            {
                CatalogView view = _catalog.Now.View;
                IEnumerable<NicFact> guests = view.Nics.Where(n => n.Node == node && n.Fact.AllowSpoofing).Select(n => n.Fact);
                FloatingSteps steps =
                    daemon.Next(view, guests.Select(g => new ArpReport(g.Network, g.AttachmentId, g.Name, [.. frames[g.AttachmentId]])), _now);
                foreach (LocalWrite write in steps.Writes)
                {
                    _catalog.Write(node, write);
                }

                _writes += steps.Writes.Length;
                _sent.AddRange(steps.Probes.Where(_configured.Contains));
                _events.AddRange(steps.Moves.Select(m => m.Text));
                _findings.UnionWith(steps.Findings.Select(f => f.Text));
            }
        }
    }
}
