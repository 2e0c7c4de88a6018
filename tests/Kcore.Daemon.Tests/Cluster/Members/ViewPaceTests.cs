using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Members;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Cluster.Members;

public sealed class ViewPaceTests
{
    private const int Many = 100;
    private static readonly TimeSpan Start = TimeSpan.FromSeconds(100);
    private static readonly TimeSpan Wait = TimeSpan.FromSeconds(4);

    private readonly ViewPace _pace = new(new NodeId(1), FactUrgency.Of);

    [Theory]
    [InlineData(3, 0)]
    [InlineData(16, 0)]
    [InlineData(32, 800)]
    [InlineData(500, 4000)]
    public void All_changes_of_a_join_share_one_view_in_a_large_cluster(int members, int milliseconds)
    {
        _pace.Note(Change(2, null, MemberStatus.Alive), members, Start);
        foreach (FactKind kind in (FactKind[])[FactKind.Node, FactKind.Keys, FactKind.Processor, FactKind.Claim, FactKind.Participation])
        {
            _pace.Note(Fact(2, kind), members, Start + TimeSpan.FromMilliseconds(300));
        }

        Assert.Equal(Start + TimeSpan.FromMilliseconds(milliseconds), _pace.Due);
    }

    [Theory]
    [InlineData(2, (int)FactKind.Nic)]
    [InlineData(2, (int)FactKind.Lease)]
    [InlineData(2, (int)FactKind.Protection)]
    [InlineData(2, (int)FactKind.Node)]
    [InlineData(2, 999)]
    [InlineData(1, (int)FactKind.Participation)]
    public void What_guests_and_commands_wait_for_appears_at_once(int origin, int kind)
    {
        _pace.Note(Change(2, null, MemberStatus.Alive), Many, TimeSpan.Zero);
        _pace.Published();

        _pace.Note(Fact(origin, (FactKind)kind), Many, Start);

        Assert.Equal(Start, _pace.Due);
    }

    [Fact]
    public void The_first_death_appears_at_once_and_the_next_ones_together()
    {
        _pace.Note(Change(2, MemberStatus.Alive, MemberStatus.Suspect), Many, Start);
        Assert.Equal(Start + Wait, _pace.Due);
        _pace.Note(Change(2, MemberStatus.Suspect, MemberStatus.Dead), Many, Start);
        Assert.Equal(Start, _pace.Due);
        _pace.Published();

        foreach (int member in Enumerable.Range(3, 50))
        {
            _pace.Note(Change(member, MemberStatus.Suspect, MemberStatus.Dead), Many, Start + TimeSpan.FromMilliseconds(member));
        }

        Assert.Equal(Start + (Wait / 4), _pace.Due);
    }

    [Theory]
    [InlineData((int)FactKind.Links, 0)]
    [InlineData((int)FactKind.Node, 1)]
    public void A_change_of_a_link_does_not_cost_a_view_for_each_node_that_reports_it(int kind, int viewsAtOnce)
    {
        int[] others = [.. Enumerable.Range(2, Many - 1)];
        Array.ForEach(others, node => _pace.Note(Change(node, null, MemberStatus.Alive), Many, TimeSpan.Zero));

        Assert.Equal(viewsAtOnce, others.Count(node =>
        {
            TimeSpan now = Start + TimeSpan.FromMilliseconds(5 * node);
            _pace.Published();
            _pace.Note(Fact(node, (FactKind)kind), Many, now);
            return _pace.Due <= now;
        }));
    }

    [Theory]
    [InlineData(16, 500, 500)]
    [InlineData(500, 40, 50)]
    public void Guests_that_keep_changing_share_views_in_a_large_cluster_and_a_migration_does_not_wait(int members, int least, int most)
    {
        int views = 0;
        TimeSpan now = Start;
        for (int change = 0; change < 500; change++, now += TimeSpan.FromMilliseconds(20))
        {
            _pace.Note(Fact(2, FactKind.Nic), members, now);
            Assert.InRange(_pace.Due - now, -TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(change < 8 ? 0 : 250));
            if (_pace.Due <= now)
            {
                views++;
                _pace.Published();
            }
        }

        _pace.Note(Fact(2, FactKind.Move), members, now);

        Assert.InRange(views, least, most);
        Assert.True(_pace.Due <= now);
    }

    [Fact]
    public void Nothing_waits_while_a_caller_does()
    {
        _pace.Note(Fact(2, FactKind.Admission), Many, Start);
        _pace.Hurry(Start);
        Assert.Equal(Start, _pace.Due);
        _pace.Published();

        _pace.Note(Fact(3, FactKind.Admission), Many, Start + (Wait / 2));

        Assert.Equal(Start + (Wait / 2), _pace.Due);
    }

    private static GossipEffect.CatalogChanged Fact(int origin, FactKind kind) =>
        new([CatalogEntry.Create(new NodeId((uint)origin), "key", 1, (ushort)kind, EntryFlags.None, new byte[] { 1 })]);

    private static GossipEffect.MemberChanged Change(int id, MemberStatus? before, MemberStatus after)
    {
        var member = new Member { Id = new NodeId((uint)id), Name = "a", Epoch = 1, BootNonce = 1, RaftPort = 1, Endpoint = new IPEndPoint(id, 1) };
        return new GossipEffect.MemberChanged(before is { } status ? member with { Status = status } : null, member with { Status = after }, null);
    }
}
