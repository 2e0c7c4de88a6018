using System.Diagnostics;
using System.Globalization;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Containers;

/// <summary>Measures the CNI plugin, in turns with the standard plugin <c>bridge</c>: first containers that run at the same time, then many short-lived ones on one /24.</summary>
internal static class PluginRun
{
    private const string Peer = "/usr/lib/cni/bridge";

    public static async Task<int> RunAsync(int containers, int shortLived)
    {
        await using NodeLan lan = await NodeLan.CreateAsync(3);
        foreach (LanNode node in lan.Nodes)
        {
            node.Start();
        }

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromMinutes(2));
        (await lan.Nodes[0].KctlAsync("create", "network", "bench", "--type", "vxlan", "--gateway-ip", "10.90.0.1/24", "--wait")).OrThrow();
        string mine = CniContainer.On("bench", ",\"reuseAfter\":\"5s\""), theirs = $$"""
            {"cniVersion":"1.0.0","name":"kcore-test-peer","type":"bridge","bridge":"peer0","isGateway":true,
             "ipam":{"type":"host-local","dataDir":"{{lan.Directory}}/peer","ranges":[[{"subnet":"10.91.0.0/24"}]]} }
            """;

        Samples kcore = new(), bridge = new(), kcoreEnd = new(), bridgeEnd = new();
        List<CniContainer> running = [];
        for (int i = 0; i < containers; i++)
        {
            running.Add(await StartAsync(lan.Nodes[0], $"a-{i}", mine, plugin: null, kcore));
            running.Add(await StartAsync(lan.Nodes[0], $"b-{i}", theirs, Peer, bridge));
        }

        for (int i = 0; i < running.Count; i++)
        {
            long begun = Stopwatch.GetTimestamp();
            await running[i].CallAsync("DEL");
            (i % 2 == 0 ? kcoreEnd : bridgeEnd).Add(Stopwatch.GetElapsedTime(begun).TotalMilliseconds);
            await running[i].DisposeAsync();
        }

        Console.WriteLine($"{containers} containers on one host of three, milliseconds for each; median, 99th percentile, maximum");
        Show("ADD, Kcore", kcore);
        Show("ADD, bridge", bridge);
        Show("DEL, Kcore", kcoreEnd);
        Show("DEL, bridge", bridgeEnd);

        HashSet<string> addresses = new(StringComparer.Ordinal);
        Samples served = new();
        long start = Stopwatch.GetTimestamp();
        for (int i = 0; i < shortLived; i++)
        {
            await using CniContainer container = await StartAsync(lan.Nodes[0], $"job-{i}", mine, plugin: null, served);
            addresses.Add(container.Address);
        }

        Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{shortLived} short-lived containers in {Stopwatch.GetElapsedTime(start).TotalSeconds:0} s, with {addresses.Count} addresses of a /24"));
        Show("ADD, Kcore", served);
        return 0;
    }

    /// <summary>Prints the median, the 99th percentile and the maximum.</summary>
    public static void Show(string what, Samples samples) =>
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"  {what,-12} {samples.Median,6:0} {samples.At(0.99),6:0} {samples.Max,6:0}"));

    private static async Task<CniContainer> StartAsync(LanNode node, string name, string configuration, string? plugin, Samples samples)
    {
        CniContainer container = await CniContainer.CreateAsync(node, name, configuration, plugin);
        long begun = Stopwatch.GetTimestamp();
        await container.AddAsync();
        samples.Add(Stopwatch.GetElapsedTime(begun).TotalMilliseconds);
        return container;
    }
}
