using Kcore.Contracts;
using Kcore.SystemTests.Documentation;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Drills;

/// <summary>
/// A cluster with one guest that writes and flushes numbered records. A drill causes a failure, and then calls <see cref="FollowAdviceAsync"/>. The guest is
/// observed from the last host, so this host must survive or boot again.
/// </summary>
internal sealed class Drill(NodeLan lan, string image, ITestOutputHelper output) : IAsyncDisposable
{
    public const string Vm = "db";

    /// <summary>The page whose procedures the drills try.</summary>
    public const string Page = "docs/guide/disaster-recovery.md";

    /// <summary>The name of a trait. Its value is the heading of the procedure that a drill tries.</summary>
    public const string Procedure = "Procedure";

    private const string Network = "private";
    private const int DiskMebibytes = 4096;

    /// <summary>The limit for all commands of the advice together.</summary>
    private static readonly TimeSpan _wholeAdvice = TimeSpan.FromMinutes(8);

    private readonly List<PowerCutHost> _hosts = [];
    private readonly DrillShell _shell = new(lan, output);
    private Func<string, Task<CommandResult>>? _askGuest;
    private GuestWatch? _watch;
    private string? _bootId;

    /// <summary>The last record that the guest had flushed before its backup. Null if it has none.</summary>
    private long? _backedUp;

    public static TimeSpan Patience { get; } = TimeSpan.FromMinutes(3);

    public NodeLan Lan => lan;

    /// <summary>The founder. It is the only voter of two hosts.</summary>
    public LanNode A => lan.Nodes[0];

    public LanNode B => lan.Nodes[1];

    public LanNode C => lan.Nodes[2];

    private string Share => Path.Combine(lan.Directory, "share");

    private LanNode[] Survivors => [.. lan.Nodes.Where(n => n.IsRunning)];

    public static async Task RunAsync(int hosts, ITestOutputHelper output, Func<Drill, Task> test)
    {
        string image = await RequiresVms.TinyAsync();
        await OwnLan.OnAsync(hosts, output, async lan =>
        {
            await using var drill = new Drill(lan, image, output);
            await drill.StartAsync();
            await test(drill);
        });
    }

    /// <summary>Creates the guest, and waits until it writes.</summary>
    /// <param name="replica">Protects the VM with a replica on this node.</param>
    public async Task CreateGuestAsync(LanNode node, LanNode? replica = null)
    {
        Guest observer = await AttachAsync(lan.Nodes[^1], "observer");
        TestVm vm = await TestVm.CreateAsync(node, Vm, Network, image, replica is null ? [] : ["--copy-on", replica.Name]);
        await vm.ServesAsync(observer, Patience);
        await (replica is null ? Task.CompletedTask : ProtectedCluster.ProtectedAsync(node, Vm));
        _askGuest = path => vm.GetAsync(observer, path, TimeSpan.FromSeconds(20));
        _watch = await GuestWatch.StartAsync(observer.Namespace, vm.Address);
        _bootId = (await _watch.AskAsync()).BootId;
    }

    /// <summary>Creates a schedule for a share, and lets the first of its nodes back up the guest. Later records may be lost.</summary>
    public async Task BackUpAsync(params LanNode[] nodes)
    {
        Directory.CreateDirectory(Share);
        string[] makers = [.. nodes.SelectMany(node => (string[])["--node", node.Name])];
        (await nodes[0].KctlAsync(["create", "schedule", "nightly", "--to", Share, "--new", .. makers])).OrThrow();
        _backedUp = _watch?.Record;
        (await nodes[0].KctlAsync(["backup", "vm", Vm, "--schedule", "nightly", "--wait"], Patience)).OrThrow();
        await NodeLan.OneClusterAsync(lan.Nodes, Patience);
    }

    /// <summary>Returns the commands of a procedure in the manual, with the names of this drill.</summary>
    public string[] Commands(string procedure, params (string Shown, string Real)[] names)
    {
        (string Shown, string Real)[] all = [("web-01", Vm), ("/mnt/backup", Share), .. names];
        return
        [
            .. MarkdownPage.At(Page).Section(procedure).Commands
                .Select(command => all.Aggregate(command.Text, (text, name) => text.Replace(name.Shown, name.Real, StringComparison.Ordinal))),
        ];
    }

    public async Task TypeAsync(LanNode node, params string[] commands)
    {
        foreach (string command in commands)
        {
            (await _shell.RunAsync(node.Name, command)).OrThrow();
        }
    }

    /// <summary>Returns what the web server of the guest answers. Empty if it does not.</summary>
    public async Task<string> AskGuestAsync(string path) => (await _askGuest!(path)).Stdout;

    public Task<Guest> AttachAsync(LanNode node, string name) => lan.AttachAsync(node, Network, name);

