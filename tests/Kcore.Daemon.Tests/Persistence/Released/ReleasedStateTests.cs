using System.Text;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Operations.Alerts;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Daemon.Tests.Consensus.State;
using Kcore.Daemon.Tests.Vms.Seed;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using Kcore.Raft;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Microsoft.Extensions.Logging.Abstractions;
using SnapshotFiles = Kcore.Daemon.Vms.Files.SnapshotFiles;

namespace Kcore.Daemon.Tests.Persistence.Released;

/// <summary>This version must be able to read all data that released versions wrote, without skipping anything.</summary>
public sealed class ReleasedStateTests : IDisposable
{
    private const string Folder = "tests/Kcore.Daemon.Tests/Persistence/Released";

    /// <summary>The VM that came from libvirt. It has neither an image nor a key.</summary>
    private const string Imported = "old";

    /// <summary>The feature level of the nodes of each archive, and the level that its log requires.</summary>
    private static readonly Dictionary<string, (int Nodes, int Log)> _levels = new(StringComparer.Ordinal)
    {
        ["6859027.tar.xz"] = (0, 0),
        ["ad5b5cc.tar.xz"] = (2, 2),
        ["d4ee113.tar.xz"] = (9, 3),
        ["18e2f6a.tar.xz"] = (13, 4),
        ["b4e8cc8.tar.xz"] = (18, 4),
        ["d423c01.tar.xz"] = (19, 4),
        ["8febbfe.tar.xz"] = (20, 4),
    };

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-released-");

    public static TheoryData<string, int> Nodes
    {
        get
        {
            TheoryData<string, int> nodes = [];
            foreach (string archive in Directory.EnumerateFiles(Path.Combine(Repository.Root, Folder), "*.tar.xz"))
            {
                foreach (int node in (int[])[1, 2, 3])
                {
                    nodes.Add(Path.GetFileName(archive), node);
                }
            }

            return nodes;
        }
    }

    private string Root => _directory.FullName;

