using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Seed;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Accepts the replicas of VMs of other nodes: stores their records, and prepares their files. <see cref="ReplicaStore"/> writes the
/// content.
/// </summary>
internal sealed class ReplicaIntake(
    LocalNode self, ICatalog catalog, VmTable table, VmDirectories directories, VmDisks disks, DiskDisposal disposal, ReplicaStore store,
    VmArrivals arrivals)
{
    /// <summary>How many disks of one node can have their replicas here. Each needs a stream and a thread.</summary>
    public const int DisksOfOneNode = 512;

    private readonly DiskStore _store = new(directories);
    private readonly DiskLabels _labels = new(directories);

    /// <summary>Serves <see cref="IReplicaHost.AnnounceAsync"/>.</summary>
    /// <exception cref="RefusedException">This node cannot keep the replica.</exception>
    public async Task<CopyBases> ReceiveAsync(NodeId from, VmRecord vm, ReplicaAnnouncement announcement, CancellationToken token)
    {
        bool isClosed = table.Current.Current.Find(vm.Name) is { Phase: VmPhase.Standby or VmPhase.Leaving } held && held.Id == vm.Id
            && (held.Phase == VmPhase.Leaving || !store.IsOpen(vm.Id));
        if (catalog.Current.Current.View.Protections.GetValueOrDefault(vm.Id) is not { } row || row.Owner != from
            || vm.Protection is null || isClosed || !IsMeant(row, isTransfer: announcement.History is not null))
        {
            throw Errors.Unavailable(
                $"node {self.Name} is not ready for the replica of VM '{vm.Name}' yet",
                Remedy.ShowVm(vm.Name), "the command can be repeated");
        }

        string losses = string.Join("; ", FailoverText.LossesOf(vm, self.Name));
        var protection = new VmProtection(from, vm.Protection.Copy) { Losses = losses is "" ? null : losses };
        VmRecord copy = _store.Place(vm, table.Current.Current.Find(vm.Name)).AsReplica(protection);
        if (announcement.History is not { } history)
        {
            table.Change(now => Reconfigure(now.Find(vm.Name), copy));
            return new CopyBases([]);
        }

        HypervisorKind kind = await arrivals.CheckAsync(vm, announcement.HasTpm, announcement.Architecture, token, isReplica: true);
        Array.ForEach([.. _store.StoragesOf(copy).OfType<string>()], s => _store.CheckStorage(s, table.Current.Current));
        await (store.IsOpen(vm.Id) ? store.DisconnectAsync(vm.Id) : Task.CompletedTask);

        // A rollback begins a new generation. It explains all differences, and its snapshot has the earlier state.
        bool isRolledBack = table.Current.Current.Find(vm.Id)?.Identity != vm.Identity;
        SortedDictionary<string, string> bases = [];
        table.Change(now =>
        {
            (VmRecord prepared, bases) = Prepare(now, copy with { Hypervisor = kind }, history, announcement);
            return prepared;
        });
        store.Open(vm.Id);
        CopyBases present = CopyBases.Of(bases, _labels.Of(copy));
        return isRolledBack ? present with { HasEarlierState = false } : present;
    }

    /// <summary>Whether this node is to keep the replica. A transfer must not change a replica that counts.</summary>
    private bool IsMeant(ProtectionFact row, bool isTransfer) => row.Copy == self.Id
        ? !(row.IsComplete && isTransfer)
        : isTransfer && catalog.Current.Current.View.NextReplicaOf(row) == self.Id;

    /// <summary>Stores another configuration of the VM. The disks stay as they are.</summary>
    private VmRecord Reconfigure(VmRecord? present, VmRecord copy)
    {
        if (present is not { Phase: VmPhase.Standby } || present.Id != copy.Id || !HasSameDisks(present, copy))
        {
            throw Errors.NotFound($"node {self.Name} does not have this replica of VM '{copy.Name}'", Remedy.ShowVm(copy.Name));
        }

        return copy with { Hypervisor = present.Hypervisor, Protection = ProtectionOf(present, copy) };
    }

    /// <summary>Makes a file of the right size for each disk. Present files are used only if the disks of the other node are provably not older.</summary>
    /// <returns>The record to store, and the bases of the files that stay.</returns>
    private (VmRecord, SortedDictionary<string, string>) Prepare(
        VmSet now, VmRecord copy, DiskHistory history, ReplicaAnnouncement announcement)
    {
        VmRecord? present = now.Find(copy.Name);
        if (present is not null && (present.Id != copy.Id || present.Phase != VmPhase.Standby))
        {
            throw Errors.Exists(
                $"node {self.Name} has another VM '{copy.Name}'",
                Remedy.ShowVm($"{copy.Name}@{self.Name}"), "--replica-on can name another node");
        }

        CheckConnections(now, present, copy);
        var warrant = new DiskWarrant.Newer(history);
        VmDisk[] kept = [.. copy.Disks.Where(d => present is not null && IsKept(present, d))];
        if (present is null || present.Storage != copy.Storage || !disks.Permit(present, warrant))
        {
            disposal.SetAside(copy);
            (present, kept) = (null, []);
        }

        VmFiles files = directories.Of(copy);
        CheckSpace(copy, announcement.DataBytes);
        _store.CreateSignOfVms(copy.Storage);
        bool hasBoot = Host.Files.Exists(files.Disk) && Host.Files.LengthOf(files.Disk) <= copy.DiskBytes;
        DiskLabel? known = hasBoot && present is not null && _labels.Common(present) is { Role: DiskRole.Copy or DiskRole.OutdatedCopy } own
            ? CopyLabels.Checked(own, _store.Of(present).Where(d => d.IsBoot || kept.Any(k => IsSame(k, d.Spec))))
            : null;

        // After a failover, this request can arrive before the former disk is labelled as a replica.
        bool wasDisk = known?.WasDisk ?? (hasBoot && present is not null && _labels.Of(present) is { Role: DiskRole.Disk, Error: null });
        bool isUnchanged = known?.Role == DiskRole.Copy && kept.Length == copy.Disks.Length && HasSameDisks(present!, copy);
        var stored = (known?.Bases ?? []).Where(b => b.Key == VmDisk.Boot || kept.Any(d => d.Name == b.Key)).ToDictionary(StringComparer.Ordinal);
        var bases = new SortedDictionary<string, string>(stored, StringComparer.Ordinal);
        if (present is not null)
        {
            _store.DeleteCopies(present with { Disks = [.. present.Disks.Where(d => !kept.Any(k => IsSame(k, d)))] }, warrant);
        }

        // These belong to an earlier VM of this name.
        foreach (DiskFile other in _store.Of(copy.Name).Where(f => copy.Disks.Except(kept).Any(d => (d.Name, d.Storage) == (f.Name, f.Storage))))
        {
            _store.Kept.Keep(other, copy.Name, _store.Kept.NameFor(copy.Name, other.Name));
        }

        // The label comes before the files, so that an empty file never has the base of an earlier one.
        DiskRole role = isUnchanged ? DiskRole.Copy : DiskRole.OutdatedCopy;
        Disk[] changing = [.. _store.Of(copy).Where(d => !d.Exists || Host.Files.LengthOf(d.Path) != d.Spec.Bytes)];
        var stamps = (known?.Files ?? []).Where(f => copy.AllDisks.Any(d => d.Name == f.Key) && changing.All(d => d.Name != f.Key))
            .ToDictionary(StringComparer.Ordinal);
        _labels.Write(copy, (known ?? DiskLabel.Of(copy)) with
        {
            Role = role,
            History = known?.History ?? history,
            Bases = bases,
            Files = new(stamps, StringComparer.Ordinal),
            Uuid = copy.Identity?.Uuid,
            WasDisk = wasDisk,
        });
        Array.ForEach([.. changing.Where(d => !d.IsBoot)], d => _store.Create(copy.Name, d.Spec));
        MakeBootFile(copy, files, hasBoot);

        // The file system may be full by the time of a failover.
        SeedImage.Reserve(files.Seed);
        VmStart.Reserve(files.Start);
        return (isUnchanged ? copy with { Protection = ProtectionOf(present!, copy) } : copy, bases);
    }

    private void CheckConnections(VmSet now, VmRecord? present, VmRecord copy)
    {
        NodeId from = copy.Protection!.Peer!.Value;
        int others = now.Records.Values.Where(v => v.Phase == VmPhase.Standby && v.Id != copy.Id && v.Protection?.Peer == from).Sum(v => v.AllDisks.Length);

        // A replica that is here already can always be updated.
        int had = present?.Protection?.Copy == copy.Protection.Copy ? present.AllDisks.Length : 0;
        if (copy.AllDisks.Length > Math.Max(had, DisksOfOneNode - others))
        {
            throw Errors.Exhausted(
                $"node {self.Name} cannot replicate the {copy.AllDisks.Length} disks of VM '{copy.Name}': "
                    + $"it has replicas of {others} other disks of node {catalog.Current.Current.NameOf(from)}, "
                    + $"and the limit is {DisksOfOneNode}",
                Remedy.ShowVm(copy.Name), "--replica-on can name another node");
        }
    }

    /// <summary>Only data that the files of this node lack needs space.</summary>
    private void CheckSpace(VmRecord copy, long[] dataBytes)
    {
        ImmutableArray<(string, long)> needed =
        [
            .. from disk in _store.Of(copy).Zip(dataBytes)
               let missing = disk.Second - (disk.First.Exists ? disk.First.DataBytes() : 0)
               where missing > 0 || !disk.First.Exists
               select (_store.RootOf(disk.First.Spec.Storage), missing),
        ];
        DiskSpace.Check(needed, $"a replica of the disk of VM '{copy.Name}' on node {self.Name}", isForGuests: true);
    }

    private static void MakeBootFile(VmRecord copy, VmFiles files, bool hasBoot)
    {
        if (hasBoot && Host.Files.LengthOf(files.Disk) == copy.DiskBytes)
        {
            return;
        }

        using var disk = new SparseFile(files.Disk);
        if (!hasBoot)
        {
            disk.Clear();
        }

        disk.Skip((copy.DiskBytes ?? 0) - disk.Length);
        disk.Flush();
    }

    /// <summary>Whether this node has an earlier state of a data disk.</summary>
    /// <exception cref="RefusedException">The file system of the disk is probably not mounted. It would hide a new file later, and show the old one.</exception>
    private bool IsKept(VmRecord present, VmDisk disk)
    {
        if (!present.Disks.Any(d => IsSame(d, disk)))
        {
            return false;
        }

        if (_store.HasCopy(present, disk))
        {
            return Host.Files.LengthOf(_store.PathOf(present.Name, disk)) <= disk.Bytes;
        }

        if (disk.Storage == present.Storage || _store.IsClaimed(present, disk) || Host.Files.Exists(_store.PathOf(present.Name, disk)))
        {
            return false;
        }

        throw Errors.Precondition(
            $"the replica of disk '{disk.Name}' is missing on node {self.Name}, "
                + $"so the file system of its storage '{disk.Storage ?? StorageUsage.Default}' is probably not mounted",
            Remedy.Unprotect(present.Name),
            "if the replica is lost, the VM gets a new one when you turn its high availability off and on again");
    }

    /// <summary>Keeps what this node knows about the files of an unchanged replica.</summary>
    private static VmProtection ProtectionOf(VmRecord present, VmRecord copy) =>
        present.Protection! with { Losses = copy.Protection!.Losses };

    private static bool HasSameDisks(VmRecord present, VmRecord copy) =>
        (present.Protection?.Peer, present.Protection?.Copy, present.DiskBytes) == (copy.Protection!.Peer, copy.Protection.Copy, copy.DiskBytes)
        && present.Storage == copy.Storage && present.Disks.Select(WithoutChoice).SequenceEqual(copy.Disks.Select(WithoutChoice));

    /// <summary>A move of the disk on the other node changes nothing in the replica.</summary>
    private static VmDisk WithoutChoice(VmDisk disk) => disk with { MissingStorage = null };

    /// <summary>Whether two records mean the same disk, which was not detached meanwhile.</summary>
    private static bool IsSame(VmDisk one, VmDisk other) => (one.Name, one.AttachedAt, one.Storage) == (other.Name, other.AttachedAt, other.Storage);
}
