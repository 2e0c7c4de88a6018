using System.Collections.Immutable;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Programs;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Qemu;

/// <summary>
/// Uses two hypervisors as backups, replicas and moves do, and prints what it sees. A test runs this with the real and with the simulated QEMU, and
/// compares the output.
/// </summary>
/// <param name="start">Starts a hypervisor with these arguments.</param>
internal sealed class QemuContract(VmDirectories directories, HostCapabilities host, TimeProvider time, Action<ImmutableArray<string>> start)
{
    private const int Block = 64 << 10;
    private const string First = "0000000a.00000001", Second = "0000000a.00000002", Third = "0000000a.00000003";

    private readonly VmFiles _source = directories.Of("source"), _target = directories.Of("target");

    /// <param name="directory">An empty one.</param>
    public static async Task<int> RunRealAsync(string directory)
    {
        HostCapabilities host = await new CapabilityProbe(new VmOptions(), TimeProvider.System).ReadAsync(default);
        List<Process> hypervisors = [];
        try
        {
            void Start(ImmutableArray<string> arguments) =>
                hypervisors.Add(ProgramPath.Start(new ProcessStartInfo(host.Qemu!.Path, arguments) { UseShellExecute = false }));
            await new QemuContract(new VmDirectories(directory, directory), host, TimeProvider.System, Start).RunAsync();
            return 0;
        }
        finally
        {
            hypervisors.ForEach(hypervisor => hypervisor.Kill());
        }
    }

    public static async Task<int> RunSimulatedAsync()
    {
        var machine = new Machine(new Scheduler(seed: 1, journal: null), "n1", observer: null);
        machine.Boot();
        var client = new SimulatedProcess(machine, "client");
        HostCapabilities host = await new SimulatedPrograms(client).ReadAsync(default);
        Task contract = client.Run(new QemuContract(Machine.Directories, host, client, arguments => SimulatedQemu.Start(machine, arguments)).RunAsync);
        await machine.Scheduler.RunAsync(contract, () => { });
        await contract;
        return 0;
    }

    private static DiskSet DisksOf(VmFiles files) => new(new Disk(VmDisk.ForBoot(16 * Block), files.Disk));

    /// <summary>Writes through the device of the guest, so that filters and mirrors see it.</summary>
    private static Task RequestAsync(QmpMonitor qemu, string request) =>
        qemu.ExecuteAsync("human-monitor-command", new JsonObject { ["command-line"] = $"qemu-io -d disk0/virtio-backend \"{request}\"" }, default);

    /// <summary>Asks for a flush too. Otherwise that would depend on whether the BIOS has switched the write cache off yet.</summary>
    private static Task WriteAsync(QmpMonitor qemu, int block, byte value) => RequestAsync(qemu, $"write -q -f -P {value} {block * Block} 4096");

    private static string Summary(byte[] disk) => string.Concat(disk.Chunk(Block).Select(block => block[0]));

    private static async Task TryAsync(string what, Task command)
    {
        await command.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Console.WriteLine($"{what}: {command.Exception?.InnerException?.GetType().Name ?? "done"}");
    }

    private static async Task ShowAsync(string when, QmpMonitor qemu)
    {
        IEnumerable<string> nodes =
            from node in await qemu.Blocks.NodesAsync(default)
            where node.Name[0] != '#'
            orderby node.Name
            select $"{node.Name} of {node.Bytes} bytes" + string.Concat(node.Bitmaps.Select(b => $" {b.Name}={b.Changed}").Order(StringComparer.Ordinal));
        IEnumerable<string> jobs = (await qemu.Mirrors.ListAsync(default)).Select(job => $"job {job.Status}{(job.Error is null ? "" : " with an error")}");
        Console.WriteLine($"{when}: {string.Join(", ", nodes.Concat(jobs))}");
    }

    private async Task RunAsync()
    {
        await using QmpMonitor source = await StartAsync(_source), target = await StartAsync(_target, "-incoming", "defer");
        Console.WriteLine($"at the start: {await source.RunStateAsync(default)}, {await target.RunStateAsync(default)}");
        await source.ContinueAsync(default);
        await WriteAsync(source, 1, 1);
        await BackUpAsync(source, new PointName(First, null), block: 2);
        await BackUpAsync(source, new PointName(Second, First), block: 3);
        await ReplicateAsync(source);

        await target.Migration.ListenAsync(DisksOf(_target), _target.SocketOf("disk"), _target.SocketOf("memory"), default);
        await MirrorAsync(source, block: 4);
        await source.Migration.DisconnectAsync(["copy"], default);
        await WriteAsync(source, 5, 5);
        await source.Mirrors.UntilAsync(jobs => jobs[0].HasEnded, default);
        await ShowAsync("after a write without a connection", source);
        await GuestTransfer.UndoAsync(source, DisksOf(_source), default);
        await ShowAsync("after the undoing", source);

        await MirrorAsync(source, block: 6);
        var passes = MemoryPasses.For(HypervisorKind.QemuTcg, source.Version, null);
        await source.Migration.MakePassesAsync(_target.SocketOf("memory"), passes, _ => { }, time, default);
        await TryAsync("continuing before the switchover", source.ContinueAsync(default));
        await source.Mirrors.CompleteAsync("copy", default);
        await source.Mirrors.UntilAsync(jobs => jobs[0].HasEnded, default);
        await source.Migration.SwitchOverAsync(default);
        await target.Migration.ReceivedAsync(default);
        await source.UntilAsync("query-status", state => state.GetProperty("status").ToString() == "postmigrate", default);
        await ShowAsync("after the move", source);
        await GuestTransfer.UndoAsync(source, DisksOf(_source), default);
        Console.WriteLine($"after taking the guest back: {await source.RunStateAsync(default)}, {await target.RunStateAsync(default)}");

        DiskStore.Grow(_source.Disk, 32 * Block);
        await ShowAsync("after the file has grown", source);
        await source.ResizeDiskAsync(VmDisk.Boot, 32 * Block, default);
        await ShowAsync("after the resize", source);
    }

