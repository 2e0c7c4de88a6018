using System.Diagnostics;
using System.Security.Cryptography;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Drills.Generated;

/// <summary>
/// Runs one row of the <see cref="DrillTable"/>. The victim has the VM 'web', and 'db' with a replica if the shape allows one. The second
/// server has 'app', which no mishap may harm. The driver causes the mishaps, and knows nothing about the way back.
/// </summary>
internal sealed class DrillDriver(Drill drill, DrillCase row)
{
    private static readonly TimeSpan _clockError = TimeSpan.FromDays(400);

    /// <summary>How long the driver waits for a wrong step, such as the start or the pause of a VM.</summary>
    private static readonly TimeSpan _quiet = TimeSpan.FromSeconds(15);

    private readonly List<RecordingVm> _vms = [];
    private RecordingVm? _protected;

    private LanNode Victim => row.First == FirstMishap.LearnerDies ? drill.B : drill.A;

    /// <summary>The second server, or the host that replaces the only one. The victim if there is neither.</summary>
    private LanNode Other => drill.Lan.Nodes.FirstOrDefault(node => node != Victim) ?? Victim;

    private LanNode[] Servers => row.Hosts == 1 ? [Victim] : [Victim, Other];

    private LanNode[] Dead =>
        row.IsPartial || row.First == FirstMishap.DisksLost ? [] : row.First == FirstMishap.TwoHostsDie ? [Victim, drill.C] : [Victim];

    private RecordingVm[] Hit => [.. _vms.Where(vm => vm.Home == Victim)];

    private string OwnDrive => Path.Combine(Victim.Directory, "backups");

    public static Task RunAsync(DrillCase row, ITestOutputHelper output)
    {
        var site = new DrillSite(row.Hosts)
        {
            HasWitness = row.Shape == Shape.TwoAndWitness,
            HasSpare = row.LosesCluster,
            MovesClocks = row.Second is SecondMishap.ClockBehind or SecondMishap.ClockWasAhead,
        };
        return Drill.RunAsync(site, output, async drill =>
        {
            var driver = new DrillDriver(drill, row);
            await driver.CreateVmsAsync();
            await driver.BackUpTwiceAsync();
            await driver.GoOnAsync();
            await driver.StrikeAsync();
            await driver.RecoverAsync();
        });
    }

    private static Task ExpectPresentDataAsync(IEnumerable<RecordingVm> vms) =>
        Task.WhenAll(vms.Select(vm => vm.ExpectPresentDataAsync(vm.Home)));

