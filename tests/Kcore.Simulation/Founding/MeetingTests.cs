using static Kcore.Simulation.Founding.MeetingModel;

namespace Kcore.Simulation.Founding;

[Trait("Category", "short")]
public sealed class MeetingTests
{
    private const int Seeds = 2000, Settling = 300;

    [Fact]
    public void Fresh_hosts_end_in_one_cluster_even_if_their_clusters_dissolve_for_each_other()
    {
        int circles = 0;
        foreach (int seed in Enumerable.Range(1, Seeds))
        {
            MeetingModel lan = Healed(seed, splitFor: 3 + (seed % 10));
            lan.Run(Settling);

            Assert.True(lan.Hosts.Select(h => h.Cluster).Distinct().ToArray() is [{ EndsAt: null }], $"seed {seed}");
            circles += lan.HadNoCluster ? 1 : 0;
        }

        Assert.NotEqual(0, circles);
    }

    [Fact]
    public void Clusters_in_use_stay_and_take_all_other_hosts_and_a_token_leads_to_its_cluster()
    {
        foreach (int seed in Enumerable.Range(1, Seeds))
        {
            MeetingModel lan = Healed(seed, splitFor: Settling);
            Cluster[] all = [.. lan.Hosts.Select(h => h.Cluster).OfType<Cluster>().Where(c => c.EndsAt is null).Distinct()];
            Cluster[] used = [.. all.Take(1 + (seed % 2))];
            Host[] movers = [.. all.Except(used).Select(c => Array.FindAll(lan.Hosts, h => h.Cluster == c)).Where(m => m is [_])
                .Select(m => m[0])];
            Array.ForEach(used, c => c.IsInUse = true);
            Array.ForEach(movers, h => (h.Token, h.Cluster!.IsInUse) = (used[0], seed % 3 == 0));
            lan.Run(2 * Settling);

            Assert.True(used.All(c => c.EndsAt is null) && lan.Hosts.All(h => used.Contains(h.Cluster)), $"seed {seed}");
            Assert.True(movers.All(h => h.Cluster == used[0]), $"seed {seed}");
        }
    }

    private static MeetingModel Healed(int seed, int splitFor)
    {
        var lan = new MeetingModel(new Random(seed), hosts: 2 + (seed % 13));
        lan.Run(splitFor);
        lan.IsSplit = false;
        return lan;
    }
}
