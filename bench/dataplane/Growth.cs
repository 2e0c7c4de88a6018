using System.Diagnostics;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Dataplane;

/// <summary>
/// Measures the processor time that a real daemon needs for one more NIC and for one more network, on hosts that differ only in their number of NICs. The hosts take
/// turns, because the speed of a machine changes within minutes.
/// </summary>
internal static class Growth
{
    private const int Measured = 20;

    private const int NetworksPerRound = 10;
    private const int AtOnce = 32;

    /// <summary>The kernel allows 1,023 ports for each bridge.</summary>
    private const int NicsPerNetwork = 1000;

    private static readonly int[] _sizes = [100, 1000, 4000];
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan _rest = TimeSpan.FromSeconds(2);

    /// <summary>The daemon rests if it uses less of a processor than this.</summary>
    private const double Resting = 0.05;

    private sealed record Host(LanNode Node, int Size)
    {
        public Samples Nic { get; } = new();

        public Samples Ready { get; } = new();

        public Samples Network { get; } = new();
    }

    /// <param name="rounds">The result is their median, because the complete pass every 30 s can fall into one of them.</param>
    public static async Task RunAsync(int rounds)
    {
        await using NodeLan small = await NodeLan.CreateAsync(1), middle = await NodeLan.CreateAsync(1), large = await NodeLan.CreateAsync(1);
        Host[] hosts = [.. _sizes.Zip([small, middle, large], (size, lan) => new Host(lan.Nodes[0], size))];
        foreach (Host host in hosts)
        {
            await FillAsync(host);
        }

        for (int round = 0; round < rounds; round++)
        {
            foreach (Host host in hosts)
            {
                await AttachAgainAsync(host);
            }
        }

        for (int round = 0; round < rounds; round++)
        {
            foreach (Host host in hosts)
            {
                int next = 100 + (round * NetworksPerRound);
                (double used, _) = await MeasureAsync(host.Node, NetworksPerRound, () => CreateAsync(host.Node, $"more-{next}", next++));
                host.Network.Add(used);
            }
        }

        foreach (Host host in hosts)
        {
            Console.WriteLine(
                $"  with {host.Size} NICs on the host: {host.Nic.Text("0.0")} ms of processor time for one more NIC, {host.Nic.Beside(hosts[0].Nic).Text("0.00")} times that with {hosts[0].Size}; "
                + $"ready after {host.Ready.Text("0")} ms; {host.Network.Text("0")} ms for one more network");
        }

        Goal.AtMost("one more NIC, on the largest host beside the smallest", hosts[^1].Nic.Beside(hosts[0].Nic).Median, 2);
        Goal.AtMost("one more network, on the largest host beside the smallest", hosts[^1].Network.Beside(hosts[0].Network).Median, 2);
    }

    private static async Task FillAsync(Host host)
    {
        host.Node.Start(new DaemonSettings { Mdns = false });
        await host.Node.AnswersAsync(_timeout);
        for (int i = 0; i * NicsPerNetwork < _sizes[^1]; i++)
        {
            await CreateAsync(host.Node, $"full-{i}", i);
        }

        using var api = new NodeApi(host.Node.Socket, _timeout);
        await Parallel.ForEachAsync(Enumerable.Range(0, host.Size), new ParallelOptions { MaxDegreeOfParallelism = AtOnce }, async (i, _) => await AttachAsync(api, i));
    }

    /// <summary>Detaches the last NICs of a host, and measures their attachment.</summary>
    private static async Task AttachAgainAsync(Host host)
    {
        using var api = new NodeApi(host.Node.Socket, _timeout);
        int count = host.Size;
        while (count > host.Size - Measured)
        {
            await DetachAsync(api, --count);
        }

        await RestAsync(host.Node);
        (double used, double took) = await MeasureAsync(host.Node, Measured, () => AttachAsync(api, count++));
        host.Nic.Add(used);
        host.Ready.Add(took);
    }

    private static async Task<(double Used, double Took)> MeasureAsync(LanNode node, int count, Func<Task> make)
    {
        TimeSpan before = await node.ProcessorTimeAsync();
        long begun = Stopwatch.GetTimestamp();
        for (int i = 0; i < count; i++)
        {
            await make();
        }

        TimeSpan used = await node.ProcessorTimeAsync() - before;
        return (used.TotalMilliseconds / count, Stopwatch.GetElapsedTime(begun).TotalMilliseconds / count);
    }

    /// <summary>Waits until the daemon has finished what earlier changes caused.</summary>
    public static async Task RestAsync(LanNode node)
    {
        TimeSpan before, after = await node.ProcessorTimeAsync();
        do
        {
            before = after;
            await Task.Delay(_rest);
            after = await node.ProcessorTimeAsync();
        }
        while (after - before > _rest * Resting);
    }

    private static async Task CreateAsync(LanNode node, string name, int number) =>
        (await node.KctlAsync("create", "network", name, "--type", "vxlan", "--gateway-ip", $"10.{number / 16}.{number % 16 * 16}.1/20", "--wait")).OrThrow();

    private static async Task AttachAsync(NodeApi api, int number) => Check(await api.AttachAsync($"full-{number / NicsPerNetwork}", $"guest-{number}"));

    private static async Task DetachAsync(NodeApi api, int number) => Check(await api.DetachAsync($"full-{number / NicsPerNetwork}", $"guest-{number}"));

    private static void Check<T>(ApiAnswer<T> answer)
        where T : class
    {
        if (answer.Value is null)
        {
            throw new InvalidOperationException(answer.TestFacts);
        }
    }
}
