using System.Globalization;
using Kcore.SystemTests.Documentation;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Drills;

/// <summary>The hosts of a drill.</summary>
internal sealed record DrillSite(int Hosts)
{
    /// <summary>Whether the third host is a witness.</summary>
    public bool HasWitness { get; init; }

    /// <summary>Whether the LAN has one more host, for <see cref="Drill.RebuildAsync"/>.</summary>
    public bool HasSpare { get; init; }

    /// <summary>Whether the hosts obey <see cref="WrongClock"/>.</summary>
    public bool MovesClocks { get; init; }
}

/// <summary>A cluster and its operator. A drill causes a failure, and then calls <see cref="FollowAdviceAsync"/>.</summary>
internal sealed class Drill(NodeLan lan, DrillSite site, ITestOutputHelper output) : IAsyncDisposable
{
    public const string Vm = "db";

    /// <summary>The page whose procedures the drills try.</summary>
    public const string Page = "docs/guide/disaster-recovery.md";

    /// <summary>The name of a trait. Its value is the heading of the procedure that a drill tries.</summary>
    public const string Procedure = "Procedure";

    public const string Network = "private";

    private const int DiskMebibytes = 4096;

    /// <summary>The limit for all commands of the advice together.</summary>
    private static readonly TimeSpan _wholeAdvice = TimeSpan.FromMinutes(8);

    /// <summary>The pause before each look at the status.</summary>
    private static readonly TimeSpan _reading = TimeSpan.FromSeconds(2);

    private readonly List<PowerCutHost> _hosts = [];
    private readonly DrillShell _shell = new(lan, output);
    private LanNode[] _cutOff = [];

    public static TimeSpan Timeout { get; } = TimeSpan.FromMinutes(3);

    public NodeLan Lan => lan;

    /// <summary>The founder. It is the only voter of two hosts.</summary>
    public LanNode A => lan.Nodes[0];

    public LanNode B => lan.Nodes[1];

    public LanNode C => lan.Nodes[2];

    public string Share => Path.Combine(lan.Directory, "share");

    /// <summary>The hosts that run and have their cable.</summary>
    public LanNode[] Survivors => [.. lan.Nodes.Where(n => n.IsRunning).Except(_cutOff)];

    public static Task RunAsync(DrillSite site, ITestOutputHelper output, Func<Drill, Task> test)
    {
        RequiresVms.Hypervisor();
        Assert.SkipWhen(site.MovesClocks && WrongClock.Library is null, "needs the package libfaketime (./dev setup slow installs it)");
        return OwnLan.OnAsync(site.Hosts + (site.HasSpare ? 1 : 0), output, async lan =>
        {
            await using var drill = new Drill(lan, site, output);
            await drill.StartAsync();
            await test(drill);
        });
    }

