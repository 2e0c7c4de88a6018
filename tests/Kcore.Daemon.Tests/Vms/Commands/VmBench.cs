using System.Diagnostics;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Ctl;
using Kcore.Daemon.Api;
using Kcore.Daemon.Composition;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.Daemon.Tests.Vms.Devices;
using Kcore.Daemon.Vms.Devices;
using Kcore.Daemon.Vms.Files;
using Kcore.Netlink.Namespaces;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>
/// The real commands of kctl, the API and the services for VMs, on a <see cref="LoneNode"/> in this process. The hypervisor is a real QEMU in a network
/// namespace of its own. Guests are boot sectors, so a start takes a fraction of a second.
/// </summary>
internal sealed class VmBench : IAsyncDisposable
{
    public const string Network = "private";

    /// <summary>The size of each boot disk.</summary>
    public const long DiskBytes = 16 << 20;

    private readonly KernelLab _lab = new();
    private readonly DaemonLog _log = new("error");
    private readonly string _namespace;
    private DaemonOptions _options;
    private NodeData? _data;
    private WebApplication? _daemon;

    private VmBench(string? node, string? storage)
    {
        _namespace = _lab.AddNamespace("vms");
        KernelLab.Ip(_namespace, "link set lo up");
        _options = LoneNode.OptionsIn(_lab.Folder);
        if (storage is not null)
        {
            _options = _options with { Storages = _options.Storages.Add(storage, Directory.CreateDirectory(PathOf(storage)).FullName) };
        }

        _options.Node.Name = node ?? _options.Node.Name;
        _options.Dataplane.DefaultNetwork = false;
        Host = new DeviceTree(PathOf("host"));
        Image = BootSector.WriteImage(PathOf("guest.raw"));
    }

    /// <summary>The path of an image with <see cref="BootSector.ObeysPowerButton"/>.</summary>
    public string Image { get; }

    /// <summary>The devices that the node finds, instead of those of this machine.</summary>
    public DeviceTree Host { get; }

    public VmDirectories Directories => VmDirectories.For(_options);

    public string Socket => _options.Node.Socket;

    public IServiceProvider Services => _daemon!.Services;