    private static void CutShort(string path)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        file.SetLength(4096);
        file.Flush(flushToDisk: true);
    }

    private async Task CreateVmsAsync()
    {
        // The random data makes a replica too large for HoldReplicaAsync.
        string image = BootSector.WriteImage(Path.Combine(drill.Lan.Directory, "guest.raw"), BootSector.WritesRecords(ticks: 40));
        await File.AppendAllBytesAsync(image, RandomNumberGenerator.GetBytes(6 << 20));
        await CreateAsync(Victim, "web");
        _protected = row.HasReplica ? await CreateAsync(Victim, "db") : null;
        await (row.Hosts > 1 ? CreateAsync(Other, "app") : Task.CompletedTask);

        async Task<RecordingVm> CreateAsync(LanNode node, string name)
        {
            _vms.Add(new RecordingVm(await TestVm.CreateAsync(node, name, Drill.Network, image, "--disk", "32M")));
            return _vms[^1];
        }
    }

    private async Task BackUpTwiceAsync()
    {
        await drill.CreateScheduleAsync("nightly", drill.Share, Servers);
        await ExpectPresentDataAsync(Hit);
        WrongClock.Set(Victim, row.Second == SecondMishap.ClockWasAhead ? _clockError : TimeSpan.Zero);
        await BackUpAsync("nightly");
        WrongClock.Set(Victim, TimeSpan.Zero);
        bool isAhead = (await Victim.EventsAsync()).Any(item => item.Time > DateTimeOffset.UtcNow + (_clockError / 2));
        Assert.Equal(row.Second == SecondMishap.ClockWasAhead, isAhead);

        switch (row.Second)
        {
            case SecondMishap.BackupUnreachable:
                await drill.CreateScheduleAsync("hourly", OwnDrive, Victim);
                await BackUpAsync("hourly");
                break;
            case SecondMishap.BackupDamaged:
                string[] older = Files();
                await BackUpAsync("nightly");
                string[] newest = [.. Files().Except(older, StringComparer.Ordinal)];
                Assert.Equal(_vms.Count, newest.Length);
                Array.ForEach(newest, CutShort);
                break;
            default:
                await ExpectPresentDataAsync(Hit);
                await BackUpAsync("nightly");
                break;
        }

        Task BackUpAsync(string schedule) => drill.TypeAsync(Victim, $"kctl backup vm --all --schedule {schedule} --wait");

        string[] Files() => Directory.GetFiles(drill.Share, "*.qcow2", SearchOption.AllDirectories);
    }

    /// <summary>Does what happens between the last backup and the first mishap.</summary>
    private async Task GoOnAsync()
    {
        foreach (RecordingVm vm in row.Second == SecondMishap.Renamed ? Hit : [])
        {
            await vm.RenameAsync(drill, vm.Name + "-2");
        }

        if (_protected is { } db)
        {
            bool isHeld = row.Second == SecondMishap.ReplicaUnfinished;
            await (isHeld ? HoldReplicaAsync() : Task.CompletedTask);
            await drill.TypeAsync(Victim, $"kctl set vm {db.Name} --copy-on {Other.Name}");
            await (isHeld
                ? ProtectedCluster.UntilAsync("the replica has begun", () => File.Exists(db.DiskOn(Other)))
                : ProtectedCluster.ProtectedAsync(Victim, db.Name));
        }

        await NodeLan.OneClusterAsync(drill.Survivors, Drill.Timeout);
        await ExpectPresentDataAsync(_vms.Where(vm => row.IsPartial || vm.Home != Victim || (vm == _protected && row.ReplicaSurvives)));
    }

    private Task HoldReplicaAsync() =>
        NftAsync("table inet hold { chain input { type filter hook input priority 0; meta l4proto tcp ct bytes > 500000 drop; }; }");

    private async Task NftAsync(string command) => (await Netns.ExecAsync(Other.Namespace, "nft", command)).OrThrow();

    private async Task StrikeAsync()
    {
        // The cables come first, so that Kcore cannot repair one mishap before the other one happens.
        LanNode[] off = row.First == FirstMishap.PowerCut ? drill.Survivors : Dead;
        await drill.CutOffAsync(off);
        await (row.First switch
        {
            FirstMishap.DisksLost => LoseDisksAsync(),
            FirstMishap.PairCut => drill.Lan.SplitAsync([Victim], [Other]),
            FirstMishap.OneWayCut => drill.Lan.CutOneWayAsync(Victim, Other),
            FirstMishap.DriveHangs => drill.DriveOf(Victim).FreezeAsync(),
            _ => Task.CompletedTask,
        });
        switch (row.Second)
        {
            case SecondMishap.ReplicaDamaged:
                CutShort(_protected!.DiskOn(Other));
                break;
            case SecondMishap.ReplicaUnfinished:
                await NftAsync("delete table inet hold");
                break;
            case SecondMishap.BackupUnreachable:
                Directory.Delete(OwnDrive, recursive: true);
                break;
            case SecondMishap.ClockBehind:
                WrongClock.Set(Other, -_clockError);
                break;
        }

        if (row.First != FirstMishap.CableLost && !row.IsPartial)
        {
            await drill.CutPowerAsync(off);
            await drill.BootAsync([.. off.Except(Dead)]);
        }
    }

    /// <summary>A guest keeps its deleted file until it ends. That of the protected VM runs on, and the other one crashes.</summary>
    private async Task LoseDisksAsync()
    {
        Array.ForEach(Hit, vm => File.Delete(vm.DiskOn(Victim)));
        using Process hypervisor = Process.GetProcessById(Assert.Single(await Victim.HypervisorsAsync(Hit[0].Name)));
        hypervisor.Kill();
    }

    private async Task RecoverAsync()
    {
        await (row.LosesCluster ? drill.RebuildAsync(Other) : row.IsPartial ? OutlastAsync() : drill.ReportsFailureAsync(Other));
        string? stopBefore = row.Second == SecondMishap.ReturnBeforeRemoval ? $"kctl node remove {Victim.Name}" : null;
        await drill.FollowAdviceAsync(Other, stopBefore);
        await CheckVmsAsync();
        if (row.Second is SecondMishap.ReturnBeforeRemoval or SecondMishap.ReturnAfterRemoval)
        {
            await Task.WhenAll(_vms.Select(async vm => await vm.ExpectPresentDataAsync((await vm.HostsAsync(drill)).Single())));
            await drill.BootAsync(Dead);
            await VictimRunsNoVmAsync();
            await drill.FollowAdviceAsync(Other);
            await CheckVmsAsync();
        }

        Assert.Equal(_vms.Count, (await Other.VmsAsync()).Length);
        await drill.AttachAsync(Other, "added");
    }

    /// <summary>Checks that the status names the part, and that all VMs work that can. Then repairs the part.</summary>
    private async Task OutlastAsync()
    {
        bool isDrive = row.First == FirstMishap.DriveHangs;
        await Until.SeenAsync(Drill.Timeout, "the status names the part", async () =>
            await NamesPartAsync(Other) ? null : $"{await Other.KctlAsync("status")}");
        await Task.Delay(_quiet);
        await ExpectPresentDataAsync(isDrive ? _vms.Except(Hit) : _vms);
        await (isDrive && row.ReplicaSurvives ? _protected!.FlushesAsync(Other) : Task.CompletedTask);
        await (isDrive ? drill.DriveOf(Victim).ThawAsync() : drill.Lan.HealAsync());
        await Until.SeenAsync(Drill.Timeout, "all nodes have noticed the repair", async () =>
            (await Task.WhenAll(drill.Survivors.Select(NamesPartAsync))).Contains(true) ? "not yet" : null);

        async Task<bool> NamesPartAsync(LanNode node) => ((await node.StatusAsync()).Findings ?? [])
            .Any(f => (f.Check, f.Kind) == (isDrive ? ("drives", "failed") : ("members", "cut")));
    }

    private Task CheckVmsAsync() => Task.WhenAll(_vms.Select(vm => vm.CheckAsync(drill, Other)));

    /// <summary>This needs no operator. A host that learns late of a restore may have started the VM, and must stop it.</summary>
    private Task<TimeSpan> VictimRunsNoVmAsync()
    {
        var without = Stopwatch.StartNew();
        return Until.SeenAsync(Drill.Timeout, $"{Victim.Name} runs none of its former VMs", async () =>
        {
            if ((await Task.WhenAll(Hit.Select(vm => vm.HostsAsync(drill)))).Any(hosts => hosts.Contains(Victim)))
            {
                without.Restart();
            }

            return without.Elapsed >= _quiet ? null : "it has a hypervisor";
        });
    }
}