    [Theory]
    [MemberData(nameof(Nodes))]
    public async Task What_a_released_version_stored_opens_completely(string archive, int number)
    {
        await Command.OutputAsync("tar", "-xJf", Path.Combine(Repository.Root, Folder, archive), "-C", Root);
        JsonNode expected = JsonNode.Parse(File.ReadAllText(Path.Combine(Root, "expected.json")))!;
        string[] networks = Rows(expected["networks"]!);
        string[] nics = Rows(expected["nics"]!);
        string data = Path.Combine(Root, $"n{number}", "state");

        using var database = StateDatabase.Open(Path.Combine(data, "state.db"));
        NodeIdentity identity = NodeIdentity.Load(new MetaStore(database), $"{0xabc000 + number:x32}", NullLogger.Instance);
        Assert.NotNull(identity.Cluster);

        // The catalog: every entry can be read, and the view shows the cluster as it was.
        CatalogEntry[] entries = [.. new CatalogStore(database).Load().Entries.Where(e => !e.IsTombstone)];
        Assert.All(entries, e => Assert.True(e.Kind == KeyHolding.Kind || FactReader.Read(e) is not null, $"{e.Origin.Short} {e.Key} cannot be read"));
        CatalogView view = CatalogViewBuilder.Build(entries);
        Assert.Equal(
            networks.Select(WithoutRoutedGateway),
            view.AllNetworks.Where(n => n.Name != "default").Select(n => WithoutRoutedGateway($"{n.Name} {n.Spec.TypeName} {n.Spec.Gateway} {n.Spec.Netmask}"))
                .Order(StringComparer.Ordinal));
        Assert.Equal(nics, view.Nics.Select(n => Row(view, n.Fact.Network.Value, n.Fact.Name, view.Nodes[n.Node].Name, n.Fact.Address, n.Fact.Mac)).Order(StringComparer.Ordinal));
        (int level, int logLevel) = _levels[archive];
        Assert.All(view.Nodes.Values, n => Assert.Equal(level, n.Level));

        // The NICs of this node have all data that is needed to restore them without a peer.
        Assert.Equal(
            nics.Where(n => n.Split(' ')[2] == $"n{number}"),
            new AttachmentTable(database).Current.Current.Wanted.Select(r => Row(view, r.Network.Value, r.Name, $"n{number}", r.Address, r.Mac)).Order(StringComparer.Ordinal));

        // The log: every entry can be applied, and the result has the same addresses.
        using RaftStore store = RaftStore.Open(new PosixFileLayer(Path.Combine(data, "raft")));
        ConsensusState state = Replay(store.InitialState);
        Assert.Equal(identity.Cluster.Value.Id, state.ClusterId);
        Assert.Equal(3, state.Nodes.Length);
        Assert.Equal(logLevel, state.RequiredLevel);
        LeaseFact[] held = [.. state.EnumerateAll().Facts<LeaseFact>()];
        Assert.Equal(level == 0 ? [] : ["db-01 10.250.0.50"], held.Where(l => l.IsReserved).Select(l => $"{l.NicName} {l.Address}"));
        ILookup<bool, LeaseFact> leases = held.Where(l => !l.IsReserved).ToLookup(l => view.NetworksByUid[l.Network].Spec.IsRouted);
        Assert.Equal(
            nics.Where(n => !n.StartsWith("lab ", StringComparison.Ordinal)),
            leases[false].Select(l => Row(view, l.Network.Value, l.NicName, view.Nodes[l.Node].Name, l.Address, l.Mac)).Order(StringComparer.Ordinal));
        Assert.Equal(
            expected["subnets"]?.AsArray().Select(s => ((string)s!).TrimEnd(')')) ?? [],
            leases[true].Select(l => $"{NodeSubnets.Of(view.NetworksByUid[l.Network].Spec, l.Address)}").Order(StringComparer.Ordinal));

        Assert.NotNull(new MeshKeyFile(Path.Combine(data, "wireguard.key"), identity.Id).Read());
        Assert.Equal(2, ClusterKeyFile.Read(Path.Combine(Root, "cluster.key"))!.Keys.Length);
        CheckVms([.. Rows(expected["vms"] ?? new JsonArray()).Where(v => v.Split(' ')[1] == $"n{number}")], $"n{number}", database);
        if (File.Exists(Path.Combine(Root, "more.json")))
        {
            JsonNode more = JsonNode.Parse(File.ReadAllText(Path.Combine(Root, "more.json")))!;
            CheckSettings(more, view);
            CheckDisks(more, $"n{number}", database);
        }

        if (File.Exists(Path.Combine(Root, "team.json")))
        {
            JsonNode team = JsonNode.Parse(File.ReadAllText(Path.Combine(Root, "team.json")))!;
            CheckTeam(team, view);
            CheckLabelsAndHardware(team, $"n{number}", database);
        }

        if (Directory.Exists(Path.Combine(Root, "offsite")))
        {
            CheckOffice(view);
        }

        if (File.Exists(Path.Combine(Root, "totp.secret")))
        {
            CheckVersion030(view, $"n{number}", database);
        }
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private void CheckVms(string[] expected, string node, StateDatabase database)
    {
        VmRecord[] vms = [.. new VmTable(database).Current.Current.Records.Values.Where(v => v.IsHere)];
        Assert.Equal(
            expected,
            vms.Select(v => $"{v.Name} {node} {(v is { IsWanted: false, Phase: VmPhase.Ready } ? "Stopped" : v.Phase)} {v.Spec.Cpus}"));
        var directories = new VmDirectories(Path.Combine(Root, node, "state-vm"), Root);
        foreach (VmRecord vm in vms)
        {
            VmFiles files = directories.Of(vm.Name);
            Assert.Equal(vm.DiskBytes, new FileInfo(files.Disk).Length);
            (string label, Dictionary<string, byte[]> seed) = new IsoReader(File.ReadAllBytes(files.Seed)).Read(2);
            Assert.Equal("CIDATA", label);
            Assert.Equal(vm.Name, VmStart.Read(files.Start).Name);
            if (vm.Name == Imported)
            {
                Assert.True(vm.Image.IsNone);
                continue;
            }

            Assert.Contains(Assert.Single(vm.Spec.SshKeys), Encoding.UTF8.GetString(seed["user-data;1"]), StringComparison.Ordinal);
            using var images = new ImageFolder(directories.Images, TimeProvider.System, NullLogger.Instance);
            Assert.Equal(vm.Image.Sha256, Assert.Single(images.Images).Sha256);
        }
    }

    private static void CheckSettings(JsonNode more, CatalogView view)
    {
        Assert.Equal(Words(more["groups"]!), view.Groups.Select(g => g.Name).Order(StringComparer.Ordinal));
        Assert.Equal(["web:5432"], view.FindGroup("db").Spec.Allow!.Value.AsEnumerable());
        Assert.False(view.FindGroup("web").IsFiltered);
        Assert.Equal(Words(more["prefix"]!).Single(), $"{view.Networks["six"].Prefix6}");
        Assert.Equal(["8443:off-1:443/tcp"], NetworkRequest.Of("private", view.Networks["private"].Spec, null).Publish!.Value.AsEnumerable());

        CreateBackupRequest nightly = Assert.Single(BackupSchedule.All(view)).Spec;
        Assert.Equal(("nightly", "01:00", 7, "off-1"), (nightly.Name, nightly.At, nightly.KeepDaily, Assert.Single(nightly.Vms!.Value)));
    }

    /// <summary>n1 has a VM with a further disk and snapshots. n2 has a protected VM and a kept disk.</summary>
    private void CheckDisks(JsonNode more, string node, StateDatabase database)
    {
        VmRecord[] vms = [.. new VmTable(database).Current.Current.Records.Values.Where(v => v.IsHere)];
        var directories = new VmDirectories(Path.Combine(Root, node, "state-vm"), Root);
        var disks = new DiskStore(directories);
        Assert.Equal(node == "n2" ? ["off-2"] : [], vms.Where(v => v.Protection is not null).Select(v => v.Name));
        Assert.Equal(node == "n2" ? ["off-2-old"] : [], disks.Kept.All().Select(k => k.Name));
        Assert.Equal(
            node == "n1" ? ["data 4194304"] : [],
            vms.SelectMany(v => v.Disks.Select(d => $"{d.Name} {new FileInfo(disks.PathOf(v.Name, d)).Length}")));

        SnapshotFiles[] snapshots = [.. vms.SelectMany(v => SnapshotFiles.Of(directories.Of(v.Name))).OrderBy(s => s.Name, StringComparer.Ordinal)];
        Assert.Equal(node == "n1" ? Words(more["snapshots"]!) : [], snapshots.Select(s => $"{s.Vm.Name}/{s.Name}"));
        foreach (SnapshotFiles snapshot in snapshots)
        {
            Assert.Equal("data", Assert.Single(SnapshotDisks.Of(snapshot)).Name);
            string written = Encoding.ASCII.GetString([.. File.ReadAllBytes(snapshot.Disk).Where(b => b != 0)]);
            Assert.Equal(snapshot.Name == "first" ? "FIRST" : "FIRSTSECOND", written);
        }
    }

    private static void CheckTeam(JsonNode team, CatalogView view)
    {
        DateTimeOffset soonAfter = new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);
        Account? account = new StoredAccounts(view).Verify((string)team["token"]!, soonAfter)?.Account;
        Assert.Equal(("ci", Role.Viewer), (account?.Name, account?.Role));
        Assert.Equal("ops", Assert.Single(new AlertSettings(view.Settings).Alerts).Spec.Name);
    }

