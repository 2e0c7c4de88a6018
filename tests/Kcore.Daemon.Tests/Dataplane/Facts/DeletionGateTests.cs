using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Gossip;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Facts;

public sealed class DeletionGateTests : IDisposable
{
    private readonly TestDatabase _test = new();
    private readonly SteppedTime _time = new();
    private readonly NodeIdentity _identity;
    private DeletionGate _gate;

    public DeletionGateTests()
    {
        _identity = NodeIdentity.Load(new MetaStore(_test.Database), "machine", NullLogger.Instance);
        _gate = new DeletionGate(_identity, _time);
    }

    [Fact]
    public void A_node_that_had_peers_is_not_alone_before_it_could_meet_them()
    {
        _identity.RememberContacts(["192.0.2.11:7946"]);
        _gate = new DeletionGate(_identity, _time);

        Assert.NotNull(HeldBack());
        _time.Advance(MissingNodes.Grace);
        Assert.Null(HeldBack());
    }

    [Fact]
    public void Nothing_is_deleted_before_gossip_has_loaded_the_catalog() => Assert.NotNull(_gate.HeldBack(Snapshot([]).Gossip));

    [Fact]
    public void A_node_that_knows_of_nobody_else_obeys_at_once() => Assert.Null(HeldBack());

    [Fact]
    public void A_node_whose_others_have_all_left_is_alone() => Assert.Null(HeldBack(Member(B, MemberStatus.Left)));

    [Fact]
    public void A_peer_that_answers_opens_the_gate_only_when_the_catalogs_were_equal()
    {
        Assert.NotNull(HeldBack(Member(B)));
        _time.Advance(TimeSpan.FromSeconds(30));
        Assert.NotNull(HeldBack(Member(B)));

        Assert.Null(_gate.HeldBack(Snapshot([], Member(A), Member(B)).Gossip with { HasAgreed = true }));
    }

    [Theory]
    [InlineData(MemberStatus.Suspect)]
    [InlineData(MemberStatus.Dead)]
    public void Peers_that_do_not_answer_are_waited_for_a_minute_and_no_longer(MemberStatus status)
    {
        Assert.NotNull(HeldBack(Member(B, status)));
        _time.Advance(TimeSpan.FromSeconds(59.9));
        Assert.NotNull(HeldBack(Member(B, status)));
        _time.Advance(TimeSpan.FromSeconds(0.1));
        Assert.Null(HeldBack(Member(B, status)));
    }

    [Fact]
    public void Once_open_it_stays_open()
    {
        Assert.Null(HeldBack());

        Assert.Null(HeldBack(Member(B, MemberStatus.Dead)));
    }

    public void Dispose() => _test.Dispose();

    private string? HeldBack(params Member[] others) =>
        _gate.HeldBack(Snapshot([], [Member(A), .. others]).Gossip);
}
