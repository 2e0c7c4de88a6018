using System.Diagnostics;
using System.Globalization;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Vms;

/// <summary>Measures a step, and prints its time, the traffic of all nodes, and the most memory that a <c>kcored</c> and a <c>kctl</c> have used.</summary>
internal sealed class BigMeter(IReadOnlyList<LanNode> nodes)
{
    private static readonly TimeSpan _look = TimeSpan.FromMilliseconds(500);

    public static void PrintHeading(string title) =>
        Console.WriteLine($"{title,-52} {"seconds",8} {"of peer",8} {"CPU s",7} {"MiB sent",9} {"kcored",7} {"kctl",5} (MiB)");

    /// <param name="peer">The time with which the step is compared.</param>
    public async Task<TimeSpan> MeasureAsync(string name, Func<Task> step, TimeSpan? peer = null)
    {
        double busy = BusySeconds();
        long sent = await SentAsync(), daemon = 0, client = 0, begun = Stopwatch.GetTimestamp();
        for (Task running = step(); ; await Task.WhenAny(running, Task.Delay(_look)))
        {
            if (running.IsCompleted)
            {
                await running;
                break;
            }

            (daemon, client) = (Math.Max(daemon, MemoryOf("kcored")), Math.Max(client, MemoryOf("kctl")));
        }

        TimeSpan took = Stopwatch.GetElapsedTime(begun);
        busy = BusySeconds() - busy;
        double mebibytes = (await SentAsync() - sent) / 1048576.0;
        Console.WriteLine($"  {name,-50} {took.TotalSeconds,8:0.0} {took / peer,8:0.00} {busy,7:0.0} {mebibytes,9:0.0} {daemon >> 20,7} {client >> 20,5}");
        return took;
    }

    /// <summary>Returns the processor time of the whole machine: user, nice, system, irq and softirq, in hundredths of a second (proc_stat(5)).</summary>
    private static double BusySeconds() => File.ReadLines("/proc/stat").First().Split(' ', StringSplitOptions.RemoveEmptyEntries)
        .Where((_, column) => column is 1 or 2 or 3 or 6 or 7)
        .Sum(ticks => long.Parse(ticks, CultureInfo.InvariantCulture)) / 100.0;

    private static long MemoryOf(string program)
    {
        long most = 0;
        foreach (Process process in Process.GetProcessesByName(program))
        {
            most = Math.Max(most, process.WorkingSet64);
            process.Dispose();
        }

        return most;
    }

    private async Task<long> SentAsync() => (await Task.WhenAll(nodes.Select(node => node.SentBytesAsync()))).Sum();
}
