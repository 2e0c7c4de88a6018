using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Membership.Scale;

/// <summary>Fills a cluster with overlays on all nodes, and with NICs on TAP devices that stand for guests.</summary>
internal static class Filling
{
    public const string Text = "50 overlays, 1,000 guests";

    private const int Overlays = 50;
    private const int Guests = 1000;
    private const int AtOnce = 50;
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(5);

    public static async Task FillAsync(IReadOnlyList<LanNode> nodes, Fleet fleet)
    {
        await Parallel.ForEachAsync(Enumerable.Range(0, Overlays), new ParallelOptions { MaxDegreeOfParallelism = 10 }, async (i, _) =>
            (await nodes[0].KctlAsync(["create", "network", $"net-{i}", "--type", "vxlan", "--gateway-ip", $"10.100.{i}.1"], Patience)).OrThrow());
        await Task.Delay(TimeSpan.FromSeconds(5));
        await fleet.CalmAsync();
        Console.Error.WriteLine($"{Overlays} overlays are created");

        // The guests of a node are in two networks.
        var guests = from i in Enumerable.Range(0, Guests)
                     let node = i * nodes.Count / Guests
                     select (Node: nodes[node], Request: new AttachNicRequest { Name = $"guest-{i}", Network = $"net-{(node + (i % 2)) % Overlays}" });
        foreach ((LanNode Node, AttachNicRequest Request)[] together in guests.Chunk(AtOnce))
        {
            await Task.WhenAll(together.Select(guest => AttachAsync(guest.Node, guest.Request)));
            await fleet.CalmAsync();
        }

        Console.Error.WriteLine($"{Guests} guests are attached");
    }

    /// <summary>A request that has timed out on the crowded machine is repeated, which is safe.</summary>
    private static async Task AttachAsync(LanNode node, AttachNicRequest request)
    {
        using var api = new NodeApi(node.Socket, Patience);
        await Until.SeenAsync(Patience, $"{request.Name} is attached", async () => await api.AttachAsync(request) is { Value: null } no ? no.TestFacts : null);
    }
}
