using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;
using static Kcore.Daemon.Tests.Catalog.TestFacts;
using ProgramStates = System.Collections.Immutable.ImmutableDictionary<string, Kcore.Daemon.Programs.ProgramState>;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>A daemon starts on a host with systemd and one VM. Time passes only if a test advances it.</summary>
public sealed class StartGateTests : ICatalog, IConfirmedCatalog, IOwnFacts, IAsyncLifetime
{
    private static readonly VmRecord Existing = VmSample.Record with { Nics = [] };
    private static readonly ClusterState Member = new(ClusterPhase.Member, new ClusterRef(9, 1), [], null);

    private readonly TestDatabase _database = new();
    private readonly SteppedTime _time = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly Published<CatalogSnapshot> _catalog = new(Snapshot([Admitted(A), Admitted(B), Admitted(C)]));
    private readonly Published<ClusterState> _state = new(Member with { MayBeOutdated = true });
    private readonly TaskCompletionSource<ConfirmedView> _answer = new();
    private readonly VmDirectories _directories;
    private readonly VmTable _table;
    private readonly VmRunner _runner;
    private readonly StartGate _gate;
    private Task _running = Task.CompletedTask;

    public StartGateTests()
    {
        string folder = Path.GetDirectoryName(_database.File)!;
        _directories = new VmDirectories(Path.Combine(folder, "data"), Path.Combine(folder, "run"));
        VmTable table = _table = new VmTable(_database.Database);
        table.Change(_ => Existing);
        _runner = new VmRunner(new AcceptingSystemd(), new VmUnits("/usr/sbin/kcored", _directories), _time);
        var self = new LocalNode(A, "node-a", false, "0.1.0");
        _gate = new StartGate(
            self, this, this, table, VmSample.OwnerOf(table), new ProtectedVms(table), _runner, new VmNics(self, this, null!, null!),
            HomeNamespace.OfProcess, _directories, this, _time, NullLogger.Instance);
    }

    Published<CatalogSnapshot> ICatalog.Current => _catalog;

    Published<ClusterState> IOwnFacts.State => _state;

    Task IOwnFacts.PutAsync(ImmutableArray<LocalWrite> writes, CancellationToken token) => throw new NotSupportedException();

    Task<ConfirmedView> IConfirmedCatalog.ReadAsync(TimeSpan timeout, CancellationToken token) => _answer.Task.WaitAsync(token);

    public ValueTask InitializeAsync()
    {
        _running = _gate.RunAsync(_stopping.Token);
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stopping.Dispose();
        _database.Dispose();
    }

