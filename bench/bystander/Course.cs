using System.Diagnostics;
using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Gossip;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Bystander;

/// <summary>Lets the real node join, and measures it while the cluster is idle and while guests start.</summary>
internal sealed class Course(Options options, NodeLan lan, SimulatedCluster cluster)
{
    private const double CpuPercentGoal = 5, MebibytesGoal = 130;

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly LanNode _node = lan.Nodes[0];
    private readonly KernelCheck _kernel = new(lan.Nodes[0], cluster.Population);

    private TimeSpan Period => TimeSpan.FromSeconds(options.Seconds);

    public async Task RunAsync(byte[] key)
    {
        await JoinAsync(key);
        await _kernel.WaitAsync();
        Note("the kernel has all forwarding entries");
        await lan.AttachAsync(_node, cluster.Population.Overlays[0].Name, "own");
        await Task.Delay(TimeSpan.FromSeconds(options.Settle));

        await MeasureAsync("idle", () => Task.Delay(Period));
        string load = options.Grows ? $"{options.Rate} guests start each second" : $"{options.Rate} guests start and end each second";
        Usage loaded = await MeasureAsync(load, ChangeGuestsAsync);
        TimeSpan lag = await _kernel.WaitAsync();
        Note($"the kernel had the newest guest after {lag.TotalSeconds:0.0} s. It has all new guests, and none that has ended");

        StatusReport status = await _node.StatusAsync();
        long live = await Garbage.CollectAsync($"{_node.Pid}", _node.LogPath);
        long resident = await _node.ResidentBytesAsync();
        Note($"after a full collection: {live / 1024.0:0} MiB of managed objects, {resident / 1048576.0:0} MiB resident");
        Note($"role in the Raft log: {status.Consensus.Role}; failures in kctl status: {status.Degraded.Length}");
        foreach (string failure in status.Degraded.Take(5))
        {
            Console.WriteLine($"  {failure}");
        }

        Goal.AtLeast("members that the daemon sees alive", status.Members.Count(member => member.Status == "alive"), options.Nodes);
        Goal.AtMost($"CPU time while {load}", loaded.Daemon + loaded.Helpers, CpuPercentGoal, "%");
        Goal.AtMost("memory of kcored meanwhile", loaded.Mebibytes, MebibytesGoal, "MiB");
    }

    /// <summary>
    /// The facts of the simulated nodes depend on the daemon's version, which its request to join names. The daemon is stopped while
    /// they are created, because it would otherwise contact the silent nodes less and less often.
    /// </summary>
    private async Task JoinAsync(byte[] key)
    {
        string seed = cluster.Population.Hosts[0].Address.ToString();
        _node.Start(new DaemonSettings { Mdns = false, Key = Convert.ToHexStringLower(key), Join = [seed] });
        (NodeId id, NodeSoftware software) = await cluster.Joined.WaitAsync(Until.Timeout);
        await _node.AnswersAsync();
        await _node.TerminateAsync();
        int entries = cluster.StartGossip(id, software);
        Note($"{Binaries.Daemon}: version {software.Version}, feature level {software.Level}");
        Note($"{options.Nodes} nodes, {options.Overlays} overlays, {options.Guests} guests: {entries} entries in the catalog");
        _node.Start();
    }

    /// <summary>Keeps to a fixed timetable, so that a late change does not lower the rate.</summary>
    private async Task ChangeGuestsAsync()
    {
        TimeSpan interval = TimeSpan.FromSeconds(1.0 / options.Rate);
        var clock = Stopwatch.StartNew();
        for (TimeSpan due = TimeSpan.Zero; due < Period; due += interval)
        {
            await WaitUntilAsync(due);
            await cluster.StartGuestAsync();
            await WaitUntilAsync(due + (interval / 2));
            if (!options.Grows)
            {
                await cluster.EndGuestAsync();
            }
        }

        Task WaitUntilAsync(TimeSpan time) => Task.Delay(TimeSpan.FromTicks(Math.Max(0, (time - clock.Elapsed).Ticks)));
    }

    private async Task<Usage> MeasureAsync(string phase, Func<Task> work)
    {
        Traffic before = cluster.Traffic;
        long begun = Stopwatch.GetTimestamp();
        Usage usage = await Meter.MeasureAsync(_node, work);
        double seconds = Stopwatch.GetElapsedTime(begun).TotalSeconds;
        Traffic after = cluster.Traffic;
        double datagrams = (after.Datagrams - before.Datagrams) / seconds;
        IEnumerable<string> connections =
            from purpose in after.Connections
            let count = purpose.Value - before.Connections.GetValueOrDefault(purpose.Key)
            where count > 0
            select $"{purpose.Key} {count / seconds:0.00}";
        string streams = string.Join(", ", connections.DefaultIfEmpty("none"));
        Note($"{phase}, for {seconds:0} s:");
        Console.WriteLine($"  kcored: {usage.Daemon:0.0} % of a CPU, {usage.Mebibytes:0} MiB; its helpers: {usage.Helpers:0.0} %");
        Console.WriteLine($"  each second: {datagrams:0.0} gossip datagrams received; TLS connections: {streams}");
        Console.WriteLine($"  the simulation: {usage.Simulation:0} % of a CPU, {after.Suspicions - before.Suspicions} suspicions");
        return usage;
    }

    private void Note(string text) => Console.WriteLine($"[{_clock.Elapsed.TotalSeconds,4:0} s] {text}");
}