    private static void CheckOffice(CatalogView view)
    {
        var accounts = new StoredAccounts(view);
        Assert.True(accounts.PasswordOf(accounts.Find("owner")!)!.Hash.Matches("the password of this test"));
        Assert.Equal("192.168.40.50", $"{ClusterAddress.Of(view)}");
    }

    private void CheckVersion030(CatalogView view, string node, StateDatabase database)
    {
        Assert.Equal("10.99.0.0/24", ClusterLinks.TextOf(ClusterLinks.Of(view)));
        Assert.Equal(File.ReadAllText(Path.Combine(Root, "totp.secret")), new StoredAccounts(view).Find("guarded")?.Totp?.Key);

        IEnumerable<VmRecord> apart = new VmTable(database).Current.Current.Records.Values.Where(v => v.Spec.Apart is not null);
        Assert.Equal(node == "n1" ? ["off-1 dns 420"] : [], apart.Select(v => $"{v.Name} {v.Spec.Apart} {v.Spec.ShutdownSeconds}"));
    }

    /// <summary>n1 has the VM with a label, and the replica of the VM of n2. n3 has the imported VM.</summary>
    private void CheckLabelsAndHardware(JsonNode team, string node, StateDatabase database)
    {
        VmRecord[] vms = [.. new VmTable(database).Current.Current.Records.Values.OrderBy(v => v.Name, StringComparer.Ordinal)];
        Assert.Equal(
            node == "n1" ? ["off-1 env=prod"] : [], vms.Where(v => v.Spec.Labels is not null).Select(v => $"{v.Name} {v.Spec.Labels}"));
        Assert.Equal(node == "n1" ? ["off-2"] : [], vms.Where(v => v.Phase == VmPhase.Standby).Select(v => v.Name));
        foreach (VmRecord vm in vms)
        {
            DiskLabel label = Assert.IsType<DiskLabel>(DiskLabel.Read(Path.Combine(Root, node, "state-vm", "vms", vm.Name, "disk0.json")));
            Assert.True(label.IsOf(vm.Id));
            Assert.NotNull(label.History);
            Assert.Equal((vm.IsHere ? DiskRole.Disk : DiskRole.Copy, vm.Identity!.Uuid), (label.Role, label.Uuid));
        }

        if (node == "n3")
        {
            VmRecord vm = Assert.Single(vms);
            VmNic nic = Assert.Single(vm.Nics);
            string mac = string.Join(':', nic.Mac!.GetAddressBytes().Select(b => $"{b:x2}"));
            string hardware = $"{vm.Hardware!.Machine} {nic.Model} {mac} {vm.Identity!.Uuid} {Assert.Single(vm.Hardware.Disks!.Value).Serial}";
            Assert.All(Words(team["hardware"]!), word => Assert.Contains(word, hardware, StringComparison.Ordinal));
        }
    }