    /// <summary>Creates a schedule that is not due during the drill. The first of its nodes makes the backups.</summary>
    public Task CreateScheduleAsync(string name, string directory, params LanNode[] nodes)
    {
        Directory.CreateDirectory(directory);
        string at = DateTime.UtcNow.AddHours(12).ToString("HH:mm", CultureInfo.InvariantCulture);
        string makers = string.Join(' ', nodes.Select(node => $"--node {node.Name}"));
        return TypeAsync(nodes[0], $"kctl create schedule {name} --to {directory} --new --at {at} --time-zone UTC {makers}");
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

    public Task<Guest> AttachAsync(LanNode node, string name) => lan.AttachAsync(node, Network, name);

    public SmallDisk DriveOf(LanNode node) => _hosts.Single(host => host.Node == node).Disk;

    /// <summary>Lets these hosts lose their power at the same moment. They stay off unless <see cref="BootAsync"/> starts them.</summary>
    public async Task CutPowerAsync(params LanNode[] nodes)
    {
        // No node may react to the end of another one, so the cables come first.
        await CutOffAsync([.. lan.Nodes.Where(n => !n.IsRunning).Union(nodes)]);
        await Task.WhenAll(_hosts.Where(h => nodes.Contains(h.Node)).Select(h => h.CutPowerAsync()));
    }

    /// <summary>Pulls the cables of these hosts, and connects all others.</summary>
    public Task CutOffAsync(LanNode[] nodes) => (_cutOff = nodes).Length == 0 ? lan.HealAsync() : lan.PartitionAsync(nodes);

    public async Task BootAsync(params LanNode[] nodes)
    {
        await CutOffAsync([.. lan.Nodes.Except(nodes).Except(Survivors)]);
        foreach (LanNode node in nodes.Where(node => !node.IsRunning))
        {
            node.Start();
        }

        // A host that was removed answers, but not as a member.
        await Until.SeenAsync(Timeout, "the daemons answer", async () =>
        {
            await Task.WhenAll(nodes.Select(node => node.StatusAsync()));
            return null;
        });
    }

    /// <summary>Installs the spare host. It knows of no failure, so the operator begins with the command of the manual.</summary>
    public async Task RebuildAsync(LanNode spare)
    {
        await AddHostAsync(spare, VmNodes.BiosSettings with { SharedKey = false });
        await CutOffAsync([.. _cutOff.Except([spare])]);
        await spare.AnswersAsync(Timeout);
        await new AdviceFollower(_shell.RunAsync).FollowAsync(spare.Name, Commands("All hosts")[0]);
    }

    /// <summary>After a boot, a missing quorum is reported before a missing node, and it ends by itself.</summary>
    public Task ReportsFailureAsync(LanNode node) => Until.SeenAsync(Timeout, $"{node.Name} reports the failure", async () =>
        (await node.StatusAsync()).Findings?.Any(f => f is { Severity: "failure", Check: not "quorum" }) == true
            ? null
            : $"{await _shell.RunAsync(node.Name, "kctl status")}");

    /// <summary>Follows the advice until all hosts that run are healthy, and list no other host.</summary>
    /// <param name="first">The operator goes to the other hosts when this one is healthy.</param>
    /// <param name="stopBefore">See <see cref="AdviceFollower.StopBefore"/>.</param>
    /// <returns>See <see cref="AdviceFollower.Changes"/>.</returns>
    public async Task<IReadOnlyList<string>> FollowAdviceAsync(LanNode first, string? stopBefore = null)
    {
        LanNode[] survivors = [.. Survivors.OrderBy(node => node != first)];
        var follower = new AdviceFollower(_shell.RunAsync) { StopBefore = stopBefore };
        await Until.SeenAsync(_wholeAdvice, "the advice leads to a healthy cluster", async () =>
        {
            await Task.Delay(_reading);
            foreach (LanNode node in survivors)
            {
                if (await follower.StepAsync(node.Name) is { } seen)
                {
                    return follower.HasStopped ? null : seen;
                }

                // A daemon that has just started reports a missing node only after some seconds.
                if ((await node.StatusAsync()).Members.FirstOrDefault(m => survivors.All(s => s.Name != m.Name)) is { } dead)
                {
                    return $"{node.Name} is healthy, but lists {dead.Name}";
                }
            }

            return null;
        });

        Assert.True(stopBefore is null || follower.HasStopped, $"the advice never came to '{stopBefore}'");
        return follower.Changes;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (PowerCutHost host in _hosts)
        {
            await host.Disk.WakeAsync();
            await host.DisposeAsync();
            WrongClock.Release(host.Node);
        }
    }

    private async Task StartAsync()
    {
        // A cluster that has a network is never dissolved into that of a later node, so the first node stays a voter.
        await AddHostAsync(A, VmNodes.BiosSettings);
        await A.AnswersAsync(Timeout);
        (await A.KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.94.0.1", "--wait")).OrThrow();
        foreach (LanNode node in lan.Nodes.Take(1..site.Hosts))
        {
            await AddHostAsync(node, VmNodes.BiosSettings with { Extra = site.HasWitness && node == C ? ["--witness"] : [] });
        }

        await (site.Hosts == 3 ? FaultCourse.VotersAsync(lan, 3) : Task.CompletedTask);
        await Until.SeenAsync(Timeout, "all nodes have the log", async () =>
            await A.ClusterAsync() is var log && log.Voters.Concat(log.Learners).Count(m => m.State == "ok") == site.Hosts
                ? null
                : "not yet");
    }

    private async Task AddHostAsync(LanNode node, DaemonSettings settings)
    {
        _hosts.Add(await PowerCutHost.CreateAsync(node, DiskMebibytes));
        _hosts[^1].Start(Binaries.Daemon, site.MovesClocks ? settings with { Variables = await WrongClock.PrepareAsync(node) } : settings);
    }
}
