using System.Diagnostics;
using System.Globalization;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Membership;

/// <summary>Total usage of all agents at one point in time.</summary>
/// <param name="Processor">Seconds of user and system time.</param>
/// <param name="Bytes">Bytes that the agents sent, as counted by the switch: Ethernet frames of every kind.</param>
internal sealed record Usage(long At, double Processor, long Bytes, long Packets)
{
    /// <param name="running">The number of agents that have been started. Null for all.</param>
    public static Usage Take(IAgents agents, NodeLan lan, int? running = null)
    {
        double processor = Enumerable.Range(0, running ?? agents.Count).Sum(i => ProcessorSeconds(agents.PidOf(i)));
        string[] lines = Netns.Run(lan.Switch, () => File.ReadAllLines("/proc/thread-self/net/dev"));
        long bytes = 0, packets = 0;
        foreach (string line in lines)
        {
            // proc_net_dev(5): the bytes that a port of the switch receives are those that its node sent.
            string[] parts = line.Split([' ', ':'], StringSplitOptions.RemoveEmptyEntries);
            if (parts.Length > 3 && parts[0].StartsWith('p') && int.TryParse(parts[0].AsSpan(1), out _))
            {
                bytes += long.Parse(parts[1], CultureInfo.InvariantCulture);
                packets += long.Parse(parts[2], CultureInfo.InvariantCulture);
            }
        }

        return new Usage(Stopwatch.GetTimestamp(), processor, bytes, packets);
    }

    /// <summary>Resident and proportional memory of one agent, MiB (proc_pid_smaps_rollup(5)).</summary>
    public static (double Resident, double Proportional) Memory(int pid)
    {
        Dictionary<string, double> fields = File.ReadLines($"/proc/{pid}/smaps_rollup")
            .Select(l => l.Split([' ', ':'], StringSplitOptions.RemoveEmptyEntries))
            .Where(p => p.Length == 3)
            .ToDictionary(p => p[0], p => double.Parse(p[1], CultureInfo.InvariantCulture) / 1024, StringComparer.Ordinal);
        return (fields["Rss"], fields["Pss"]);
    }

    public static int Threads(int pid) => Directory.GetDirectories($"/proc/{pid}/task").Length;

    /// <summary>The TCP connections that were opened and accepted in the network namespace of a process (ActiveOpens and PassiveOpens of RFC 4022).</summary>
    public static long Connections(int pid) => File.ReadLines($"/proc/{pid}/net/snmp").Last(l => l.StartsWith("Tcp:", StringComparison.Ordinal))
        .Split(' ')[5..7].Sum(count => long.Parse(count, CultureInfo.InvariantCulture));

    /// <summary>Busy and total processor ticks of the machine since its boot.</summary>
    public static (long Busy, long All) Machine()
    {
        // proc_stat(5): user nice system idle iowait irq softirq steal.
        long[] ticks = [.. File.ReadLines("/proc/stat").First().Split(' ', StringSplitOptions.RemoveEmptyEntries).Skip(1).Take(8).Select(t => long.Parse(t, CultureInfo.InvariantCulture))];
        return (ticks.Sum() - ticks[3] - ticks[4], ticks.Sum());
    }

    /// <summary>Processor time of the whole process, including threads that have ended (proc_pid_stat(5): ticks of 10 ms).</summary>
    private static double ProcessorSeconds(int pid)
    {
        string stat = File.ReadAllText($"/proc/{pid}/stat");
        string[] fields = stat[(stat.LastIndexOf(')') + 2)..].Split(' ');
        return (double.Parse(fields[11], CultureInfo.InvariantCulture) + double.Parse(fields[12], CultureInfo.InvariantCulture)) / 100;
    }
}