    /// <summary>Each node has its own gateway in a routed network, and 18e2f6a lists that of one node.</summary>
    private static string WithoutRoutedGateway(string row) => row.Split(' ') is [var name, "routed", _, var netmask] ? $"{name} routed {netmask}" : row;

    private static string[] Words(JsonNode list) => [.. list.AsArray().Select(word => (string)word!)];

    private static string[] Rows(JsonNode list) => [.. list.AsArray().Select(row => string.Join(' ', row!.AsArray().Select(cell => (string)cell!))).Order(StringComparer.Ordinal)];

    private static string Row(CatalogView view, UInt128 network, string name, string node, System.Net.IPAddress? address, System.Net.NetworkInformation.PhysicalAddress mac)
    {
        Network on = view.NetworksByUid[new NetworkUid(network)];
        return $"{on.Name} {name} {node} {address}/{on.Spec.PrefixLength} {string.Join(':', mac.GetAddressBytes().Select(b => $"{b:x2}"))}";
    }

    private static ConsensusState Replay(RaftInitialState stored)
    {
        var state = new ConsensusState();
        if (stored.Snapshot.Index > 0)
        {
            state.Restore(stored.Snapshot.Data);
        }

        // The cluster was idle when it stopped, so all entries are committed. The stored commit index may be lower, because it is written with the next entry.
        foreach (RaftEntry entry in stored.Entries.Where(e => e.Kind == RaftEntryKind.Command && e.Index > stored.Snapshot.Index))
        {
            Assert.False(state.Apply(entry.Index, entry.Data).Result is ConsensusResult.Refused { Code: ErrorCode.InvalidArgument }, $"entry {entry.Index} cannot be read");
        }

        return state;
    }
}
