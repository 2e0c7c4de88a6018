using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>A protected VM of node A, whose replica on node B counts and was just confirmed.</summary>
public sealed class DriveFailoverTests : ICatalog, IDisposable
{
    private const string Error = "its disk disk0 has failed a read of its guest";
    private const string Missing = "its disk is missing";

    private static readonly VmRecord Protected = VmSample.Record with { Protection = new VmProtection(B, 1) };
    private static readonly CatalogEntry Complete = Row(new ProtectionFact(Protected.Id, Protected.Name, A, B, true, false));

    private readonly TestDatabase _database = new();
    private readonly SteppedTime _time = new();
    private readonly Published<CatalogSnapshot> _catalog = new(Snapshot([Complete, CurrentNode(B)]));
    private readonly VmDirectories _directories;
    private readonly DiskLabels _labels;
    private readonly VmTable _table;
    private LocalVms _locals = null!;
    private ProtectedVms _vms = null!;
    private DriveWatch _drives = null!;
    private DriveFailover _failover = null!;

    public DriveFailoverTests()
    {
        string folder = Path.GetDirectoryName(_database.File)!;
        _directories = new VmDirectories(Path.Combine(folder, "data"), Path.Combine(folder, "run"));
        _directories = _directories with { Storages = _directories.Storages.Add("archive", Path.Combine(folder, "archive")) };
        _labels = new DiskLabels(_directories);
        _table = new VmTable(_database.Database);
        _table.Change(_ => Protected);
        Directory.CreateDirectory(_directories.Of(Protected.Name).Directory);
        File.WriteAllBytes(_directories.Of(Protected.Name).Disk, [1]);
        _labels.Own(Protected);
        StartDaemon();
        Confirm(Host.Uptime, obstacle: null);
    }

    Published<CatalogSnapshot> ICatalog.Current => _catalog;

    private DiskErrorMark Mark => _locals.Of(Protected).DiskMark;

    public void Dispose() => _database.Dispose();

    [Fact]
    public async Task A_marked_disk_seeks_the_failover_and_keeps_its_replica()
    {
        Assert.Null(_failover.SoughtFor(Protected));
        await _failover.CheckReleaseAsync(Protected, default);

        Mark.Note(Error);

        Assert.Equal(Error, _failover.SoughtFor(Protected));
        await Assert.ThrowsAsync<RefusedException>(() => _failover.CheckReleaseAsync(Protected, default));
        RefusedException move = Assert.Throws<RefusedException>(() => _locals.BeginPhase(Protected, vm => vm));
        Assert.Equal("kctl failover vm web-01", move.Problem.Remedy?.Command);
    }

    [Fact]
    public async Task The_mark_outlives_the_daemon_and_later_labels_until_the_disk_becomes_a_replica()
    {
        Mark.Note(Error);
        await RunLoopAsync(() => _labels.Of(Protected)?.Error == Error);
        _labels.Own(Protected, history => history.NextEpoch());

        StartDaemon();

        // The node of the replica has not answered this daemon yet.
        await Assert.ThrowsAsync<RefusedException>(() => _failover.CheckReleaseAsync(Protected, default));
        Assert.Equal(Error, _failover.SoughtFor(Protected));

        _labels.Write(Protected, _labels.Of(Protected)! with { Role = DiskRole.Copy });
        _table.Change(Protected, vm => vm with { Phase = VmPhase.Standby });
        await RunLoopAsync(() => Mark.Error is null);
        _labels.Own(Protected);
        Assert.Null(Mark.Recall(Protected, _labels));
    }

    [Fact]
    public async Task A_mark_that_cannot_be_stored_holds_in_memory()
    {
        Directory.Delete(_directories.Of(Protected.Name).Directory, recursive: true);

        Mark.Note(Error);

        await Assert.ThrowsAsync<RefusedException>(() => _failover.CheckReleaseAsync(Protected, default));
    }

    [Theory]
    [InlineData("cannot start the VM")]
    [InlineData("is silent")]
    [InlineData("has a failed drive")]
    [InlineData("has refused its replica")]
    public async Task The_guest_of_a_marked_disk_does_not_wait_for_a_node_that(string what)
    {
        switch (what)
        {
            case "cannot start the VM":
                Confirm(Host.Uptime, "it lacks memory");
                break;
            case "is silent":
                Confirm(Host.Uptime - ProtectionVerdict.Recent, obstacle: null);
                break;
            case "has a failed drive":
                _catalog.Replace(Snapshot([Complete, CurrentNode(B), Failed(B, new DriveFact("a drive fails"))]));
                break;
            default:
                _vms.Of(Protected).Lose("its replica is damaged");
                break;
        }

        Assert.True(_failover.HoldFailedReadAsync(Protected, VmDisk.Boot, default).IsCompletedSuccessfully);
        Assert.Equal(Error, Mark.Error);
        await _failover.CheckReleaseAsync(Protected, default);
    }

    [Fact]
    public async Task A_failed_read_waits_until_the_failover_becomes_impossible()
    {
        Task read = _failover.HoldFailedReadAsync(Protected, VmDisk.Boot, default);
        Assert.False(read.IsCompleted);

        Confirm(Host.Uptime, "it lacks memory");
        _time.Advance(TimeSpan.FromSeconds(1));

        await read.WaitAsync(Until.Timeout);
    }