    private async Task BackUpAsync(QmpMonitor qemu, PointName name, byte block)
    {
        var point = new DiskPoint(qemu, _source, new GuestAgent(time), DisksOf(_source));
        await point.BeginAsync(name, default);
        await WriteAsync(qemu, block, block);
        await using Stream server = await Host.Current.ConnectAsync(_source.Reading, default);
        var disk = new NbdClient(server, DiskPoint.Export, name.Since);
        byte[] content = new byte[disk.Size];
        disk.Read(0, content);
        Console.WriteLine($"a backup reads {Summary(content)}, with changes in {string.Join(' ', disk.Changes())}");
        await TryAsync("removing the exported bitmap", new DirtyBitmaps(qemu).RemoveAsync(DirtyBitmaps.Frozen + First, default));
        await TryAsync("adding a bitmap twice", new DirtyBitmaps(qemu).AddAsync(name.Id, Block, isRecording: true, default));
        await TryAsync("removing a filter in use", qemu.Blocks.RemoveAsync("keeper", default));
        await point.EndAsync(default);
        await ShowAsync("after the backup", qemu);
    }

    private async Task ReplicateAsync(QmpMonitor qemu)
    {
        (Disk disk, string socket) = (DisksOf(_source).Boot, _source.SocketOf("replica"));
        using IListener listener = Host.Current.Listen(socket);
        using var end = new CancellationTokenSource();
        var replica = new RecordingReplica(listener, disk.Spec.Bytes);
        Task serving = replica.ServeAsync(end.Token);
        await StepAsync("adding a quorum", qemu.Graph.AddQuorumAsync(disk, disk.Spec.Bytes, socket, CopyProtocol.Continued, reconnectSeconds: 600, default));
        await StepAsync("a pause before its use", qemu.PauseAsync(default));
        await qemu.ContinueAsync(default);
        await StepAsync("using it", qemu.Graph.UseQuorumsAsync([disk], default));
        await StepAsync("a write", WriteAsync(qemu, 7, 7));
        await StepAsync("a flush", RequestAsync(qemu, "flush"));
        await StepAsync("a zeroing", RequestAsync(qemu, $"write -q -f -z {Block} 4096"));
        replica.DropsNext = true;
        await StepAsync("a write that loses its connection", WriteAsync(qemu, 8, 8));
        await StepAsync("a backup", BackUpAsync(qemu, new PointName(Third, Second), block: 9));
        await StepAsync("a drain", qemu.Graph.DrainAsync(disk, default));
        await StepAsync("a resize", qemu.ResizeDiskAsync(disk.Node, 2 * disk.Spec.Bytes, default));
        await StepAsync("removing the replica in use", qemu.Blocks.RemoveAsync("replica", default));
        await StepAsync("a pause", qemu.PauseAsync(default));
        await qemu.ContinueAsync(default);
        replica.IsFailing = true;
        await StepAsync("removing the quorum while the replica fails", qemu.Graph.RemoveQuorumsAsync([disk], default));
        replica.IsFailing = false;
        await StepAsync("removing the quorum", qemu.Graph.RemoveQuorumsAsync([disk], default));
        await ShowAsync("without the quorum", qemu);
        await end.CancelAsync();
        await serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        async Task StepAsync(string what, Task step)
        {
            await TryAsync(what, step);
            Console.WriteLine($"  the replica got {replica.TakeRequests()}; quorum in use: {await qemu.Graph.HaveQuorumsAsync([disk], default)}");
        }
    }

    private async Task MirrorAsync(QmpMonitor qemu, byte block)
    {
        Disk disk = DisksOf(_source).Boot;
        await qemu.Mirrors.ConnectAsync("copy", _target.SocketOf("disk"), disk.Node, reconnectSeconds: 0, default);
        await qemu.Mirrors.BeginAsync("copy", disk, "copy", copiesAll: true, bytesPerSecond: 0, default);
        await qemu.Mirrors.UntilAsync(jobs => jobs[0].IsReady, default);
        await WriteAsync(qemu, block, block);
        Console.WriteLine($"the target of the mirror has {Summary(Host.Files.ReadAllBytes(_target.Disk))}");
        await TryAsync("resizing a mirrored disk", qemu.ResizeDiskAsync(disk.Node, 2 * disk.Spec.Bytes, default));
        await TryAsync("removing the target", qemu.Blocks.RemoveAsync("copy", default));
    }

    private async Task<QmpMonitor> StartAsync(VmFiles files, params string[] more)
    {
        NewDisks.CreateEmpty(DisksOf(files).Boot);
        NewDisks.Commit(DisksOf(files));
        Host.Files.WriteDurably(files.Seed, new byte[Block]);
        Host.Files.CreateDirectory(files.Sockets);
        var launch = new VmLaunch("contract", HypervisorKind.QemuTcg, 1, 32 << 20, files.Disk, files.Seed, null, null, files.ConsoleLog, files.Sockets, []);
        start([.. QemuCommand.For(launch with { IsPaused = true, HasDirectIo = false }, host).Arguments, .. more]);

        // QEMU creates this socket after that of the monitor.
        using var limit = new TimeLimit(TimeSpan.FromMinutes(1), time, default);
        while (!Host.Files.Exists(files.Console))
        {
            await Task.Delay(TimeSpan.FromMilliseconds(20), time, limit.Token);
        }

        return await QmpMonitor.ConnectAsync(files.Control, time, default);
    }
}
