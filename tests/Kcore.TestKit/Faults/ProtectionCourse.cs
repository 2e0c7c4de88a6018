using System.Diagnostics;
using System.Globalization;
using Kcore.Contracts;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.TestKit.Faults;

/// <summary>How a protected VM survived the loss of its node.</summary>
/// <param name="Started">From the loss of the node until another node had started the VM.</param>
/// <param name="Answered">From the loss of the node until the guest answered again.</param>
public sealed record TakeOver(string From, string To, bool LedLog, TimeSpan Started, TimeSpan Answered, long Records);

/// <summary>
/// A protected VM on one of the first three nodes of a LAN, with its copy on another one, and an observer on the fourth. Whatever fails, the guest has everything that it
/// reported as flushed, and never runs twice.
/// </summary>
public sealed class ProtectionCourse : IDisposable
{
    private const string Network = "course";

    /// <summary>By this name, the guest knows that it should write its records to this disk, too (<c>tests/guests/tiny/probe.c</c>).</summary>
    private const string SecondDisk = "records";

    private static readonly TimeSpan _boots = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan _recovers = TimeSpan.FromMinutes(3);

    private readonly NodeLan _lan;
    private readonly TestVm _vm;
    private readonly Guest _observer;

    private ProtectionCourse(NodeLan lan, TestVm vm, Guest observer, GuestWatch watch) => (_lan, _vm, _observer, Watch) = (lan, vm, observer, watch);

    public GuestWatch Watch { get; }

    private LanNode Observer => _lan.Nodes[3];