    /// <summary>Starts a node that has the network <see cref="Network"/>. Skips the test if this machine cannot run it.</summary>
    public static async Task<VmBench> StartAsync(string? node = null, string? storage = null)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-system-x86_64"), "needs QEMU for amd64 (./dev setup installs it)");
        Assert.True(HypervisorUser.Find() is null, "the user of the installed package cannot open the devices of another namespace: ./dev test hides it");
        VmBench bench = new(node, storage);
        try
        {
            await bench.StartDaemonAsync();
            await bench.RunAsync($"create network {Network} --type vxlan --gateway-ip 10.213.77.1 --wait");
            return bench;
        }
        catch
        {
            await bench.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns the words that create a small VM.</summary>
    public static string CreateWords(string vm, string image) =>
        $"create vm {vm} --network {Network} --image {image} --firmware bios --cpus 1 --memory 160M";

    /// <summary>Returns the path for a file of the test, which is deleted with the node.</summary>
    public string PathOf(string name) => Path.Combine(_lab.Folder, name);

    /// <param name="command">The words after <c>kctl</c>, separated by spaces.</param>
    public Task<KctlResult> TryAsync(string command) =>
        Task.Factory.StartNew(() => Invoke(command), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Runs a command that has to succeed.</summary>
    /// <inheritdoc cref="TryAsync" path="/param"/>
    public async Task<KctlResult> RunAsync(string command) => (await TryAsync(command)).OrThrow();

    /// <param name="flags">Further words of <c>kctl create vm</c>.</param>
    public async Task<VmDetail> CreateAsync(string vm, string flags = "")
    {
        await RunAsync($"{CreateWords(vm, Image)} --disk {DiskBytes >> 20}M {flags}");
        return await DescribeAsync(vm);
    }

    public async Task<VmDetail> DescribeAsync(string vm) => (await RunAsync($"describe vm {vm} -o json")).Read(ApiJson.Default.VmDetail);

    /// <param name="vm">Null for kept disks.</param>
    public async Task<DiskInfo[]> DisksAsync(string? vm) =>
        [.. (await RunAsync("get disks -o json")).Read(ApiJson.Default.DiskReport).Disks.Where(d => d.Vm == vm).OrderBy(d => d.Name, StringComparer.Ordinal)];

    /// <summary>Waits until a VM has a state.</summary>
    public Task IsAsync(string vm, string state) => Until.SeenAsync($"{vm} is {state}", async () =>
        (await DescribeAsync(vm)).Summary is var now && now.State == state ? null : now.ToString());

    /// <summary>Waits until the guest has written a line to its console this number of times.</summary>
    public Task SaidAsync(string vm, string line, int times) => Until.SeenAsync($"{vm} has said '{line}' {times} times", async () =>
        (await RunAsync($"console vm {vm} --log")).Stdout is var log && log.Split(line).Length - 1 == times ? null : log);

    /// <summary>Runs a program in the network namespace of the node, and returns its output.</summary>
    public string InNamespace(string command) => KernelLab.In(_namespace, command);

    /// <summary>Returns the ids of all hypervisors.</summary>
    public int[] Processes() => [.. Hypervisors().Select(process => process.Pid)];

    /// <summary>Ends the daemon, and starts another one with the same files. Hypervisors keep running.</summary>
    /// <param name="prepare">Changes the stored state before the new daemon reads it.</param>
    public async Task RestartAsync(Action? meanwhile = null, Action<NodeData>? prepare = null)
    {
        await StopDaemonAsync();
        meanwhile?.Invoke();

        // A child of another test may still hold the socket of the old port.
        _options.Cluster.GossipPort = TestPorts.Reserve();
        await StartDaemonAsync(prepare);
    }

    /// <summary>Restarts the daemon with a configuration that names no storage.</summary>
    public Task RestartWithoutStoragesAsync() => RestartAsync(() => _options = _options with { Storages = _options.Storages.Clear() });

    /// <summary>Restarts the daemon with a further storage.</summary>
    public Task RestartWithStorageAsync(string name) => RestartAsync(
        () => _options = _options with { Storages = _options.Storages.Add(name, Directory.CreateDirectory(PathOf(name)).FullName) });

    public async ValueTask DisposeAsync()
    {
        await StopDaemonAsync();
        foreach (RunningProcess hypervisor in Hypervisors())
        {
            hypervisor.EndAtOnce();
            await hypervisor.EndedAsync();
        }

        await _lab.DisposeAsync();
        _log.Dispose();
    }

    private RunningProcess[] Hypervisors() =>
    [
        .. KernelLab.Run("ip", $"netns pids {_namespace}").Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(pid => RunningProcess.Find(int.Parse(pid, CultureInfo.InvariantCulture), line => line.Contains("-sandbox")))
            .OfType<RunningProcess>(),
    ];

    private async Task StartDaemonAsync(Action<NodeData>? prepare = null)
    {
        _data = NodeData.Open(_options, NullLogger.Instance);
        prepare?.Invoke(_data);
        WebApplicationBuilder builder = ApiHost.NewBuilder();

        // The other loops of the data plane would use the network namespace of this process.
        LoneNode.AddModules(builder.Services, _options, _data, _log)
            .WithoutLoops(room => room.AddDataplane(_options))
            .AddSingleton(new HomeNamespace(NetworkNamespace.Named(_namespace)))
            .AddLoop<DataplaneLoop>((kernel, token) => kernel.RunAsync(token))
            .AddLoop<DataplaneFeed>((feed, token) => feed.RunAsync(token))
            .AddVms(_options)
            .AddSingleton(new HostDevices(Host.Files, hasUnits: true))
            .AddSingleton(new Published<HostObservations>(HostObservations.None))
            .AddApi(_options)
            .AddSingleton(WorkerProgram.Own with { Path = Path.Combine(AppContext.BaseDirectory, "kcored") });
        _daemon = builder.Build();
        _daemon.MapApi();
        _daemon.Services.ConnectConsensus();
        await _daemon.StartAsync();
        await Until.SeenAsync("the node leads its cluster", async () =>
            await TryAsync("status -o json") is var status && status.Read(ApiJson.Default.StatusReport) is { Phase: "member", Consensus.Quorum: true }
                ? null
                : status.ToString());
    }

    private async Task StopDaemonAsync()
    {
        if (_daemon is not null)
        {
            await _daemon.StopAsync();
            await _daemon.DisposeAsync();
        }

        _data?.Dispose();
        (_daemon, _data) = (null, null);
    }

    private KctlResult Invoke(string command)
    {
        using StringWriter output = new(), error = new();
        using CancellationTokenSource limit = new(2 * Until.Timeout);
        Surroundings around = new(
            output, error, name => name == "KCORE_SOCKET" ? Socket : null, TimeProvider.System, Thread.Sleep, false, false, () => Stream.Null, limit.Token);
        long begun = Stopwatch.GetTimestamp();
        int code = (int)Ctl.Commands.CommandLine.Run(command.Split(' ', StringSplitOptions.RemoveEmptyEntries), around);
        return new KctlResult(new CommandResult($"kctl {command}", code, output.ToString(), error.ToString(), Stopwatch.GetElapsedTime(begun)));
    }
}