    [Fact]
    public async Task After_a_recent_failover_a_read_fails_at_once_and_the_replica_stays()
    {
        var step = new StepFact(Protected.Id, StepReason.DriveFailed, _time.GetUtcNow());
        CatalogEntry taken = Entry(A, FactKeys.Step(step.Vm, step.Reason), FactKind.Step, FactCodec.Encode(step));
        _catalog.Replace(Snapshot([Complete, CurrentNode(B), taken]));

        Assert.True(_failover.HoldFailedReadAsync(Protected, VmDisk.Boot, default).IsCompletedSuccessfully);
        await Assert.ThrowsAsync<RefusedException>(() => _failover.CheckReleaseAsync(Protected, default));
    }

    [Fact]
    public void A_missing_disk_seeks_the_failover_only_if_it_has_kept_the_VM_down_for_long()
    {
        ProtectedVm known = _vms.Of(Protected);
        TimeSpan longAgo = Host.Uptime - DriveFailover.MountWait;
        known.NoteCheck(longAgo, Missing);
        known.NoteCheck(Host.Uptime, Missing);
        Assert.Equal(Missing, _failover.SoughtFor(Protected));
        Assert.Null(_failover.SoughtFor(Protected with { IsWanted = false }));

        _locals.Of(Protected).Report(s => s with { State = VmState.Running });
        Assert.Null(_failover.SoughtFor(Protected));

        // A late mount begins the wait again.
        _locals.Of(Protected).Report(s => s with { State = VmState.Failed });
        known.NoteCheck(Host.Uptime, null);
        known.NoteCheck(Host.Uptime, Missing);
        Assert.Null(_failover.SoughtFor(Protected));
    }

    [Fact]
    public void Only_a_VM_that_seeks_a_failover_has_a_cause_and_it_is_not_that_of_the_node()
    {
        VmFact seeking = VmFact(Protected.Id, Protected.Name) with { SeeksFailover = true };
        CatalogEntry drive = Failed(A, new DriveFact("a drive fails"));

        Assert.Equal(Error, DriveFailover.CauseOf(Protected, Snapshot([Complete, Vm(A, seeking with { FailoverCause = Error }), drive])));
        Assert.Null(DriveFailover.CauseOf(Protected, Snapshot([Complete, Vm(A, seeking with { SeeksFailover = false }), drive])));
    }

    [Fact]
    public async Task A_failed_storage_prevents_only_the_failover_of_a_VM_that_needs_it()
    {
        VmFact seeking = VmFact(Protected.Id, Protected.Name) with { SeeksFailover = true, FailoverCause = Error };
        _catalog.Replace(Snapshot([Complete, Vm(A, seeking)]));
        DriveHealth dead = Enumerable.Range(0, 3).Aggregate(new DriveHealth(), (health, _) => health.AfterProbe(default, "EIO", null));
        _drives.Failed.Replace([new(_directories.Storages["archive"], dead)]);

        Assert.True(await _failover.AcceptsAsync(Protected, default));
        Assert.False(await _failover.AcceptsAsync(Protected with { Disks = [new VmDisk("data", 1, 0) { Storage = "archive" }] }, default));
    }

    [Fact]
    public async Task Without_a_replica_that_counts_the_mark_ends_when_all_data_is_readable()
    {
        _labels.Mark(Protected, Error);
        StartDaemon();
        Assert.Equal(Error, Mark.Recall(Protected, _labels));

        _table.Change(Protected, vm => vm with { Protection = vm.Protection! with { IsDegraded = true } });

        await RunLoopAsync(() => Mark.Error is null && _labels.Of(Protected)!.Error is null);
    }

    [Fact]
    public void An_error_during_a_scrub_keeps_the_mark()
    {
        Mark.Suspect();
        DiskEvidence scrubbed = Mark.Evidence.Current;

        Mark.Note(Error);

        Assert.False(Mark.Clear(scrubbed));
        Assert.Equal(Error, Mark.Error);
    }

    private static CatalogEntry Failed(NodeId node, DriveFact fact) => Entry(node, FactKeys.Drive, FactKind.Drive, FactCodec.Encode(fact));

    private void Confirm(TimeSpan at, string? obstacle) =>
        _vms.Of(Protected).Confirm(new Confirmation(at, PeerEpoch: 1, null), new ReplicaAnswer(obstacle, null, FitsAlone: false));

    /// <summary>Replaces everything that a daemon has only in its memory.</summary>
    private void StartDaemon()
    {
        var self = new LocalNode(A, "node-a", false, "0.1.0");
        var events = new EventLog(_database.Database, _time, self.Name, NullLogger.Instance);
        var jobs = new VmJobs(_time);
        var steps = new AutomaticSteps(self, this, null!, events, _time);
        _locals = new LocalVms(_table, jobs, this, self, events, _time, NullLogger.Instance);
        _vms = new ProtectedVms(_table);
        var options = new NodeOptions { DataDir = _directories.Runtime };
        _drives = new DriveWatch(options, _directories, _table, this, _time, NullLogger.Instance);
        _failover = new DriveFailover(self, this, _table, _locals, _directories, _drives, _vms, jobs, steps, _time);
    }

    private async Task RunLoopAsync(Func<bool> isDone)
    {
        var loop = new DiskErrorLoop(
            _table, _locals, _directories, _drives, new CopyLimit(null), TimeProvider.System, NullLogger.Instance);
        using var stopping = new CancellationTokenSource();
        Task running = loop.RunAsync(stopping.Token);
        await Until.SeenAsync("the loop has done its work", () => Task.FromResult(isDone() ? null : $"{Mark.Evidence.Current}"));
        await stopping.CancelAsync();
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
