using System.Diagnostics;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Dataplane;

/// <summary>Measures the passes of a daemon of <see cref="Scale"/>: complete ones that find nothing to do, and repairs.</summary>
internal sealed class ScalePasses(LanNode node)
{
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(1);

    private readonly Samples _idle = new(), _repair = new();
    private readonly List<KernelChange> _changes = [];
    private int _withProcess;

    /// <param name="other">Takes turns with the node. Null for none.</param>
    /// <param name="tunnels">Each round damages one of them.</param>
    public static async Task RunAsync(LanNode node, LanNode? other, string[] tunnels)
    {
        ScalePasses own = new(node);
        ScalePasses[] all = other is null ? [own] : [own, new(other)];
        foreach ((string tunnel, ScalePasses side) in tunnels.SelectMany(_ => all, (tunnel, side) => (tunnel, side)))
        {
            await side.IdleAsync();
            await side.RepairAsync(tunnel);
        }

        foreach (ScalePasses side in all)
        {
            Console.WriteLine(
                $"  {(side == own ? "" : "the other kcored: ")}a complete pass with nothing to do: {side._idle.Text("0.0")} ms; "
                + $"one entry deleted by hand is back after {side._repair.Text("0.0")} ms");
        }

        own._changes.ForEach(Console.WriteLine);
        Goal.AtMost("changes in the kernel during these passes", own._changes.Count, 0);
        Goal.AtMost("passes that started a process", own._withProcess, 0);
        if (all is [_, var beside])
        {
            Goal.AtMost("a pass beside the other kcored", own._idle.Beside(beside._idle).Median, 1);
            Goal.AtMost("a repair beside the other kcored", own._repair.Beside(beside._repair).Median, 1);
        }
    }

    /// <summary>Page faults of child processes that have ended (cminflt of proc(5)). Every process adds some.</summary>
    public static long ChildFaults(LanNode node)
    {
        string stat = File.ReadAllText($"/proc/{node.Pid}/stat");
        return long.Parse(stat[(stat.LastIndexOf(')') + 2)..].Split(' ')[8], CultureInfo.InvariantCulture);
    }

    /// <summary>A change of any host-wide setting starts a complete pass.</summary>
    private async Task IdleAsync()
    {
        using var kernel = NetworkNamespace.Named(node.Namespace);
        using KernelMonitor monitor = KernelMonitor.Open(kernel);
        DataplaneStatus last = (await node.StatusAsync()).Dataplane, status;
        long faults = ChildFaults(node);
        string setting = $"net.ipv4.conf.all.ignore_routes_with_linkdown={1 - (_idle.Count % 2)}";
        await Command.OutputAsync("ip", "netns", "exec", node.Namespace, "sysctl", setting);
        do
        {
            await Task.Delay(400);
            status = (await node.StatusAsync()).Dataplane;
        }
        while (status.LastPass == last.LastPass);
        _idle.Add(status.LastPassMilliseconds);
        _withProcess += ChildFaults(node) == faults ? 0 : 1;

        // A change of the loopback device marks the end of the notifications.
        await Command.OutputAsync("ip", "-n", node.Namespace, "link", "set", "lo", "txqueuelen", $"{_idle.Count}");
        using var stop = new CancellationTokenSource(_timeout);
        _changes.AddRange(await monitor.ReadAsync(stop.Token).TakeWhile(c => c is not KernelChange.Link { Info.Name: "lo" })
            .Where(IsOfDaemon).ToListAsync(stop.Token));
    }

    /// <summary>False for the setting that has started the pass, and for the ARP entries that the kernel keeps itself.</summary>
    private static bool IsOfDaemon(KernelChange change) => change
        is not (KernelChange.Setting { LinkIndex: -1 }
        or KernelChange.Neighbour { Info: { Table: not NeighbourTable.Fdb, Protocol: not KcoreMark.Protocol } });

    private async Task RepairAsync(string device)
    {
        using var kernel = NetworkNamespace.Named(node.Namespace);
        using RouteSocket socket = RouteSocket.Open(kernel);
        int tunnel = socket.FindLink(device)!.Index;
        NeighbourInfo entry =
            socket.DumpFdb(tunnel).First(e => e is { Master: null, Destination: not null } && e.Mac!.GetAddressBytes()[0] > 0);
        var batch = new RouteBatch();
        batch.DeleteFdbUnicast(tunnel, entry.Mac!, entry.Destination!, NeighbourFlags.Self);
        using KernelMonitor monitor = KernelMonitor.Open(kernel);
        using var stop = new CancellationTokenSource(_timeout);
        long begun = Stopwatch.GetTimestamp();
        socket.Execute(batch);
        await monitor.ReadAsync(stop.Token).FirstAsync(
            c => c is KernelChange.Neighbour { Removed: false, Info: { Master: null } back } && entry.Mac!.Equals(back.Mac), stop.Token);
        _repair.Add(Stopwatch.GetElapsedTime(begun).TotalMilliseconds);
        await Task.Delay(300);
    }
}