    /// <summary>Lets these hosts lose their power at the same moment. They stay off unless <see cref="BootAsync"/> starts them.</summary>
    public async Task CutPowerAsync(params LanNode[] nodes)
    {
        // No node may react to the end of another one, so the cables come first.
        await CutOffAsync([.. lan.Nodes.Where(n => !n.IsRunning).Union(nodes)]);
        await Task.WhenAll(_hosts.Where(h => nodes.Contains(h.Node)).Select(h => h.CutPowerAsync()));
    }

    /// <summary>Pulls the cables of these hosts, and connects all others.</summary>
    public Task CutOffAsync(LanNode[] nodes) => nodes.Length == 0 ? lan.HealAsync() : lan.PartitionAsync(nodes);

    public async Task BootAsync(params LanNode[] nodes)
    {
        await CutOffAsync([.. lan.Nodes.Except(nodes).Except(Survivors)]);
        foreach (LanNode node in nodes)
        {
            node.Start();
        }

        await Task.WhenAll(nodes.Select(n => n.AnswersAsync(Patience)));
    }

    /// <summary>
    /// Waits until Kcore reports the failure, and follows its advice until all survivors are healthy. Then checks that the guest answers with all that it had
    /// flushed, that the dead nodes are removed, and that a new NIC gets an address.
    /// </summary>
    /// <returns>See <see cref="AdviceFollower.Changes"/>.</returns>
    public async Task<IReadOnlyList<string>> FollowAdviceAsync()
    {
        LanNode[] survivors = Survivors;
        var follower = new AdviceFollower(_shell.RunAsync);

        // After a boot, a missing quorum is reported before a missing node, and it ends by itself.
        await Until.SeenAsync(Patience, "the survivors report the failure", async () =>
            (await survivors[^1].StatusAsync()).Findings?.Any(f => f is { Severity: "failure", Check: not "quorum" }) == true ? null : "they do not");
        await Until.SeenAsync(_wholeAdvice, "the advice leads to a healthy cluster", async () =>
        {
            foreach (LanNode node in survivors.Reverse())
            {
                if (await follower.StepAsync(node.Name) is { } seen)
                {
                    return seen;
                }

                // A daemon that has just started reports a missing node only after some seconds.
                if ((await node.StatusAsync()).Members.FirstOrDefault(m => survivors.All(s => s.Name != m.Name)) is { } dead)
                {
                    return $"{node.Name} is healthy, but lists {dead.Name}";
                }
            }

            return null;
        });

        await GuestHasItsDataAsync();
        Guest added = await AttachAsync(survivors[0], "added");
        await added.PingAsync((await GuestAsync()).Address!);
        return follower.Changes;
    }

    public async Task<VmSummary> GuestAsync() => Assert.Single(await Survivors[^1].VmsAsync());

    public async Task GuestHasItsDataAsync()
    {
        GuestWatch watch = _watch ?? throw new InvalidOperationException("the drill has no guest");

        // A guest that has booted writes again only after it was asked.
        long flushed = _backedUp ?? watch.Record;
        GuestAnswer? answer = null;
        await Until.SeenAsync(Patience, "the guest answers", async () =>
        {
            answer = await watch.AskAsync();
            return null;
        });
        await watch.ReportsAsync(Patience);
        Assert.True(
            answer!.BootId == _bootId ? watch.FailedWrites == 0 : answer.IsWhole && answer.Record >= flushed,
            $"the guest had flushed record {flushed}, {watch.FailedWrites} writes have failed, and it answers {answer}");
    }

    public async ValueTask DisposeAsync()
    {
        _watch?.Dispose();
        foreach (PowerCutHost host in _hosts)
        {
            await host.DisposeAsync();
        }
    }

    private async Task StartAsync()
    {
        // A cluster that has a network is never dissolved into that of a later node, so the first node stays a voter.
        await AddHostAsync(A);
        await A.AnswersAsync(Patience);
        (await A.KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.94.0.1", "--wait")).OrThrow();
        foreach (LanNode node in lan.Nodes.Skip(1))
        {
            await AddHostAsync(node);
        }

        await FaultCourse.VotersAsync(lan, lan.Nodes.Count < 3 ? 1 : 3);
        await Until.SeenAsync(Patience, "all nodes have the log", async () =>
            await A.ClusterAsync() is var log && log.Voters.Concat(log.Learners).Count(m => m.State == "ok") == lan.Nodes.Count ? null : "not yet");
    }

    private async Task AddHostAsync(LanNode node)
    {
        _hosts.Add(await PowerCutHost.CreateAsync(node, DiskMebibytes));
        _hosts[^1].Start(Binaries.Daemon, VmNodes.BiosSettings);
    }
}
