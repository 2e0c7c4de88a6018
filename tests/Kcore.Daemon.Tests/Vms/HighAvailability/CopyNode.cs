using System.Collections.Immutable;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Events;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>The real services of a node that keeps the copy of a VM of node B. The tests play node B.</summary>
internal sealed class CopyNode : IAsyncDisposable
{
    public static readonly VmRecord Vm = VmSample.Record with
    {
        DiskBytes = 4,
        Disks = [new VmDisk("data", 5, 0) { Storage = "fast" }, new VmDisk("log", 3, 1)],
        Protection = new VmProtection(null, 1) { IsDegraded = true },
    };

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-copy-").FullName;
    private readonly LoneNode _node = new();
    private readonly TestDatabase _database = new();
    private readonly HypervisorHost _hypervisors;
    private readonly ReplicaIntake _intake;

    public CopyNode(bool findsSharedRoots = false)
    {
        TimeProvider time = TimeProvider.System;
        Directories = new VmDirectories(Path.Combine(_directory, "data"), Path.Combine(_directory, "run"))
        {
            Storages = ImmutableSortedDictionary<string, string>.Empty.Add("fast", Directory.CreateDirectory(Path.Combine(_directory, "fast")).FullName),
        };
        Table = new VmTable(_database.Database);
        if (findsSharedRoots)
        {
            Roots = new SharedRoots(_node.Self, _node.Catalog, Table, Directories);
            Directories = Directories with { Sharing = Roots };
        }

        (Files, Disks) = (new DiskStore(Directories), new VmDisks(Directories));
        _hypervisors = new HypervisorHost(new FixedCapabilities(), time);
        var runner = new VmRunner(
            new ChildSupervisor(new HomeNamespace(null), time), new VmUnits("/usr/sbin/kcored", Directories), time);
        Disposal = new DiskDisposal(_node.Self, Directories, Disks, _node.Events);
        Store = new ReplicaStore(_node.Self, _node.Catalog, Table, Directories, time);
        Snapshots = new LeftSnapshots(_node.Self, Directories, Disks, _node.Events);
        Held = new HeldCopy(Directories, Disposal, Snapshots);
        Ownership = new VmOwnership(_node.Self, _node.Catalog, Table, Directories, Disks, null!, null!, null!, Store, Disposal, time);
        Arrivals = new VmArrivals(
            _node.Self, _node.Identity, _node.Catalog, Table, new VmJobs(time), Directories, Disks, Disposal, Held, Store,
            Ownership, runner, _hypervisors,
            new GuestReceiver(_node.Self, VmSample.OwnerOf(Table), Directories, runner, _hypervisors, null!, null!, time),
            new AttachmentTable(_database.Database), null!, _node.Events, time);
        _intake = new ReplicaIntake(_node.Self, _node.Catalog, Table, Directories, Disks, Disposal, Store, Arrivals);
        var risks = new FailoverRisks(_node.Self, new NodeOptions { DataDir = _directory }, _node.Catalog, Voters, Detours);
        var former = new FormerReplicas(_node.Catalog, Table, Directories, Ownership, null!, new CopyLimit(null), TimeProvider.System);
        Confirmations = new ReplicaConfirmations(
            _node.Self, _node.Catalog, Table, Directories, Store, Arrivals, _hypervisors, risks, new SilentOwners(), former);
        Know();
    }

    public NodeId Id => _node.Self.Id;

    public ReplicaConfirmations Confirmations { get; }

    public FixedVoters Voters { get; } = new();

    public Detours Detours { get; } = new();

    public VmDirectories Directories { get; }

    public SharedRoots? Roots { get; }

    public ICatalog Catalog => _node.Catalog;

    public EventLog Events => _node.Events;

    public DiskStore Files { get; }

    public VmDisks Disks { get; }

    public VmTable Table { get; }

    public DiskDisposal Disposal { get; }

    public ReplicaStore Store { get; }

    public VmOwnership Ownership { get; }

    public HeldCopy Held { get; }

    public LeftSnapshots Snapshots { get; }

    public VmArrivals Arrivals { get; }

    /// <summary>The history of the disks on node B.</summary>
    public DiskHistory History { get; set; } = DiskHistory.New();

    public VmRecord Record => Table.Current.Current.Find(Vm.Name)!;

    public bool IsSound => Store.IsSound(Record);

    public string[] Kept => [.. Files.Kept.All().Select(k => File.ReadAllText(k.Path)).Order(StringComparer.Ordinal)];

    public static string StampOf(string content) => $"file:{content}:{DateTime.UnixEpoch.Ticks}";

    /// <summary>Replaces the catalog with these entries, the row of <see cref="Vm"/>, and this node.</summary>
    public void Know(params CatalogEntry[] entries) => _node.Catalog.Current.Replace(TestFacts.Snapshot(
        [RowOf(Vm), TestFacts.Node(Id, "node-a", "192.0.2.10"), .. entries], TestFacts.Member(TestFacts.A) with { Id = Id }));

    public CatalogEntry RowOf(VmRecord vm) => TestFacts.Row(new ProtectionFact(vm.Id, vm.Name, TestFacts.B, Id, false, false));

