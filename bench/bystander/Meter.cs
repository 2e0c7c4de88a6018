using System.Diagnostics;
using System.Globalization;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Bystander;

/// <summary>What the real node has used during one measurement.</summary>
/// <param name="Daemon">The percentage of one CPU for kcored, and for the programs that it has run to their end.</param>
/// <param name="Helpers">The same for the other processes of the node, such as dnsmasq.</param>
/// <param name="Simulation">The same for this process.</param>
/// <param name="Mebibytes">The highest resident memory of kcored, sampled once a second.</param>
internal sealed record Usage(double Daemon, double Helpers, double Simulation, double Mebibytes);

internal static class Meter
{
    private const double SecondsPerTick = 0.01;

    public static async Task<Usage> MeasureAsync(LanNode node, Func<Task> work)
    {
        Dictionary<int, double> before = await CpuSecondsAsync(node);
        TimeSpan ownBefore = Environment.CpuUsage.TotalTime;
        var clock = Stopwatch.StartNew();
        Task running = work();
        long bytes = 0;
        do
        {
            await Task.WhenAny(running, Task.Delay(TimeSpan.FromSeconds(1)));
            bytes = Math.Max(bytes, await node.ResidentBytesAsync());
        }
        while (!running.IsCompleted);

        await running;
        Dictionary<int, double> after = await CpuSecondsAsync(node);
        double percent = 100 / clock.Elapsed.TotalSeconds;
        double all = after.Sum(process => process.Value - before.GetValueOrDefault(process.Key));
        double daemon = after[node.Pid] - before[node.Pid];
        double own = (Environment.CpuUsage.TotalTime - ownBefore).TotalSeconds;
        return new Usage(daemon * percent, (all - daemon) * percent, own * percent, bytes / 1048576.0);
    }

    /// <summary>Returns the CPU time of each process in the network namespace of the node, by its id.</summary>
    private static async Task<Dictionary<int, double>> CpuSecondsAsync(LanNode node)
    {
        Dictionary<int, double> seconds = [];
        string pids = await Command.OutputAsync("ip", "netns", "pids", node.Namespace);
        foreach (string pid in pids.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            try
            {
                // Fields 14 to 17 of proc_pid_stat(5) are utime, stime, cutime and cstime. Field 3 is the first one after the name.
                string stat = await File.ReadAllTextAsync($"/proc/{pid}/stat");
                string[] fields = stat[(stat.LastIndexOf(')') + 2)..].Split(' ');
                long ticks = fields[11..15].Sum(field => long.Parse(field, CultureInfo.InvariantCulture));
                seconds[int.Parse(pid, CultureInfo.InvariantCulture)] = ticks * SecondsPerTick;
            }
            catch (IOException)
            {
                // The process has just ended, so its time counts for its parent.
            }
        }

        return seconds;
    }
}
