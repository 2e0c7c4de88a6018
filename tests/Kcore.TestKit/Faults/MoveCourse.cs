using System.Collections.Immutable;
using System.Diagnostics;
using System.Globalization;
using Kcore.Contracts;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.TestKit.Faults;

/// <summary>What happens in the move of a running VM.</summary>
public enum MovePhase
{
    /// <summary>The disk is copied while the guest runs.</summary>
    Disk,

    /// <summary>The memory is copied while the guest runs.</summary>
    Memory,

    /// <summary>The guest stands still, and the log has not decided yet.</summary>
    Paused,

    /// <summary>The log has given the VM to the target node.</summary>
    HandedOver,
}

/// <summary>What fails during the move.</summary>
public enum MoveFault
{
    /// <summary>SIGKILL for the daemon of the node that the VM moves to. It is started again.</summary>
    TargetDaemon,

    /// <summary>SIGKILL for the daemon of the node that the VM comes from. It is started again.</summary>
    SourceDaemon,

    /// <summary>SIGKILL for the hypervisor that receives the VM.</summary>
    TargetHypervisor,

    /// <summary>SIGKILL for the hypervisor that the VM comes from.</summary>
    SourceHypervisor,

    /// <summary>The target node loses its connection to all others for some seconds.</summary>
    TargetCable,

    /// <summary>The source node loses its connection to all others for some seconds.</summary>
    SourceCable,

    /// <summary>SIGKILL for the daemon of the log's leader. It is started again.</summary>
    Leader,
}

/// <summary>
/// Moves a running VM between the first two nodes of a LAN while something fails, and observes it from the third. After each fault, exactly one node
/// must run the guest with everything that it had flushed, and the other must have nothing left of it.
/// </summary>
public sealed class MoveCourse : IDisposable
{
    private const string Network = "course";

    private static readonly TimeSpan _boots = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan _recovers = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan _cut = TimeSpan.FromSeconds(15);

    private readonly NodeLan _lan;
    private readonly TestVm _vm;
    private readonly Guest _observer;
    private readonly GuestWatch _watch;

    private MoveCourse(NodeLan lan, TestVm vm, Guest observer, GuestWatch watch) => (_lan, _vm, _observer, _watch) = (lan, vm, observer, watch);

    private LanNode Third => _lan.Nodes[2];

