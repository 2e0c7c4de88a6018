using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog;

public sealed class DeletedNamesTests
{
    private static readonly NodeId[] _nodes = [A, B, C];
    private static readonly ClaimFact _network = Created(A, "Lab", 1, uid: 1);
    private static readonly CatalogEntry _latest = Setting(A, "", 9000, "group/latest");

    /// <summary>Each node gets the entries of each other one at random moments. Node C is away for the first 100 days.</summary>
    [Fact]
    public void All_deleted_names_leave_and_no_node_ever_sees_one_again()
    {
        CatalogEntry[] start =
        [
            Setting(A, "token", 1, "account/ci"), Setting(B, "", 2, "account/ci"),
            Setting(A, "rules", 1, "group/web"), Setting(C, "more", 2, "group/web"), Setting(B, "", 3, "group/web"),
            Claim(_network), Claim(Deleted(B, _network with { Name = "lab" }, 2)), _latest, .. _nodes.Select(Admitted),
        ];
        for (int seed = 1; seed <= 20; seed++)
        {
            var random = new Random(seed);
            var copies = _nodes.ToDictionary(node => node, _ => start.ToHashSet());
            var rules = _nodes.ToDictionary(node => node, node => new DeletedNames(node));
            for (int day = 0; day < 600; day++)
            {
                NodeId node = _nodes[random.Next(day < 100 ? 2 : 3)], peer = _nodes[random.Next(day < 100 ? 2 : 3)];
                copies[node].RemoveWhere(entry => entry.Origin == peer && !copies[peer].Contains(entry));
                if (copies[node].SetEquals(copies[peer]))
                {
                    rules[node].Confirm(peer);
                }

                CatalogSnapshot now = Snapshot(copies[node]);
                Assert.True(now.View.Networks.IsEmpty && now.View.Settings.Values.All(s => s.Value.Length == 0), $"seed {seed}");
                LocalWrite[] writes = rules[node].Next(now, TimeSpan.FromDays(day));
                copies[node].RemoveWhere(entry => entry.Origin == node && writes.Any(write => write.Key == entry.Key));
            }

            Assert.All(copies.Values, copy => Assert.Same(_latest, Assert.Single(copy, entry => entry.Origin != NodeId.Raft)));
        }
    }

    [Fact]
    public void Only_the_latest_deletions_wait_and_live_names_and_networks_with_a_pool_stay()
    {
        IEnumerable<CatalogEntry> deleted = Enumerable.Range(1, DeletedNames.Kept + 1).Select(i => Setting(A, "", (ulong)i, $"group/{i}"));
        CatalogSnapshot now = Snapshot(
            [.. deleted, _latest, Setting(A, "token", 1, "account/ci"), Claim(Deleted(A, _network, 2)), Pool(1, "Lab")], Member(A));
        var names = new DeletedNames(A);

        Assert.True(names.Next(now, TimeSpan.Zero) is [{ Key: "sgroup/1", Tombstone: true, Expected: not null }]);
        Assert.Equal(DeletedNames.Kept + 1, names.Next(now, DeletedNames.Life).Length);
    }

    [Fact]
    public void A_full_catalog_is_a_refusal_and_a_finding()
    {
        CatalogSnapshot usual = Snapshot([Node(A)]), full = usual with { Gossip = usual.Gossip with { IsFull = true } };

        CatalogSpace.Require(usual);
        Assert.Equal(ErrorCode.ResourceExhausted, Assert.Throws<RefusedException>(() => CatalogSpace.Require(full)).Problem.Code);
        Assert.Contains(CatalogFindings.Of(full, A, "node-a"), finding => finding.Key.Kind == "full");
    }
}
