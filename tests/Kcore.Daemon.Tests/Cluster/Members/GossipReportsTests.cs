using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Events;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Gossip;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Cluster.Members;

public sealed class GossipReportsTests : IDisposable
{
    private readonly TestDatabase _test = new();
    private readonly GossipReports _reports;

    public GossipReportsTests()
    {
        var time = new SteppedTime();
        var events = new EventLog(_test.Database, time, "node-a", NullLogger.Instance);
        _reports = new GossipReports(events, (_, _) => { }, () => { }, time, NullLogger.Instance);
    }

    [Theory]
    [InlineData(MemberStatus.Suspect, true)]
    [InlineData(MemberStatus.Dead, false)]
    [InlineData(MemberStatus.Left, false)]
    public void A_peer_that_returns_still_differs_only_if_it_stayed_active(MemberStatus meanwhile, bool differs)
    {
        _reports.Observe(new GossipEffect.DigestDiverged(B));
        _reports.Observe(new GossipEffect.DigestDiverged(C));

        _reports.Observe(new GossipEffect.MemberChanged(Member(B), Member(B, meanwhile), null));
        _reports.Observe(new GossipEffect.MemberChanged(Member(B, meanwhile), Member(B), null));

        Assert.Equal(differs, _reports.Differing.ContainsKey(B));
        Assert.True(_reports.Differing.ContainsKey(C));
    }

    [Fact]
    public void Differences_and_isolation_do_not_follow_a_node_into_its_next_cluster()
    {
        _reports.Observe(new GossipEffect.DigestDiverged(B));
        _reports.Observe(new GossipEffect.Isolated(true));

        _reports.Ended();

        Assert.Empty(_reports.Differing);
        Assert.False(_reports.IsIsolated);
    }

    [Fact]
    public async Task The_loop_reports_its_end()
    {
        await using var pair = new GossipPair();
        await pair.A.Loop.RunAsync(new CancellationToken(canceled: true));

        Assert.True(pair.A.Heard.HasEnded);
    }

    public void Dispose() => _test.Dispose();
}