    /// <summary>Creates the VM, and waits until its copy is complete.</summary>
    /// <param name="lan">Four nodes whose daemons run in one cluster.</param>
    /// <param name="image">Path of the tiny guest's disk image.</param>
    /// <param name="hasSecondDisk">Whether the guest gets a second disk while it is protected, and writes each record to both.</param>
    public static async Task<ProtectionCourse> CreateAsync(NodeLan lan, string image, bool hasSecondDisk = false)
    {
        (await lan.Nodes[0].KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.91.0.1", "--wait")).OrThrow();
        Guest observer = await lan.AttachAsync(lan.Nodes[3], Network, "observer");
        TestVm vm = await TestVm.CreateAsync(lan.Nodes[0], "protected", Network, image, "--copy-on", lan.Nodes[1].Name);
        await vm.ServesAsync(observer, _boots);
        if (hasSecondDisk)
        {
            (await lan.Nodes[0].KctlAsync("attach", "disk", vm.Name, "--size", "128M", "--name", SecondDisk)).OrThrow();
            await Until.SeenAsync(_boots, "the guest has its second disk", async () =>
                (await vm.GetAsync(observer, $"cgi-bin/disk?{SecondDisk}", TimeSpan.FromSeconds(10))).Stdout is var said && said.StartsWith("128 MiB", StringComparison.Ordinal) ? null : said);
        }

        ProtectionCourse course = new(lan, vm, observer, await GuestWatch.StartAsync(observer.Namespace, vm.Address));
        await course.CompleteAsync();
        return course;
    }

    /// <summary>Waits until the copy of the disk counts.</summary>
    public Task<TimeSpan> CompleteAsync() => Until.SeenAsync(_recovers, "the copy is complete", async () =>
        (await Observer.VmAsync(_vm.Name)).Copy is { IsComplete: true } ? null : (await Observer.KctlAsync("describe", "vm", _vm.Name)).Stdout);

    /// <summary>Ends the protection, or protects the VM again and waits until the copy is complete.</summary>
    public async Task ProtectAsync(bool isProtected)
    {
        (await Observer.KctlAsync("set", "vm", _vm.Name, "--protect", isProtected ? "true" : "false")).OrThrow();
        await (isProtected ? CompleteAsync() : Task.CompletedTask);
    }

    /// <summary>Enlarges the second disk while the VM is protected, and waits until the copy is complete again.</summary>
    /// <exception cref="InvalidOperationException">A write of the guest has failed.</exception>
    public async Task GrowSecondDiskAsync()
    {
        (await Observer.KctlAsync("set", "disk", _vm.Name, SecondDisk, "--size", "160M")).OrThrow();
        await CompleteAsync();
        Check(Watch.FailedWrites == 0, $"{Watch.FailedWrites} writes failed in the guest");
    }

    public async Task<LanNode> HostAsync()
    {
        VmSummary vm = (await Observer.VmsAsync()).Single(v => v.Name == _vm.Name);
        return _lan.Nodes.Single(n => n.Name == vm.Node);
    }

    /// <summary>Lets the node of the VM lead the log, if it is a voter. Then its failure takes longest.</summary>
    public async Task LeadAsync() => await Observer.KctlAsync("cluster", "transfer-leader", (await HostAsync()).Name);

    /// <summary>Lets the guest write one piece of data after the other to its disk, and then flush it.</summary>
    /// <returns>Bytes per second.</returns>
    public async Task<double> WriteAsync(int mebibytes)
    {
        string answer = (await _vm.GetAsync(_observer, $"cgi-bin/fill?{mebibytes}", TimeSpan.FromSeconds(50))).OrThrow().Stdout;
        return answer.Split('\n') is [_, var seconds, ..] && double.TryParse(seconds, CultureInfo.InvariantCulture, out double duration)
            ? mebibytes * 1048576.0 / duration
            : throw new InvalidOperationException(answer);
    }

    /// <summary>Resident memory of the hypervisor, bytes.</summary>
    public async Task<long> MemoryAsync() => await LanNode.ResidentBytesAsync((await (await HostAsync()).HypervisorsAsync(_vm.Name)).Single());

    /// <summary>Lets the whole LAN fail. The guest may stand still, but goes on afterwards.</summary>
    /// <returns>How long the guest was silent.</returns>
    /// <exception cref="InvalidOperationException">A guarantee was violated.</exception>
    public async Task<TimeSpan> WithoutNetworkAsync(TimeSpan duration)
    {
        GuestAnswer before = await Watch.AskAsync();
        int ended = Watch.EndedConnections;
        long begun = Stopwatch.GetTimestamp();
        await _lan.FailAsync();
        await Task.Delay(duration);
        await _lan.HealAsync();
        await Watch.ReportsAsync(_recovers);
        await CompleteAsync();
        Check((await Watch.AskAsync()).BootId == before.BootId, "the guest has booted");
        Check(Watch.EndedConnections == ended, "a TCP connection of the guest ended");
        Check(Watch.FailedWrites == 0, $"{Watch.FailedWrites} writes failed in the guest");
        Check(Watch.RepeatedBeats == 0, $"{Watch.RepeatedBeats} packets of the guest arrived twice, so two nodes ran it");
        return Watch.LongestSilence(begun);
    }

    /// <summary>Lets the VM's node fail, waits until another node has taken the VM over, and lets the first node return.</summary>
    /// <param name="hasPower">Whether only the cable fails, so that the node goes on alone.</param>
    /// <exception cref="InvalidOperationException">A guarantee was violated.</exception>
    /// <exception cref="NotInTimeException">The VM or its protection did not return.</exception>
    public async Task<TakeOver> CutAsync(bool hasPower)
    {
        LanNode from = await HostAsync();
        string? copy = (await Observer.VmAsync(_vm.Name)).Copy?.Node;
        LanNode to = _lan.Nodes.Single(n => n.Name == copy);
        bool ledLog = (await Observer.ClusterAsync()).Leader == from.Name;
        GuestAnswer before = await Watch.AskAsync();

        // Nobody hears a host without power, so the cable comes first.
        long begun = Stopwatch.GetTimestamp();
        await _lan.PartitionAsync(from);
        if (!hasPower)
        {
            await from.KillAsync();
            await KillHypervisorsAsync(from);
        }

        long flushed = Watch.Record;
        await Until.SeenAsync(_recovers, $"{to.Name} has started the VM", async () =>
            (await to.HypervisorsAsync(_vm.Name)).Count == 1 && (await HostAsync()) == to ? null : $"it is on {(await HostAsync()).Name}");
        TimeSpan started = Stopwatch.GetElapsedTime(begun);
        GuestAnswer? after = null;
        await Until.SeenAsync(_boots, "the guest answers", async () =>
        {
            try
            {
                after = await Watch.AskAsync();
                return null;
            }
            catch (Processes.CommandFailedException e)
            {
                return e.Message;
            }
        });
        TimeSpan answered = Stopwatch.GetElapsedTime(begun);
        Check(after!.BootId != before.BootId, "the guest continued on a node without power");
        Check(after.IsWhole && after.Record >= flushed, $"the guest had flushed record {flushed}, and its disk has {after.Record}{(after.IsWhole ? "" : " with gaps")}");
        await _lan.HealAsync();
        if (!hasPower)
        {
            from.Start();
        }

        await CompleteAsync();
        await Until.SeenAsync(_recovers, $"{from.Name} has given the VM up", async () => (await from.HypervisorsAsync(_vm.Name)).Count == 0 ? null : "it has a hypervisor of the VM");
        Check(Watch.RepeatedBeats == 0, $"{Watch.RepeatedBeats} packets of the guest arrived twice, so two nodes ran it");
        return new TakeOver(from.Name, to.Name, ledLog, started, answered, after.Record);
    }

    public void Dispose() => Watch.Dispose();

    private static void Check(bool isRight, string problem)
    {
        if (!isRight)
        {
            throw new InvalidOperationException(problem);
        }
    }

    private async Task KillHypervisorsAsync(LanNode node)
    {
        foreach (int pid in await node.HypervisorsAsync(_vm.Name))
        {
            using Process hypervisor = Process.GetProcessById(pid);
            hypervisor.Kill();
        }
    }
}
