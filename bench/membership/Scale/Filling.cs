using System.Diagnostics;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Membership.Scale;

/// <summary>Fills a cluster with overlays on all nodes, and with NICs on TAP devices that stand for guests.</summary>
/// <param name="add">Takes a result.</param>
internal sealed class Filling(NodeLan lan, Fleet fleet, Action<string, double> add)
{
    private const int Overlays = 50, OverlaysAtOnce = 10;
    private const int GuestsPerNode = 10, GuestsAtOnce = 100;
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    private int Guests => GuestsPerNode * lan.Nodes.Count;

    public async Task RunAsync()
    {
        await MeasureAsync("overlays", Overlays, OverlaysAtOnce, CreateAsync);
        await MeasureAsync("guests", Guests, GuestsAtOnce, AttachAsync);

        long begun = Stopwatch.GetTimestamp();
        Guest first = await lan.AttachAsync(lan.Nodes[0], NetworkOf(Overlays - 1), "first");
        Guest last = await lan.AttachAsync(lan.Nodes[fleet.Size - 1], NetworkOf(Overlays - 1), "last");
        await Until.SeenAsync(Timeout, "the guests reach each other", async () =>
            await first.ExecAsync("ping", "-n", "-c", "1", "-W", "1", last.Address) is { ExitCode: not 0 } lost ? lost.Stdout : null);
        add("two more guests are attached and reach each other, s", Stopwatch.GetElapsedTime(begun).TotalSeconds);
    }

    private static string NetworkOf(int number) => $"net-{number % Overlays}";

    private async Task MeasureAsync(string things, int count, int atOnce, Func<int, Task> create)
    {
        long deaths = (await fleet.AccusationsAsync()).Deaths;
        Usage before = fleet.Usage;
        foreach (int[] together in Enumerable.Range(0, count).Chunk(atOnce))
        {
            long begun = Stopwatch.GetTimestamp();
            await Task.WhenAll(together.Select(create));
            await fleet.CalmAsync();
            add($"{together.Length} more {things} at once, until calm, s", Stopwatch.GetElapsedTime(begun).TotalSeconds);
        }

        add($"all {count} {things}, s", Stopwatch.GetElapsedTime(before.At).TotalSeconds);
        add($"all {count} {things}: processor per agent, s", (fleet.Usage.Processor - before.Processor) / fleet.Size);
        add($"all {count} {things}: reports of deaths", (await fleet.AccusationsAsync()).Deaths - deaths);
    }

    /// <summary>A command that has timed out on the crowded machine may have created the network.</summary>
    private Task CreateAsync(int number) => Until.SeenAsync(Timeout, $"{NetworkOf(number)} is created", async () =>
    {
        KctlResult created = await lan.Nodes[0].KctlAsync(
            ["create", "network", NetworkOf(number), "--type", "vxlan", "--gateway-ip", $"10.100.{number}.1"], Timeout);
        return created.ExitCode == 0
            || await lan.Nodes[0].KctlAsync(["describe", "network", NetworkOf(number)], Timeout) is { ExitCode: 0 }
            ? null
            : created.ToString();
    });

    /// <summary>The guests of a node are in two networks. A request that has timed out is repeated, which is safe.</summary>
    private async Task AttachAsync(int number)
    {
        int node = number * fleet.Size / Guests;
        var request = new AttachNicRequest { Name = $"guest-{number}", Network = NetworkOf(node + (number % 2)) };
        using var api = new NodeApi(lan.Nodes[node].Socket, Timeout);
        await Until.SeenAsync(
            Timeout, $"{request.Name} is attached",
            async () => await api.AttachAsync(request) is { Value: null } no ? no.TestFacts : null);
    }
}
