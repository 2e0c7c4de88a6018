using System.Diagnostics;
using System.Globalization;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Addresses;

/// <summary>Nodes without a quorum allocate from addresses that were reserved for them in advance.</summary>
public sealed class EmergencyReserveTests(ITestOutputHelper output)
{
    private const string Network = "spare";
    private const string Subnet = "10.91.0";
    private const int Reserve = 4;

    [Trait(Durations.Bench, Durations.Reactions)]
    [Trait("Category", "slow")]
    [Fact]
    public async Task A_partitioned_node_allocates_from_its_emergency_reserve_and_no_address_is_allocated_twice()
    {
        await using NodeLan lan = await StartAsync();
        (LanNode here, LanNode[] others) = (lan.Nodes[0], [lan.Nodes[1], lan.Nodes[2]]);
        await FilledAsync(here, 3 * Reserve);
        Assert.Equal(Subnet + ".2/24", (await AttachAsync(others[0], "before")).Address);
        HashSet<string> mine = [.. (await AddressesAsync(here)).Parked.Where(p => p.Node == here.Name).Select(p => p.Address)];
        Assert.Equal(Reserve, mine.Count);
        string[] top = [.. mine.OrderByDescending(Last)];

        await lan.PartitionAsync(here);
        Guest first = await TimedAsync(() => lan.AttachAsync(here, Network, "first"));
        Assert.Equal(top[0], first.Address);
        Assert.Equal("Ready", first.Nic.State);
        await first.PingAsync(first.Nic.Gateway);
        NicInfo gone = await TimedAsync(() => AttachAsync(here, "gone"));
        Assert.Equal(top[1] + "/24", gone.Address);
        Assert.Contains("emergency reserve", (await here.NicsAsync(Network)).Single(n => n.Name == "gone").Reason, StringComparison.Ordinal);

        // Both addresses stay used after the detach and the crash, although no other node knows about them yet.
        (await here.KctlAsync("detach", "nic", "gone", "--network", Network)).OrThrow();
        await here.KillAsync();
        here.Start();
        await here.AnswersAsync();
        NicInfo third = await TimedAsync(() => AttachAsync(here, "third"));
        Assert.Equal(top[2] + "/24", third.Address);
        Assert.Equal(top[3] + "/24", (await AttachAsync(here, "fourth")).Address);
        KctlResult none = await here.KctlAsync("attach", "nic", "fifth", "--network", Network);
        Assert.Equal(11, none.ExitCode);
        Assert.Contains("emergency reserve", none.Stderr, StringComparison.Ordinal);
        await first.PingAsync(first.Nic.Gateway);

        // The other two nodes have a quorum and continue to allocate in order.
        await Until.SeenAsync(TimeSpan.FromSeconds(30), "the others have a leader", async () =>
            (await others[0].StatusAsync()).Consensus.Quorum ? null : "no quorum");
        Assert.Equal(Subnet + ".3/24", (await AttachAsync(others[1], "meanwhile")).Address);

        await lan.HealAsync();
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await Until.SeenAsync(TimeSpan.FromSeconds(40), "every node lists the used reserve addresses as leases, and the reserve is full again", async () =>
        {
            foreach (LanNode node in lan.Nodes)
            {
                NetworkAddresses now = await AddressesAsync(node);
                string held = string.Join(' ', now.Leases.Where(l => l.Node == here.Name && l.Nic != "fifth").Select(l => $"{l.Nic}={l.Address}").Order(StringComparer.Ordinal));
                string wanted = $"first={top[0]} fourth={top[3]} third={top[2]}";
                int parked = now.Parked.Count(p => p.Node == here.Name && p.State == "parked");
                if (held != wanted || parked != Reserve || now.Parked.Length != 3 * Reserve)
                {
                    return $"{node.Name}: {held}, {parked} of {now.Parked.Length} parked";
                }

                if (now.Parked.Any(p => mine.Contains(p.Address)))
                {
                    return $"{node.Name}: a used address is parked";
                }
            }

            return null;
        });

        // Addresses are allocated in order again, and used reserve addresses are never allocated again. A request that was in flight when the partition
        // began may be committed late and use up one address.
        string? fifth = null;
        await Until.SeenAsync("the attach that found an empty reserve completes", async () =>
            (fifth = (await here.NicsAsync(Network)).Single(n => n.Name == "fifth") is { State: "Ready" } nic ? nic.Address : null) is not null ? null : "it waits");
        Assert.InRange(Last(fifth!.Split('/')[0]), 4, 8);
        string after = (await AttachAsync(here, "after")).Address!.Split('/')[0];
        Assert.InRange(Last(after), Last(fifth.Split('/')[0]) + 1, 9);
        KctlResult burned = await others[0].KctlAsync("attach", "nic", "burned", "--network", Network, "--ip", top[1]);
        Assert.Equal(4, burned.ExitCode);
        Assert.Equal(first.Address, (await here.NicsAsync(Network)).Single(n => n.Name == "first").Address!.Split('/')[0]);
        await first.PingAsync(first.Nic.Gateway);
        await NoDuplicatesAsync(lan);
    }