    public string[] PathsOf(VmRecord vm) => [Directories.Of(vm.Name).Disk, .. vm.Disks.Select(d => Files.PathOf(vm.Name, d))];

    public string[] ContentOf(VmRecord vm) => [.. PathsOf(vm).Select(File.ReadAllText)];

    /// <returns>The names of the disks that have a base.</returns>
    public async Task<string[]> AnnounceAsync(VmRecord vm)
    {
        var announcement =
            new ReplicaAnnouncement([], [.. Enumerable.Repeat(1L, vm.Disks.Length + 1)], RuntimeInformation.OSArchitecture, History);
        return [.. (await _intake.ReceiveAsync(TestFacts.B, vm, announcement, default)).Bases.Keys];
    }

    /// <summary>Makes a complete copy of <see cref="Vm"/> while it is off.</summary>
    /// <param name="content">That of the boot disk and of the further ones.</param>
    public async Task CopyAsync(params string[] content)
    {
        await AnnounceAsync(Vm);
        foreach ((string name, string text) in NamesOf(Vm).Zip(content))
        {
            await SendAsync(name, text);
        }

        Report(ReplicaNews.Complete, content);
    }

    /// <summary>Makes a complete copy of <see cref="Vm"/> while it runs, and then ends the connections.</summary>
    /// <param name="hasFlushes">False leaves a label as older versions have stored it.</param>
    public async Task MirrorAsync(bool hasFlushes)
    {
        await AnnounceAsync(Vm);
        List<(Stream Stream, Task Serving)> connections = [];
        foreach (string name in NamesOf(Vm))
        {
            connections.Add(await ConnectAsync(name, isMove: false));
            ReplicationClient client = await ReplicationClient.ConnectAsync(connections[^1].Stream, default);
            await client.CheckpointAsync(DiskChanges.AfterMove(1), default);
        }

        Store.Accept(Vm.Id, 1, ReplicaSource.ReportOf(Vm, ReplicaNews.Complete, History, null) with { HasFlushes = hasFlushes });
        foreach ((Stream stream, Task serving) in connections)
        {
            await stream.DisposeAsync();
            await serving;
        }
    }

    /// <summary>Sends one disk as the daemon does.</summary>
    /// <param name="isMove">Whether a move to this node updates the copy.</param>
    public async Task SendAsync(string name, string content, bool isMove = false)
    {
        string source = Path.Combine(_directory, "source");
        await File.WriteAllTextAsync(source, content);
        (Stream stream, Task serving) = await ConnectAsync(name, isMove);
        await using (stream)
        {
            await StoppedDisk.CopyAsync(VmSample.DiskAt(name, source), StampOf(content), stream, null, _ => { }, TimeProvider.System, default);
        }

        await serving;
    }

    /// <summary>Opens a connection to the copy of a disk.</summary>
    /// <returns>The side of node B, and a task that ends with the side of this node.</returns>
    public async Task<(Stream Stream, Task Serving)> ConnectAsync(string name, bool isMove = false, bool isComparison = false)
    {
        (Socket near, Socket far) = await SocketPair.OpenAsync(_directory, default);
        Stream client = new NetworkStream(near, ownsSocket: true), server = new EagerSocket(far);
        Task serving = isMove
            ? Arrivals.ServeAsync(Vm.Id, PeerConnection.Copy + name, () => Task.FromResult(server), default)
            : Store.ServeAsync(new ReplicaRequest(Vm.Id, 1, name, isComparison), () => Task.FromResult(server), default);
        if (serving.IsFaulted)
        {
            await client.DisposeAsync();
            await server.DisposeAsync();
            await serving;
        }

        return (client, serving);
    }

    /// <summary>Changes the file of a disk as another program would.</summary>
    public void Damage(int disk, string content)
    {
        File.WriteAllText(PathsOf(Vm)[disk], content);

        // The clock of the file system is coarse, so the time might stay the same.
        File.SetLastWriteTimeUtc(PathsOf(Vm)[disk], DateTime.UtcNow.AddMinutes(1));
    }

    /// <summary>Makes the record look as after a restart of the host.</summary>
    public void Reboot() => Table.Change(Record, vm => vm with
    {
        Protection = vm.Protection! with { FlushedSinceBoot = (FlushMark.Parse(vm.Protection.FlushedSinceBoot)! with { Boot = "earlier" }).ToString() },
    });

    /// <param name="content">That of all disks on node B. Empty if the VM runs.</param>
    public void Report(ReplicaNews news, params string[] content)
    {
        var stamps =
            new SortedDictionary<string, string>(NamesOf(Vm).Zip(content.Select(StampOf)).ToDictionary(StringComparer.Ordinal), StringComparer.Ordinal);
        Store.Accept(Vm.Id, 1, ReplicaSource.ReportOf(Vm, news, History, content.Length == 0 ? null : stamps));
    }

    public async ValueTask DisposeAsync()
    {
        Arrivals.Dispose();
        _hypervisors.Dispose();
        await _node.DisposeAsync();
        _database.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private static IEnumerable<string> NamesOf(VmRecord vm) => vm.Disks.Select(d => d.Name).Prepend(VmDisk.Boot);
}
