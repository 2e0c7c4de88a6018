using System.Diagnostics;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Dataplane;

/// <summary>Measures the processor time that one real daemon needs for one more NIC and for one more network, while its host has more and more NICs.</summary>
internal static class Growth
{
    private const int Measured = 20;

    /// <summary>The result is the median of the rounds, because the complete pass every 30 s can fall into one of them.</summary>
    private const int Rounds = 5;
    private const int AtOnce = 32;

    /// <summary>The kernel allows 1,023 ports for each bridge.</summary>
    private const int NicsPerNetwork = 1000;

    private static readonly int[] _sizes = [100, 1000, 4000];
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan _rest = TimeSpan.FromSeconds(2);

    /// <summary>The daemon rests if it uses less of a processor than this.</summary>
    private const double Resting = 0.05;

    public static async Task RunAsync()
    {
        await using NodeLan lan = await NodeLan.CreateAsync(1);
        LanNode node = lan.Nodes[0];
        node.Start(new DaemonSettings { Mdns = false });
        await node.AnswersAsync(_patience);
        for (int i = 0; i * NicsPerNetwork < _sizes[^1]; i++)
        {
            await CreateAsync(node, $"full-{i}", i);
        }

        using var api = new NodeApi(node.Socket, _patience);
        int count = 0, networks = 100;
        foreach (int size in _sizes)
        {
            await Parallel.ForEachAsync(
                Enumerable.Range(count, size - Measured - count), new ParallelOptions { MaxDegreeOfParallelism = AtOnce }, async (i, _) => await AttachAsync(api, i));
            count = size - Measured;
            Samples nic = new(), ready = new();
            for (int round = 0; round < Rounds; round++)
            {
                for (; count > size - Measured; count--)
                {
                    await DetachAsync(api, count - 1);
                }

                await RestAsync(node);
                (double used, double took) = await MeasureAsync(node, () => AttachAsync(api, count++));
                nic.Add(used);
                ready.Add(took);
            }

            await RestAsync(node);
            (double network, _) = await MeasureAsync(node, () => CreateAsync(node, $"more-{networks}", networks++));
            Console.WriteLine($"  with {size} NICs on the host: {nic.Text("0.0")} ms of processor time for one more NIC, which is ready after {ready.Text("0")} ms; {network:0} ms for one more network");
        }
    }

    private static async Task<(double Used, double Took)> MeasureAsync(LanNode node, Func<Task> make)
    {
        TimeSpan before = await node.ProcessorTimeAsync();
        long begun = Stopwatch.GetTimestamp();
        for (int i = 0; i < Measured; i++)
        {
            await make();
        }

        return (((await node.ProcessorTimeAsync()) - before).TotalMilliseconds / Measured, Stopwatch.GetElapsedTime(begun).TotalMilliseconds / Measured);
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
