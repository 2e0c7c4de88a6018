using System.Collections.Concurrent;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Gossip;
using Kcore.Netlink.Namespaces;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Network namespaces for one test: nodes with a common underlay, and guests. They are deleted after the test.</summary>
internal sealed class KernelLab : IAsyncDisposable
{
    private readonly LanSwitch _switch = new("br0");
    private readonly List<LabNode> _nodes = [];

    public KernelLab()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "creating network namespaces needs root");
        Assert.SkipUnless(File.Exists("/dev/net/tun"), "there is no /dev/net/tun");
        Task.Run(_switch.CreateAsync).Wait();
    }

    public string Underlay => _switch.Namespace;

    public string Folder => _switch.Folder;

    public string AddNamespace(string name) => Task.Run(() => _switch.AddNamespaceAsync(name)).Result;

    public void DeleteNamespace(string name) => Task.Run(() => _switch.RemoveNamespaceAsync(name)).Wait();

    public LabNode AddNode(int number)
    {
        string ns = AddNamespace($"n{number}");
        Ip(ns, "link set lo up");
        Netns.Sysctl(ns, "net/ipv4/ip_forward", "0");
        Task.Run(() => _switch.ConnectHostAsync(ns, number, Intents.Vtep(number).ToString())).Wait();
        LabNode node = new(ns, number, Path.Combine(Folder, $"n{number}.json"));
        _nodes.Add(node);
        return node;
    }

    public static string Ip(string ns, string arguments) => Run("ip", $"-n {ns} {arguments}");

    public static string In(string ns, string command) => Run("ip", $"netns exec {ns} {command}");

    public static string Run(string program, string arguments) => TryRun(program, arguments).OrThrow().Stdout;

    public static CommandResult TryRun(string program, string arguments) =>
        Command.Run(program, arguments.Split(' ', StringSplitOptions.RemoveEmptyEntries));

    /// <summary>Checks more often than <see cref="Until"/>, because some conditions advance a clock or send a packet.</summary>
    public static async Task UntilAsync(Func<bool> condition, string what)
    {
        using CancellationTokenSource limit = new(Until.Timeout);
        while (!condition())
        {
            Assert.False(limit.IsCancellationRequested, $"not in time: {what}");
            await Task.Delay(2, CancellationToken.None);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (LabNode node in _nodes)
        {
            await node.StopAsync();
        }

        await _switch.DisposeAsync();
    }
}

/// <summary>A node of the lab with its own data plane loop. A test can stop and start the loop like a daemon.</summary>
internal sealed class LabNode(string ns, int number, string journal) : IDataplaneObserver
{
    private readonly CancellationTokenSource _stop = new();
    private CancellationTokenSource? _running;
    private Task _loop = Task.CompletedTask;
    private int _passes;

    public string Namespace => ns;

    public int Number => number;

    public DataplaneLoop Loop { get; private set; } = null!;

    public ConcurrentQueue<DriftRepair> Repairs { get; } = new();

    /// <summary>What any pass has reported as failed, also if a later one has succeeded.</summary>
    public ConcurrentQueue<string> Failures { get; } = new();

    public int Passes => Volatile.Read(ref _passes);

    public NodeIntent Self => new()
    {
        Name = $"node-{number}",
        Uid = new NodeId((UInt128)number),
        Vtep = Intents.Vtep(number),
        EgressInterface = "eth0",
        UnderlayMtu = 1500,
    };

    /// <param name="locksTables">False lets a test damage the tables, as other programs can on older kernels.</param>
    public void Start(TimeProvider? time = null, bool locksTables = true)
    {
        _running = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        Loop = new DataplaneLoop(
            new HomeNamespace(NetworkNamespace.Named(ns)), new SysctlJournal(journal), new UplinkJournal(journal + ".uplinks"), this,
            time ?? TimeProvider.System, new Random(1), NullLogger<DataplaneLoop>.Instance, options: new DataplaneOptions { LockTables = locksTables })
        {
            // No test lasts that long, so only a notification of the kernel can lead to a repair.
            FullPass = TimeSpan.FromHours(1),
        };
        _loop = Loop.RunAsync(_running.Token);
    }

    public async Task StopAsync()
    {
        if (_running is not null)
        {
            await _running.CancelAsync();
            await _loop;
            _running = null;
        }
    }

    /// <summary>Sets the intent and waits until it is applied.</summary>
    public Task ConvergeAsync(params OverlayIntent[] overlays) =>
        ConvergeAsync(new DataplaneIntent(Self, [.. overlays], [Intents.Vtep(1), Intents.Vtep(2), Intents.Vtep(3)]));

    /// <inheritdoc cref="ConvergeAsync(OverlayIntent[])"/>
    public async Task ConvergeAsync(DataplaneIntent intent)
    {
        int before = Passes;
        Loop.Intend(intent);
        await KernelLab.UntilAsync(() => Passes > before, "a pass");
        // A notification may have caused this pass before the intent was set. The next pass uses the intent.
        await Until.SeenAsync("an empty plan", async () => (await Loop.PlanAsync(CancellationToken.None)).Text is var plan && IsDone(plan) ? null : plan);

        static bool IsDone(string plan) =>
            plan.StartsWith("Plan: 0 to add, 0 to change, 0 to remove", StringComparison.Ordinal) || plan.StartsWith("note:", StringComparison.Ordinal) || plan.StartsWith('!');
    }

    public void DriftRepaired(DriftRepair repair) => Repairs.Enqueue(repair);

    public void Reconciled(ReconcileStatus status)
    {
        IEnumerable<string?> failures = status.Networks.Values.SelectMany(n => n.Nics.Values.Select(nic => nic.Failure).Append(n.Failure));
        foreach (string failure in failures.Append(status.Error).OfType<string>())
        {
            Failures.Enqueue(failure);
        }

        Interlocked.Increment(ref _passes);
    }

    public static OverlayIntent Overlay(params LocalNicIntent[] nics) => Intents.Prod with { Peers = [], RemoteNics = [], LocalNics = [.. nics] };

    public static PeerIntent Peer(int node) => new(Intents.Vtep(node), $"node-{node}", new NodeId((UInt128)node));
}