    /// <summary>Creates the VM.</summary>
    /// <param name="lan">Three nodes whose daemons run in one cluster.</param>
    /// <param name="image">Path of the tiny guest's disk image.</param>
    public static async Task<MoveCourse> CreateAsync(NodeLan lan, string image)
    {
        (await lan.Nodes[0].KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.91.0.1", "--wait")).OrThrow();
        Guest observer = await lan.AttachAsync(lan.Nodes[2], Network, "observer");
        TestVm vm = await TestVm.CreateAsync(lan.Nodes[0], "moving", Network, image);
        await vm.ServesAsync(observer, _boots);
        return new MoveCourse(lan, vm, observer, await GuestWatch.StartAsync(observer.Namespace, vm.Address));
    }

    /// <summary>Begins a move, lets something fail in the given phase, and waits until the cluster has recovered.</summary>
    /// <returns>A line that describes how it ended.</returns>
    /// <exception cref="InvalidOperationException">A guarantee was violated, or the phase was not observed.</exception>
    /// <exception cref="NotInTimeException">The cluster did not recover.</exception>
    public async Task<string> RunAsync(MovePhase phase, MoveFault fault)
    {
        LanNode from = await HostAsync(), to = _lan.Nodes.Take(2).Single(n => n != from);
        string? leader = (await Third.ClusterAsync()).Leader;
        GuestAnswer before = await _watch.AskAsync();
        long begun = Stopwatch.GetTimestamp();
        Task<KctlResult> move = Third.KctlAsync(["move", "vm", _vm.Name, "--to", to.Name], _recovers);
        if (!await IsReachedAsync(phase, from, to, move))
        {
            throw new InvalidOperationException($"the move ended before the phase {phase} was seen: {await move}");
        }

        await FailAsync(fault, from, to, _lan.Nodes.First(n => n.Name == leader), move);
        KctlResult moved = await move;

        long flushed = _watch.Record;
        GuestAnswer? after = null;
        await Until.SeenAsync(_recovers, "exactly one node runs the guest, and the other has nothing of it", async () =>
        {
            string? wrong = await LeftoverAsync();
            after = wrong is null ? await _watch.AskAsync() : null;
            return wrong;
        });
        await _watch.ReportsAsync(_recovers);
        bool hasBooted = after!.BootId != before.BootId;
        Check(!hasBooted || (after.IsWhole && after.Record >= flushed), $"the guest had flushed record {flushed}, and its disk has {after.Record}{(after.IsWhole ? "" : " with gaps")}");
        Check(_watch.EndedConnections == 0, "a TCP connection of the guest ended");
        Check(_watch.FailedWrites == 0, $"{_watch.FailedWrites} writes failed in the guest");
        Check(_watch.RepeatedBeats == 0, $"{_watch.RepeatedBeats} packets of the guest arrived twice, so two nodes ran it");
        string end = await HostAsync() == to ? "moved" : "stayed";
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{phase,-10} {fault,-16} {end}, {(hasBooted ? "booted again" : "continued")}, silent for {_watch.LongestSilence(begun).TotalSeconds:0.0} s; kctl exited with {moved.ExitCode}");
    }

    public void Dispose() => _watch.Dispose();

    private static void Check(bool isRight, string problem)
    {
        if (!isRight)
        {
            throw new InvalidOperationException(problem);
        }
    }

    private async Task<LanNode> HostAsync()
    {
        VmSummary vm = (await Third.VmsAsync()).Single(v => v.Name == _vm.Name);
        return _lan.Nodes.Single(n => n.Name == vm.Node);
    }

    /// <summary>Returns false if the move ended before.</summary>
    private async Task<bool> IsReachedAsync(MovePhase phase, LanNode from, LanNode to, Task move)
    {
        using NodeApi api = new(from.Socket, _boots);
        while (!move.IsCompleted)
        {
            string? copied = (await api.VmAsync(_vm.Name)).Progress?.What;
            if ((phase == MovePhase.Disk && copied == "disk") || (phase == MovePhase.Memory && copied == "memory"))
            {
                return true;
            }

            if (phase > MovePhase.Memory && copied is not null)
            {
                break;
            }
        }

        if (phase == MovePhase.Paused)
        {
            // The second control socket is free during a move.
            using QmpConnection hypervisor = await QmpConnection.OpenAsync(Path.Combine(from.VmSocketDirectory, _vm.Name, "power"));
            Task stops = hypervisor.SeesAsync("STOP");
            return await Task.WhenAny(stops, move) == stops && stops.IsCompletedSuccessfully;
        }

        while (!move.IsCompleted)
        {
            ImmutableArray<NicInfo> nics = await api.NicsAsync(Network);
            if (nics.Where(n => n.Name == _vm.Name).All(n => n.Node == to.Name))
            {
                return true;
            }
        }

        return false;
    }

    private async Task FailAsync(MoveFault fault, LanNode from, LanNode to, LanNode leader, Task move)
    {
        switch (fault)
        {
            case MoveFault.TargetHypervisor or MoveFault.SourceHypervisor:
                foreach (int pid in await (fault == MoveFault.SourceHypervisor ? from : to).HypervisorsAsync(_vm.Name))
                {
                    using Process hypervisor = Process.GetProcessById(pid);
                    hypervisor.Kill();
                }

                break;
            case MoveFault.TargetCable or MoveFault.SourceCable:
                await _lan.PartitionAsync(fault == MoveFault.SourceCable ? from : to);
                await Task.WhenAny(move, Task.Delay(_cut));
                await _lan.HealAsync();
                break;
            default:
                LanNode node = fault == MoveFault.TargetDaemon ? to : fault == MoveFault.SourceDaemon ? from : leader;
                await node.KillAsync();
                node.Start();
                break;
        }
    }

    /// <summary>Returns what contradicts that exactly one node has the VM.</summary>
    private async Task<string?> LeftoverAsync()
    {
        ImmutableArray<VmSummary>[] lists = await Task.WhenAll(_lan.Nodes.Select(n => n.VmsAsync()));
        string[] rows = [.. lists.SelectMany(l => l.Where(v => v.Name == _vm.Name).Select(v => $"{v.State} on {v.Node}")).Distinct(StringComparer.Ordinal)];
        if (rows.Length != 1 || !rows[0].StartsWith("Running ", StringComparison.Ordinal) || lists.Any(l => l.Count(v => v.Name == _vm.Name) != 1))
        {
            return $"the VM is {string.Join(" and ", rows)}: {string.Join("; ", lists.SelectMany(l => l).Where(v => v.Name == _vm.Name).Select(v => v.Reason).OfType<string>().Distinct(StringComparer.Ordinal))}";
        }

        foreach (LanNode node in _lan.Nodes)
        {
            int expected = rows[0].EndsWith($" {node.Name}", StringComparison.Ordinal) ? 1 : 0;
            int hypervisors = (await node.HypervisorsAsync(_vm.Name)).Count;
            int taps = (await Link.AllAsync(node.Namespace)).Count(l => l.Kind == "tun");
            int directories = ((string[])[node.VmSocketDirectory, Path.Combine(node.VmDirectory, "vms")]).Count(d => Directory.Exists(Path.Combine(d, _vm.Name)));
            if (hypervisors != expected || taps != expected || directories != expected * 2)
            {
                return $"{node.Name} has {hypervisors} hypervisors, {taps} TAP devices and {directories} directories of the VM, which is {rows[0]}";
            }
        }

        return null;
    }
}