    [Fact]
    public async Task With_two_of_three_nodes_dead_the_survivor_allocates_from_its_reserve_and_the_others_learn_it_later()
    {
        await using NodeLan lan = await StartAsync();
        (LanNode here, LanNode[] others) = (lan.Nodes[1], [lan.Nodes[0], lan.Nodes[2]]);
        await FilledAsync(here, 3 * Reserve);
        foreach (LanNode node in others)
        {
            await node.KillAsync();
        }

        string[] mine = [.. (await AddressesAsync(here)).Parked.Where(p => p.Node == here.Name).Select(p => p.Address).OrderByDescending(Last)];
        NicInfo[] made = await TimedAsync(() => Task.WhenAll(AttachAsync(here, "one"), AttachAsync(here, "two")));
        Assert.Equal(mine.Take(2).Select(a => a + "/24").Order(StringComparer.Ordinal), made.Select(n => n.Address!).Order(StringComparer.Ordinal));
        Assert.Equal(["used", "used"], (await AddressesAsync(here)).Parked.Where(p => p.Nic is not null).Select(p => p.State));

        // Idempotent: a repeated attach returns the same address.
        Assert.Equal(made[0].Address, (await AttachAsync(here, made[0].Name)).Address);

        foreach (LanNode node in others)
        {
            node.Start();
        }

        await Until.SeenAsync(TimeSpan.FromSeconds(60), "a restarted node lists both addresses as leases", async () =>
        {
            NetworkAddresses now = await AddressesAsync(others[0]);
            return now.Leases.Length == 2 && now.Parked.Length == 3 * Reserve ? null : $"{now.Leases.Length} leases, {now.Parked.Length} parked";
        });
        Assert.InRange(Last((await AttachAsync(here, "three")).Address!.Split('/')[0]), 2, 4);

        // A drained node returns the unused addresses of its reserve.
        (await here.KctlAsync("node", "drain")).OrThrow();
        await FilledAsync(others[1], 2 * Reserve);
        await NoDuplicatesAsync(lan);
    }

    private static int Last(string address) => int.Parse(address.Split('.')[3], CultureInfo.InvariantCulture);

    private static async Task<NodeLan> StartAsync()
    {
        Requires.Kernel();
        NodeLan lan = await NodeLan.CreateAsync(3);
        try
        {
            foreach (LanNode node in lan.Nodes)
            {
                node.Start();
            }

            await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
            await Until.SeenAsync(TimeSpan.FromSeconds(60), "three voters", async () =>
            {
                ClusterReport report = await lan.Nodes[0].ClusterAsync();
                return report is { Source: "leader", Changing: false, Voters.Length: 3 } && report.Voters.All(v => v.State == "ok") ? null : $"{report.Voters.Length} voters";
            });
            (await lan.Nodes[0].KctlAsync(
                "create", "network", Network, "--gateway-ip", Subnet + ".1", "--type", "vxlan", "--emergency-reserve", $"{Reserve}")).OrThrow();
            return lan;
        }
        catch
        {
            await lan.DisposeAsync();
            throw;
        }
    }

    private static async Task<NicInfo> AttachAsync(LanNode node, string nic) =>
        (await node.KctlAsync("attach", "nic", nic, "--network", Network, "-o", "json")).OrThrow().Read(ApiJson.Default.NicInfo);

    private static async Task<NetworkAddresses> AddressesAsync(LanNode node) =>
        (await node.KctlAsync("get", "ips", "--network", Network, "-o", "json")).OrThrow().Read(ApiJson.Default.NetworkAddresses);

    /// <summary>Waits until the node lists that many reserved addresses and has recorded that its own reserve was filled.</summary>
    private static Task FilledAsync(LanNode node, int parked) => Until.SeenAsync(TimeSpan.FromSeconds(40), $"{parked} addresses are parked", async () =>
    {
        KctlResult told = await node.KctlAsync("get", "ips", "--network", Network, "-o", "json");
        return told.ExitCode != 0 ? told.Stderr
            : told.Read(ApiJson.Default.NetworkAddresses).Parked.Length is var now && now == parked && (await node.EventsAsync()).Any(e => e.Type == "ReserveFilled" && e.Network == Network) ? null
            : $"{now}";
    });

    private static async Task NoDuplicatesAsync(NodeLan lan)
    {
        List<NicInfo> nics = [];
        foreach (LanNode node in lan.Nodes)
        {
            nics.AddRange((await node.NicsAsync(Network)).Where(n => n.Node == node.Name && n.Address is not null));
        }

        string[] parked = [.. (await AddressesAsync(lan.Nodes[0])).Parked.Select(p => p.Address)];
        Assert.Empty(nics.Select(n => n.Address!.Split('/')[0]).Concat(parked).GroupBy(a => a, StringComparer.Ordinal).Where(g => g.Count() > 1).Select(g => g.Key));
    }

    private async Task<T> TimedAsync<T>(Func<Task<T>> work)
    {
        long began = Stopwatch.GetTimestamp();
        T done = await work();
        output.Took("address-from-reserve", Stopwatch.GetElapsedTime(began));
        return done;
    }
}
