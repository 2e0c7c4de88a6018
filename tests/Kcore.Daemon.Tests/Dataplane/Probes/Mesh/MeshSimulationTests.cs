using System.Globalization;
using System.Net;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

/// <summary>All times are simulated.</summary>
public sealed class MeshSimulationTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(45), Second = TimeSpan.FromSeconds(1);

    /// <summary>Multiplies the number of seeds of each test.</summary>
    private static readonly int Rounds =
        int.Parse(Environment.GetEnvironmentVariable("KCORE_MESH_ROUNDS") ?? "1", CultureInfo.InvariantCulture);

    [Fact]
    [Trait("Category", "long")]
    public void Each_pair_of_50_nodes_gets_its_path_and_no_endpoint_flaps() =>
        ForSeeds(1, seed => RunAllEvents(seed, size: 50, calm: 6 * Second));

    [Fact]
    public void Each_pair_of_a_small_cluster_gets_its_path_and_no_endpoint_flaps() =>
        ForSeeds(8, seed => RunAllEvents(seed, size: 5 + (seed % 8), calm: 30 * Second));

    [Fact]
    public void In_a_cluster_of_up_to_6_nodes_a_new_public_address_causes_a_gap_of_less_than_3_seconds()
    {
        List<double> gaps = [];
        ForSeeds(30, seed =>
        {
            var world = new MeshSimulation(seed, size: 2 + (seed % 5), servers: 1);
            world.Run(5 * Second);
            foreach (SimulatedRouter router in world.Routers.Values.ToArray())
            {
                world.Converge(Limit);
                world.Run(world.Between(3000, 6000));
                world.Begin($"a new address for {router.Hosts[0]}");
                router.Reconnect();
                gaps.Add(world.Reconnect(limit: 2.95 * Second).TotalSeconds);
            }
        });
        output.WriteLine($"{gaps.Count} gaps: {gaps.Average():F2} s on average, {gaps.Max():F2} s at most");
    }

    [Fact]
    public void A_pair_with_steady_traffic_in_both_directions_returns_to_the_direct_path() => ForSeeds(3, seed =>
    {
        var world = new MeshSimulation(seed, size: 3, servers: 3);
        (SimulatedHost a, SimulatedHost b) = (world.Hosts[0], world.Hosts[1]);
        world.Cut(a, b);
        world.Run(10 * Second);
        world.Repeat(Second / 1000, () => true, () => MeshSimulation.SendData(a, b));
        world.Repeat(Second / 1000, () => true, () => MeshSimulation.SendData(b, a));

        world.Begin("the end of the cut");
        world.Heal();
        world.Run(20 * Second);

        world.Converge(limit: TimeSpan.Zero);
        world.StayCalm(3 * Second, step: Second);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_pair_takes_the_relay_while_its_line_passes_only_probes(bool bothWays) => ForSeeds(6, seed =>
    {
        var world = new MeshSimulation(seed, size: 3, servers: 3);
        (SimulatedHost a, SimulatedHost b) = (world.Hosts[0], world.Hosts[1]);
        world.Run(10 * Second);

        world.Begin("a line that drops the tunnel");
        world.CutTunnel(a, b);
        if (bothWays)
        {
            world.CutTunnel(b, a);
        }

        world.Reconnect(Limit);
        world.Run(10 * Second);
        world.StayCalm(60 * Second, step: Second);

        world.Begin("the end of that");
        world.Heal();
        world.Converge(limit: 120 * Second);
    });

    [Fact]
    public void A_pair_returns_to_a_path_that_was_blocked_when_its_relay_dies() => ForSeeds(6, seed =>
    {
        var world = new MeshSimulation(seed, size: 3, servers: 3);
        world.Run(10 * Second);
        world.CutTunnel(world.Hosts[0], world.Hosts[1]);
        world.CutTunnel(world.Hosts[1], world.Hosts[0]);
        world.Reconnect(Limit);
        world.Run(5 * Second);

        world.Begin("the death of the relay");
        world.Heal();
        world.Hosts[2].PowerOff();

        world.Reconnect(limit: 15 * Second);
    });

    [Fact]
    public void A_host_returns_although_its_router_has_a_useless_entry_for_its_port() => ForSeeds(8, seed =>
    {
        var world = new MeshSimulation(seed, size: 2 + (seed % 2), servers: 1, isLan: true);
        world.Run(10 * Second);

        world.Begin("useless entries in the router");
        world.Hosts[1].Router!.GetStuck();

        // The entries of the simulated routers last up to 120 s, which needs the third pause.
        world.Converge(limit: 330 * Second);
    });

    [Fact]
    public void A_member_that_has_missed_a_change_of_the_range_is_still_reached() => ForSeeds(4, seed =>
    {
        var world = new MeshSimulation(seed, size: 6, servers: 2);
        world.Hosts.Skip(1).ToList().ForEach(host => host.Range = IPNetwork.Parse("10.198.0.0/17"));
        world.Run(5 * Second);

        world.Converge(Limit);
    });

    [Fact]
    public void A_pair_with_traffic_among_30_nodes_leaves_a_cut_path_within_3_seconds() => ForSeeds(2, seed =>
    {
        var world = new MeshSimulation(seed, size: 30, servers: 0, isLan: true);
        (SimulatedHost a, SimulatedHost b) = (world.Hosts[0], world.Hosts[1]);
        world.Repeat(Second / 20, () => true, () => MeshSimulation.SendData(a, b));
        world.Run(30 * Second);

        world.Begin("a cut");
        world.Cut(a, b);

        world.Reconnect(limit: 3 * Second);
    });

    private static void ForSeeds(int count, Action<int> run)
    {
        IEnumerable<int> seeds = Enumerable.Range(1, count * Rounds);
        string[] failures = [.. seeds.Select(seed => Record.Exception(() => run(seed))?.Message).OfType<string>()];
        Assert.True(failures is [], $"{failures.Length} of {count * Rounds} seeds fail.\n{string.Join('\n', failures.Take(5))}");
    }

    private void RunAllEvents(int seed, int size, TimeSpan calm)
    {
        var world = new MeshSimulation(seed, size, servers: 2);
        List<string> times = [];
        world.Run(3 * Second);
        Converge("start");

        SimulatedHost[] others = [.. world.Hosts.Skip(2)];
        world.Begin("new public addresses");
        foreach (SimulatedHost host in world.Random.GetItems(others, 1 + (size / 20)).Where(host => host.Address4 is not null))
        {
            world.GiveNewAddress(host);
        }

        Converge("address");

        (SimulatedHost a, SimulatedHost b) = world.AnyOf(world.Pairs.Where(pair => world.HasDirectPath(pair.From, pair.To)));
        world.Begin($"a cut between {a} and {b}");
        world.Cut(a, b);
        Converge("cut");
        world.Begin($"the end of the cut between {a} and {b}");
        world.Heal();
        Converge("healed");

        SimulatedHost rekeyed = world.AnyOf(world.Hosts);
        world.Begin($"a new key of {rekeyed}");
        rekeyed.Key = world.NewKey();
        rekeyed.Daemon!.Observe();
        Converge("key");

        SimulatedHost relay = BusiestRelay(world);
        world.Begin($"the death of the relay {relay}");
        relay.PowerOff();
        Converge("relay");

        // A second start of 50 nodes takes a third of the time, so the default run leaves it to the small clusters.
        if (size < 50 || Rounds > 1)
        {
            world.Begin("a power cut of all hosts");
            world.Hosts.ForEach(host => host.PowerOff());
            world.Run(10 * Second);
            world.Routers.Values.ToList().ForEach(router => router.Reconnect());
            world.StartAll();
            world.Run(3 * Second);
            Converge("reboot");
        }
        else
        {
            relay.Start();
            Converge("return");
        }

        Remove(world, world.AnyOf(others));
        Converge("removal");

        SimulatedHost joining = world.AddHost(isServer: false);
        world.Begin($"the join of {joining}");
        joining.Start();
        Converge("join");

        // Two ends may have chosen different paths that both work. The first packet makes one end follow the other.
        world.Run(4 * Second);
        foreach ((SimulatedHost from, SimulatedHost to) in world.Pairs.Where(pair => pair.From.Index < pair.To.Index))
        {
            MeshSimulation.SendData(from, to);
        }

        world.Run(2 * Second);
        world.Begin("nothing");
        long before = world.Questions;
        world.StayCalm(calm, step: 3 * Second);
        double questions = (world.Questions - before) / calm.TotalSeconds / size;
        output.WriteLine($"seed {seed}, {size} hosts: {string.Join(", ", times)}; {questions:F1} questions a second from each node");
        Assert.InRange(questions, 1, 15 + size);

        SimulatedHost[] stopped = [.. new[] { BusiestRelay(world), world.AnyOf(world.Running) }.Distinct()];
        world.Begin($"the stop of the daemons of {string.Join(" and ", stopped.AsEnumerable())}");
        Array.ForEach(stopped, host => host.StopDaemon());
        world.StayCalm(calm, step: 3 * Second);
        Array.ForEach(stopped, host => host.Start());
        world.StayCalm(5 * Second, step: Second);

        void Converge(string name) => times.Add($"{name} {world.Converge(Limit).TotalSeconds:F0} s");
    }

    private static SimulatedHost BusiestRelay(MeshSimulation world)
    {
        ILookup<IPAddress?, IPEndPoint> users = world.Pairs.Select(pair => MeshSimulation.EndpointOf(pair.From, pair.To))
            .OfType<IPEndPoint>()
            .ToLookup(endpoint => MeshAddresses.RelayOf(endpoint.Address));
        return world.Running.MaxBy(host => users[host.MeshAddress].Count())!;
    }

    /// <summary>The removed node keeps running, and ignores the answers that tell it so.</summary>
    private static void Remove(MeshSimulation world, SimulatedHost removed)
    {
        world.Begin($"the removal of {removed}");
        SimulatedHost leader = world.Hosts[0];
        leader.Catalog = [.. leader.Catalog];
        leader.Catalog[removed.Index] = removed.FirstRow with { Version = int.MaxValue, IsRemoved = true };
        leader.Daemon!.Observe();
        for (TimeSpan end = world.Now + Limit; !removed.Daemon!.Finder.IsRemoved || world.Running.Any(HasIt); world.Run(Second))
        {
            if (world.Now >= end)
            {
                world.Fail("the node does not know of its removal, or is still a peer");
            }
        }

        removed.PowerOff();

        bool HasIt(SimulatedHost host) => host.Device!.PeerOf(removed.Key) is not null;
    }
}
