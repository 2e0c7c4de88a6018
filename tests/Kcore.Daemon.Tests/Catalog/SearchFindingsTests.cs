using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog;

public sealed class SearchFindingsTests
{
    private static readonly CatalogSnapshot Alone = Snapshot([], Member(A));

    [Fact]
    public void A_member_reports_its_search_only_if_it_has_met_nobody_for_a_while()
    {
        Member lost = Member(B, MemberStatus.Dead);

        Assert.Equal($"{lost.Name} since its start", Sought(Alone with { Missing = [lost] }));
        Assert.Null(Sought(Alone));
        Assert.Null(Sought(Alone with { Missing = [Member(B, MemberStatus.Suspect)] }));
        Assert.Null(Sought(Snapshot([], Member(A), Member(C)) with { Missing = [lost] }));

        static string? Sought(CatalogSnapshot now) => SearchFindings.Sought(ClusterPhase.Member, isMoving: false, token: null, now);
    }

    [Fact]
    public void A_node_that_wants_to_join_names_the_cluster_of_its_token()
    {
        const string Named = "cluster 00000000000000000000000000000007, which its token names";

        Assert.Equal(Named, SearchFindings.Sought(ClusterPhase.Member, isMoving: true, 7, Alone));
        Assert.Equal(Named, SearchFindings.Sought(ClusterPhase.Joining, isMoving: false, 7, Alone));
        Assert.Equal("a cluster that admits it", SearchFindings.Sought(ClusterPhase.Joining, isMoving: false, null, Alone));
        Assert.Null(SearchFindings.Sought(ClusterPhase.Left, isMoving: false, null, Alone));
    }

    [Theory]
    [InlineData(0, "knows no address;")]
    [InlineData(2, "tries 192.0.2.1, 192.0.2.2;")]
    [InlineData(7, "192.0.2.5 and 2 more;")]
    public void The_finding_names_the_addresses_and_the_setting(int count, string tried)
    {
        string text = SearchFindings.Of("node-b", [.. Enumerable.Range(1, count).Select(i => new IPAddress([192, 0, 2, (byte)i]))]).Text;

        Assert.Contains($"{tried} if a member runs at another address, add it to join", text, StringComparison.Ordinal);
    }
}
