using System.Diagnostics;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Vms;

/// <summary>Looks for leaks: three daemons repeat <see cref="EverydayWork"/>, and their <see cref="Footprint"/> must level off.</summary>
internal static class Everyday
{
    /// <returns>Whether all commands have succeeded, no process has crashed, and nothing keeps growing.</returns>
    public static async Task<bool> RunAsync(TimeSpan duration, int seed)
    {
        Console.WriteLine($"Everyday work for {duration.TotalMinutes} minutes with seed {seed}");
        try
        {
            await using NodeLan lan = await NodeLan.CreateAsync(3);
            try
            {
                return Judge(await SampleAsync(lan, duration, seed));
            }
            catch
            {
                Console.WriteLine(string.Join('\n', lan.Nodes.Select(node => $"--- {node.Name}\n{node.LogTail(40)}")));
                throw;
            }
        }
        catch (Exception e)
        {
            Console.WriteLine($"FAILED: {e}");
            return false;
        }
    }

    private static async Task<List<(string Node, Holding Held)>> SampleAsync(NodeLan lan, TimeSpan duration, int seed)
    {
        foreach (LanNode node in lan.Nodes)
        {
            node.Start();
        }

        await FaultCourse.VotersAsync(lan, 3);
        var work = new EverydayWork(lan, new Random(seed));
        await work.PrepareAsync();
        string[] webProcesses = [.. lan.Nodes.Select(Footprint.WebProcessOf)];
        List<(string, Holding)> samples = [];
        var clock = Stopwatch.StartNew();
        for (int round = 1; clock.Elapsed < duration; round++)
        {
            await work.RoundAsync(round);
            lan.ThrowIfCrashed();

            // A new web process would hide the leaks of the previous one.
            Assert.Equal(webProcesses, lan.Nodes.Select(Footprint.WebProcessOf));
            foreach (LanNode node in lan.Nodes)
            {
                Holding[] all = await Footprint.ReadAsync(node);
                if (samples.Count == 0)
                {
                    Console.WriteLine($"round  minute  node    {string.Join("  ", all.Select(held => held.Name))}");
                }

                string totals = string.Join("  ", all.Select(held => $"{held.Total}".PadLeft(held.Name.Length)));
                Console.WriteLine($"{round,5}  {clock.Elapsed.TotalMinutes,6:0.0}  {node.Name}  {totals}");
                samples.AddRange(all.Select(held => (node.Name, held)));
            }
        }

        return samples;
    }

    private static bool Judge(List<(string Node, Holding Held)> samples)
    {
        ILookup<string, Holding> series = samples.ToLookup(sample => $"{sample.Node} {sample.Held.Name}", sample => sample.Held);
        int rounds = series.First().Count();
        if (rounds < Trend.SamplesMin)
        {
            Console.WriteLine($"FAILED: a verdict needs {Trend.SamplesMin} rounds, and this run had {rounds}. Raise --minutes.");
            return false;
        }

        Console.WriteLine($"\n{"lowest in quarter",-22}{2,10}{3,10}{4,10}{"peak",10}  allowed");
        string[] grown = [.. series.Where(one => !Judge(one.Key, [.. one])).Select(one => one.Key)];
        Console.WriteLine(grown is [] ? $"{rounds} rounds, and nothing keeps growing" : $"FAILED: growth of {string.Join(", ", grown)}");
        return grown is [];
    }

    /// <summary>Prints one row of the table. After a failure, it adds the parts that have grown most since the warm-up.</summary>
    private static bool Judge(string name, Holding[] series)
    {
        (Holding warm, Holding last, long peak) = (series[series.Length / 4], series[^1], series.Max(held => held.Total));
        var growth = Trend.Of([.. series.Select(held => held.Total)]);
        (bool grows, string allowed) = last.Bound is { } bound
            ? (peak > bound, $"{bound} in all")
            : (growth.IsLeak(last.Noise), $"+{last.Noise} in a quarter");
        Console.WriteLine($"{name,-22}{growth.Second,10}{growth.Third,10}{growth.Fourth,10}{peak,10}  {allowed}");
        if (grows)
        {
            IEnumerable<string> parts =
                from part in last.Parts
                let rise = part.Value - warm.Parts.GetValueOrDefault(part.Key)
                where rise > 0
                orderby rise descending
                select $"{part.Key} +{rise}";
            Console.WriteLine($"    GROWS: {string.Join(", ", parts.Take(10))}");
        }

        return !grows;
    }
}
