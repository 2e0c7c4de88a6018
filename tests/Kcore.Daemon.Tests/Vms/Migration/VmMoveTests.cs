using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Vms.Migration;

/// <summary>Both ends of a move: the node that deletes the files afterwards, and the node that may refuse the VM.</summary>
public sealed class VmMoveTests : IAsyncLifetime
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-moves-").FullName;
    private readonly LoneNode _node = new();
    private readonly TestDatabase _database = new();
    private readonly VmDirectories _directories;
    private readonly VmTable _table;
    private readonly VmDisks _disks;
    private readonly VmRunner _runner;

    public VmMoveTests()
    {
        _directories = new VmDirectories(Path.Combine(_directory, "data"), Path.Combine(_directory, "run"))
        {
            Storages = ImmutableSortedDictionary<string, string>.Empty.Add("fast", Directory.CreateDirectory(Path.Combine(_directory, "fast")).FullName),
        };
        _table = new VmTable(_database.Database);
        _disks = new VmDisks(_directories);
        _runner = new VmRunner(
            new ChildSupervisor(new HomeNamespace(null), TimeProvider.System), new VmUnits("/usr/sbin/kcored", _directories), TimeProvider.System);
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _database.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_VM_that_has_moved_leaves_the_files_of_users_and_of_other_VMs(bool isOwner)
    {
        VmRecord vm = VmSample.Record with { Phase = VmPhase.Leaving, IsWanted = false, Move = new VmMove(1, TestFacts.B, MoveStage.Done) };
        _table.Change(_ => vm);
        VmFiles files = _directories.Of(vm.Name);
        VmDisks.MakeDirectory(files);
        string note = Path.Combine(files.Directory, "note.txt");
        Array.ForEach([files.Disk, files.Seed, files.Start, note], f => File.WriteAllText(f, "x"));
        vm = vm with { Move = vm.Move with { History = _disks.Claim(isOwner ? vm : vm with { Id = 8 }) } };
        string[] before = [.. Directory.GetFiles(files.Directory).Order(StringComparer.Ordinal)];
        _node.Catalog.Current.Replace(TestFacts.Snapshot([TestFacts.Vm(TestFacts.B, new VmFact(vm.Id, vm.Name, 1, 1, 1, VmState.Stopped, null, [], 1))]));

        await Departure(null!).TurnAsync(vm, Local(vm), default);

        Assert.Null(_table.Current.Current.Find(vm.Name));
        Assert.Equal(isOwner ? [note] : before, Directory.GetFiles(files.Directory).Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task The_record_of_an_old_move_does_not_delete_the_disk_of_a_VM_that_has_returned()
    {
        VmRecord vm = VmSample.Record with { Phase = VmPhase.Leaving, IsWanted = false };
        VmFiles files = _directories.Of(vm.Name);
        VmDisks.MakeDirectory(files);
        await File.WriteAllTextAsync(files.Disk, "later");
        vm = vm with { Move = new VmMove(1, TestFacts.B, MoveStage.Done) { History = _disks.Claim(vm) } };
        _table.Change(_ => vm);
        new DiskLabels(_directories).Own(vm, h => h.Closed().NextEpoch());
        _node.Catalog.Current.Replace(TestFacts.Snapshot([TestFacts.Vm(TestFacts.B, new VmFact(vm.Id, vm.Name, 1, 1, 1, VmState.Stopped, null, [], 1))]));

        await Departure(null!).TurnAsync(vm, Local(vm), default);

        Assert.Equal(["later"], new DiskStore(_directories).Kept.All().Select(k => File.ReadAllText(k.Path)));
        Assert.Contains("it is not the disk that has moved", Assert.Single(Disposal.Findings).Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task After_a_failed_move_a_guest_restarts_only_if_it_was_shut_down(bool isAccepted)
    {
        VmRecord vm = VmSample.Record with { Phase = VmPhase.Leaving, DiskBytes = 1, Move = new VmMove(1, TestFacts.B, MoveStage.Copying) };
        _table.Change(_ => vm);
        VmFiles files = _directories.Of(vm.Name);
        VmDisks.MakeDirectory(files);
        await File.WriteAllTextAsync(files.Disk, "x");
        _node.Catalog.Current.Replace(TestFacts.Snapshot([]));
        VmDeparture departure = Departure(new RefusingDestination(ErrorCode.FailedPrecondition, isAccepted));
        LocalVm local = Local(vm);

        await departure.TurnAsync(vm, local, default);
        await departure.TurnAsync(_table.Current.Current.Find(vm.Name)!, local, default);

        VmRecord kept = _table.Current.Current.Find(vm.Name)!;
        Assert.Equal((VmPhase.Ready, isAccepted), (kept.Phase, kept.IsRestarting));
        Assert.Equal("no", local.Status.Current.MoveEnd?.Problem?.Message);
    }

    [Fact]
    public async Task A_VM_that_moves_does_not_become_the_owner_of_the_disk_of_another_VM()
    {
        VmRecord vm = VmSample.Record with { Phase = VmPhase.Leaving, DiskBytes = 1, Move = new VmMove(1, TestFacts.B, MoveStage.Copying) };
        _table.Change(_ => vm);
        VmFiles files = _directories.Of(vm.Name);
        VmDisks.MakeDirectory(files);
        await File.WriteAllTextAsync(files.Disk, "x");
        _disks.Claim(vm with { Id = 8 });
        _node.Catalog.Current.Replace(TestFacts.Snapshot([]));

        await Departure(new RefusingDestination(ErrorCode.FailedPrecondition, isAccepting: true)).TurnAsync(vm, Local(vm), default);

        Assert.False(_disks.Owns(vm));
    }

    [Theory]
    [InlineData(MemberStatus.Alive)]
    [InlineData(MemberStatus.Dead)]
    public async Task A_VM_that_has_moved_on_to_a_third_node_is_not_taken_back(MemberStatus status)
    {
        VmRecord vm = VmSample.Record with { Phase = VmPhase.Leaving, Move = new VmMove(1, TestFacts.B, MoveStage.HandedOver) };
        _table.Change(_ => vm);
        _node.Catalog.Current.Replace(TestFacts.Snapshot([TestFacts.Vm(TestFacts.C, TestFacts.VmFact(vm.Id, vm.Name))], TestFacts.Member(TestFacts.C, status)));

        await Departure(new RefusingDestination(ErrorCode.NotFound, isAccepting: true)).TurnAsync(vm, Local(vm), default);

        Assert.Equal(status == MemberStatus.Alive ? MoveStage.Done : MoveStage.HandedOver, _table.Current.Current.Find(vm.Name)?.Move?.Stage);
    }

    [Fact]
    public async Task A_node_whose_QEMU_lacks_the_machine_type_refuses_the_VM()
    {
        using HypervisorHost hypervisors = Hypervisors();
        using VmArrivals arrivals = Arrivals(hypervisors);
        VmRecord vm = VmSample.Record with { Machine = "pc-q35-9.2" };

        Problem problem = (await Assert.ThrowsAsync<RefusedException>(() => arrivals.AnnounceAsync(TestFacts.B, vm, [1], RuntimeInformation.OSArchitecture, default))).Problem;

        Assert.Equal("VM 'web-01' has the machine type pc-q35-9.2, which QEMU 7.2.22 does not provide", problem.Message);
        Assert.StartsWith("kctl set vm web-01 --machine ", problem.Next, StringComparison.Ordinal);
        Assert.Empty(_table.Current.Current.Records);
        Assert.False(Directory.Exists(_directories.Data));
    }

    [Fact]
    public async Task A_node_that_is_only_asked_whether_it_accepts_a_VM_keeps_the_copy_of_its_disk()
    {
        using HypervisorHost hypervisors = Hypervisors();
        using VmArrivals arrivals = Arrivals(hypervisors);
        VmRecord vm = VmSample.Record.With(s => s with { MemoryBytes = 1 });
        VmRecord copy = _table.Change(_ => vm with { Phase = VmPhase.Standby, Protection = new VmProtection(TestFacts.B, 1) { FlushedSinceBoot = "boot" } })!;
        Directory.CreateDirectory(_directories.Of(vm.Name).Directory);

        await arrivals.AnnounceAsync(TestFacts.B, vm with { Move = new VmMove(0, _node.Self.Id, MoveStage.Copying) }, [1], RuntimeInformation.OSArchitecture, default);

        Assert.Equal(copy, _table.Current.Current.Find(vm.Name));
    }

    [Fact]
    public async Task The_question_whether_a_node_accepts_a_VM_does_not_disturb_a_move_that_has_begun()
    {
        using HypervisorHost hypervisors = Hypervisors();
        using VmArrivals arrivals = Arrivals(hypervisors);
        VmRecord vm = VmSample.Record.With(s => s with { MemoryBytes = 1 });
        Directory.CreateDirectory(_directories.OfVms);
        VmRecord arriving = _table.Change(_ => vm with { Phase = VmPhase.Arriving, Move = new VmMove(5, TestFacts.B, MoveStage.Copying) })!;

        await arrivals.AnnounceAsync(TestFacts.B, vm with { Move = new VmMove(0, _node.Self.Id, MoveStage.Copying) }, [1], RuntimeInformation.OSArchitecture, default);

        Assert.Equal(arriving, _table.Current.Current.Find(vm.Name));
    }

    [Fact]
    public async Task All_disks_arrive_together_and_a_repeated_transfer_replaces_them()
    {
        using HypervisorHost hypervisors = Hypervisors();
        using VmArrivals arrivals = Arrivals(hypervisors);
        _node.Catalog.Current.Replace(TestFacts.Snapshot([]));
        var files = new DiskStore(_directories);
        VmRecord vm = VmSample.Record with
        {
            Spec = VmSample.Spec with { MemoryBytes = 1 },
            DiskBytes = 4,
            Disks = [new VmDisk("data", 5, 0) { Storage = "fast" }, new VmDisk("log", 3, 1) { Storage = "absent" }],
            Move = new VmMove(5, _node.Self.Id, MoveStage.Copying),
        };

        ImmutableArray<string> warnings = await arrivals.AnnounceAsync(TestFacts.B, vm, [1, 1, 1], RuntimeInformation.OSArchitecture, default);
        Assert.Equal($"disk 'log' is in {_directories.Data}, because node {_node.Self.Name} has no storage 'absent'", Assert.Single(warnings));
        VmRecord arriving = _table.Current.Current.Find(vm.Name)!;
        foreach (string[] content in (string[][])[["boot", "data1", "log"], ["BOOT", "DATA1", "LOG"]])
        {
            string[] sent = [.. content.Select((text, i) =>
            {
                string path = Path.Combine(_directory, $"sent-{i}");
                File.WriteAllText(path, text);
                return path;
            })];
            using var stream = new MemoryStream();
            await DiskStream.SendAsync(VmSample.DisksAt(sent), Path.Combine(_directory, "no-variables"), stream, _ => { }, default);
            stream.Position = 0;
            await arrivals.ReceiveAsync(vm.Id, stream, default);

            Assert.Equal(content, files.AllOf(arriving).Select(d => File.ReadAllText(d.Path)));
        }

        Assert.Empty(files.Kept.All());
        Assert.StartsWith(_directories.Storages["fast"], files.AllOf(arriving)[1].Path, StringComparison.Ordinal);

        // Each disk alone has enough space, but the storage is on the same file system as the usual directory.
        long most = new DriveInfo(_directory).AvailableFreeSpace / 3 * 2;
        Problem full = (await Assert.ThrowsAsync<RefusedException>(() => arrivals.AnnounceAsync(TestFacts.B, vm, [most, most, 1], RuntimeInformation.OSArchitecture, default))).Problem;
        Assert.Equal(ErrorCode.ResourceExhausted, full.Code);
    }

    [Fact]
    public async Task Only_a_VM_that_was_off_returns_to_its_node_while_the_file_system_of_a_data_disk_is_not_mounted()
    {
        using HypervisorHost hypervisors = Hypervisors();
        using VmArrivals arrivals = Arrivals(hypervisors);
        var move = new VmMove(5, TestFacts.B, MoveStage.Copying);
        VmRecord vm = VmSample.Record with { Phase = VmPhase.Arriving, Disks = [new VmDisk("data", 5, 0) { Storage = "fast" }], Move = move };
        _table.Change(_ => vm);
        VmFiles files = _directories.Of(vm.Name);
        VmDisks.MakeDirectory(files);
        await File.WriteAllTextAsync(files.Disk, "x");

        Assert.Equal(ErrorCode.NotFound, (await Assert.ThrowsAsync<RefusedException>(() => arrivals.TakeOverAsync(vm.Id, move.Attempt, default))).Problem.Code);
        _table.Change(_ => vm with { Move = move with { IsLive = true, IsReceived = true } });
        Assert.Equal(VmPhase.Ready, (await arrivals.TakeOverAsync(vm.Id, move.Attempt, default)).Phase);
    }

    private DiskDisposal Disposal => new(_node.Self, _directories, _disks, _node.Events);

    private VmOwnership Ownership =>
        new(_node.Self, _node.Catalog, _table, _directories, _disks, null!, null!, null!, null!, Disposal, TimeProvider.System);

    private VmDeparture Departure(IVmDestination destination) => new(
        _node.Self, _table, _directories, _disks, Disposal, Ownership, _runner, null!, null!, _node.Catalog, null!, destination,
        new ConsoleHub(TimeProvider.System, NullLogger.Instance), TimeProvider.System);

    private LocalVm Local(VmRecord vm) => new(vm, _table, _node.Self, _node.Events, TimeProvider.System, NullLogger.Instance);

    private VmArrivals Arrivals(HypervisorHost hypervisors) => new(
        _node.Self, _node.Identity, _node.Catalog, _table, new VmJobs(TimeProvider.System),
        _directories, _disks, Disposal,
        new HeldCopy(_directories, Disposal, new LeftSnapshots(_node.Self, _directories, _disks, _node.Events)),
        new ReplicaStore(_node.Self, _node.Catalog, _table, _directories, TimeProvider.System), Ownership, _runner, hypervisors,
        new GuestReceiver(_node.Self, VmSample.OwnerOf(_table), _directories, _runner, hypervisors, null!, null!, TimeProvider.System),
        new AttachmentTable(_database.Database), null!,
        _node.Events, TimeProvider.System);

    private static HypervisorHost Hypervisors() => new(new FixedCapabilities(), TimeProvider.System);

    /// <summary>Another node that refuses every step of a move.</summary>
    /// <param name="isAccepting">Whether it only refuses the steps after the announcement.</param>
    private sealed class RefusingDestination(ErrorCode code, bool isAccepting) : IVmDestination
    {
        public Task<ImmutableArray<string>> AnnounceAsync(NodeId node, VmRecord vm, ImmutableArray<long> dataBytes, CancellationToken token) =>
            isAccepting ? Task.FromResult<ImmutableArray<string>>([]) : throw Refusal();

        public Task<CopyBases?> OfferCopyAsync(NodeId node, UInt128 vm, CancellationToken token) => throw Refusal();

        public Task SendDiskAsync(NodeId node, UInt128 vm, CopyBases? copy, Func<Stream, CancellationToken, Task> write, CancellationToken token) =>
            throw Refusal();

        public Task SendSnapshotAsync(NodeId node, UInt128 vm, MovingSnapshot snapshot, Func<Stream, CancellationToken, Task> write, CancellationToken token) => throw Refusal();

        public Task<bool> SendIsoAsync(
            NodeId node, UInt128 vm, MovingIso iso, Func<Stream, CancellationToken, Task>? write, CancellationToken token) =>
            throw Refusal();

        public Task StartGuestAsync(NodeId node, UInt128 vm, CancellationToken token) => throw Refusal();

        public Task<PeerConnection> ConnectAsync(NodeId node, UInt128 vm, string line, CancellationToken token) => throw Refusal();

        public Task<VmReceipt> TakeOverAsync(NodeId node, UInt128 vm, UInt128 attempt, CancellationToken token) => throw Refusal();

        public Task ForgetAsync(NodeId node, UInt128 vm, CancellationToken token) => Task.CompletedTask;

        private RefusedException Refusal() => new(code, "no");
    }
}