    [Fact]
    public async Task Existing_VMs_and_their_units_wait_until_the_log_has_answered()
    {
        Task unit = PassAsync();
        Assert.Equal((true, false, false), (_gate.IsWaiting(Existing), _gate.IsWaiting(Existing with { Id = 8 }), unit.IsCompleted));

        _answer.SetResult(new ConfirmedView(_catalog.Current, null));
        Assert.True(_gate.IsWaiting(Existing), "a voter that has greeted nobody may have missed a recovery");
        _state.Replace(Member);

        await OpensAsync();
        Assert.True(PassAsync().IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_removed_node_runs_no_VM()
    {
        _state.Replace(new ClusterState(ClusterPhase.Removed, null, [], null));

        await OpensAsync();
        Assert.NotNull(_gate.WhyGivenUp(Existing));
    }

    [Fact]
    public void A_later_epoch_holds_only_the_VMs_that_it_names_and_only_until_its_log_has_arrived()
    {
        _state.Replace(Member with { Later = new LaterEpoch(2, [Existing.Id]) });
        Assert.NotNull(_gate.WhyGivenUp(Existing));
        Assert.Null(_gate.WhyGivenUp(Existing with { Id = 8 }));

        _catalog.Replace(new CatalogSnapshot(_catalog.Current.Gossip with { Log = new(2, 1) }, _catalog.Current.View));

        Assert.Null(_gate.WhyGivenUp(Existing));
    }

    [Fact]
    public Task A_node_that_is_alone_does_not_wait()
    {
        _catalog.Replace(Snapshot([Admitted(A)]));
        return OpensAsync();
    }

    [Fact]
    public Task A_host_without_a_quorum_starts_its_guests()
    {
        _time.Advance(TimeSpan.FromSeconds(10));
        return OpensAsync();
    }

    [Fact]
    public async Task A_unit_starts_its_guest_if_the_daemon_has_ended_meanwhile()
    {
        await StopAsync();
        Task unit = PassAsync();
        Assert.False(unit.IsCompleted);

        _time.Advance(StartGate.UnitLimit);

        await unit.WaitAsync(Until.Timeout);
    }

    [Fact]
    public async Task The_units_wait_until_a_deleted_VM_is_held()
    {
        VmFiles files = _directories.Of(Existing.Name);
        Directory.CreateDirectory(files.Directory);
        await _runner.PrepareAsync(Existing, files, new VmStart(Existing.Name, Existing.Hypervisor, 1, [], [], files.Sockets, "qemu", []), default);
        _catalog.Replace(Snapshot([Row(new ProtectionFact(Existing.Id, Existing.Name, B, A, false, false) { Ending = ReplicationEnd.DeletedKeepingDisks })]));
        _answer.SetResult(new ConfirmedView(_catalog.Current, null));
        _state.Replace(Member);
        await Until.SeenAsync("the log was read", () => Task.FromResult(_gate.IsWaiting(Existing) ? "not yet" : null));
        Assert.Equal((true, true), (_gate.WhyGivenUp(Existing) is not null, File.Exists(_directories.StartsWait)));

        await _runner.HoldAsync(Existing, files, "it was deleted", default);
        _time.Advance(TimeSpan.FromSeconds(1));

        await OpensAsync();
    }

    [Fact]
    public async Task The_units_wait_until_a_VM_that_has_answered_in_its_LAN_is_held()
    {
        VmFiles files = _directories.Of(Existing.Name);
        Directory.CreateDirectory(files.Directory);
        await _runner.PrepareAsync(Existing, files, new VmStart(Existing.Name, Existing.Hypervisor, 1, [], [], files.Sockets, "qemu", []), default);
        _gate.Twins.Settle(Existing, new LanTwin("lan", "192.0.2.9", Existing.Starts));
        _catalog.Replace(Snapshot([Admitted(A)]));
        await Until.SeenAsync("the log was read", () => Task.FromResult(_gate.IsWaiting(Existing) ? "not yet" : null));
        VmRecord marked = _table.Current.Current.Find(Existing.Id)!;
        Assert.Equal((true, true), (LanTwins.ReasonOf(marked) is not null, File.Exists(_directories.StartsWait)));
        Assert.Null(LanTwins.ReasonOf(marked.Started()));

        await _runner.HoldAsync(Existing, files, "it runs elsewhere", default);
        _time.Advance(TimeSpan.FromSeconds(1));

        await OpensAsync();
    }

    private Task PassAsync() => new UnitPrograms(_directories, _time, TextWriter.Null).PassGateAsync(CancellationToken.None);

    private Task<TimeSpan> OpensAsync() =>
        Until.SeenAsync("the gate is open", () => Task.FromResult(_gate.IsWaiting(Existing) || File.Exists(_directories.StartsWait) ? "closed" : null));

    private sealed class AcceptingSystemd : IProgramSupervisor
    {
        private static readonly Task<string?> Done = Task.FromResult<string?>(null);

        public bool Restarts => true;

        public Task<string?> InstallAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token) => Done;

        public Task<string?> StartAsync(ProgramDescription program, CancellationToken token) => Done;

        public Task<string?> StopAsync(ProgramDescription program, TimeSpan limit, CancellationToken token) => Done;

        public Task<string?> RemoveAsync(IReadOnlyCollection<ProgramDescription> programs, TimeSpan limit, CancellationToken token) => Done;

        public Task<ProgramStates> ReadAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token) =>
            Task.FromResult(ProgramStates.Empty);
    }

    private async Task StopAsync()
    {
        await _stopping.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
