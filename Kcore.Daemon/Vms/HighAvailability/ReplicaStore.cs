using System.Collections.Concurrent;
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
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Lets other nodes write the replicas that this node keeps of their VMs, and knows whether a replica is good. Labels are written after
/// the flush that they name. All changes of labels happen inside a change of the record, which puts them in order.
/// </summary>
internal sealed class ReplicaStore(LocalNode self, ICatalog catalog, VmTable table, VmDirectories directories, TimeProvider time)
    : ICopyConnections
{
    private static readonly TimeSpan IdleInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(3);

    private readonly DiskStore _store = new(directories);
    private readonly DiskLabels _labels = new(directories);
    private readonly ConcurrentDictionary<UInt128, ReplicationAccess> _accesses = [];

    /// <summary>
    /// The log index of the row when this node proposed to take a VM over. Until the row changes, nobody may write the replica.
    /// </summary>
    private readonly ConcurrentDictionary<UInt128, ulong> _proposed = [];

    /// <summary>The replicas of which a write or a flush has failed. The same failure may prevent that this is stored.</summary>
    private readonly ConcurrentDictionary<UInt128, bool> _failed = [];

    /// <summary>The last <see cref="FirmwareUpdate"/> of each VM. One that its sender has given up can arrive after the next one.</summary>
    private readonly ConcurrentDictionary<UInt128, (NodeId From, string Boot, TimeSpan ReadAt)> _firmware = [];

    /// <summary>
    /// When the owner last confirmed each replica. Its label gets this time at the end of a connection, so that an idle VM causes no
    /// write.
    /// </summary>
    private readonly ConcurrentDictionary<UInt128, DateTimeOffset> _confirmedAt = [];

    /// <summary>
    /// Held while an access is replaced. The disks of a VM connect at the same time, and must have the same one, because a failover ends
    /// only this one.
    /// </summary>
    private readonly Lock _replacing = new();

    public bool IsOpen(UInt128 id) => _accesses.ContainsKey(id);

    /// <summary>Lets the other node write the replica. No hypervisor of this node may have its files open.</summary>
    public void Open(UInt128 id)
    {
        _accesses.TryAdd(id, new ReplicationAccess());
        ForgetDeletedVms();
    }

    /// <summary>Ends all connections, and waits for their last writes. Nobody can write the replica until <see cref="Open"/>.</summary>
    public Task CloseAsync(UInt128 id) => _accesses.TryRemove(id, out ReplicationAccess? access) ? access.EndAsync() : Task.CompletedTask;

    /// <summary>Ends all present connections, and waits for their last writes.</summary>
    /// <exception cref="RefusedException">NotFound: the replica is not open, or this node is about to take the VM over.</exception>
    public Task DisconnectAsync(UInt128 id)
    {
        lock (_replacing)
        {
            ReplicationAccess earlier = AccessOf(id);
            _accesses.TryUpdate(id, new ReplicationAccess(), earlier);
            return earlier.EndAsync();
        }
    }

    /// <summary>
    /// Ends all writes until the row changes, and flushes the replica. If the power fails after a failover, the replica must have every
    /// write that was answered.
    /// </summary>
    /// <exception cref="IOException">The flush has failed, so the replica is not sound any more.</exception>
    public async Task FenceAsync(VmRecord vm, ProtectionFact row)
    {
        ReplicationAccess? access;
        lock (_replacing)
        {
            _proposed[vm.Id] = row.ChangedIndex;
            access = _accesses.GetValueOrDefault(vm.Id);
        }

        await (access?.EndAsync() ?? Task.CompletedTask);
        Flush(vm);
    }

    /// <summary>Whether the replica has every write that the guest has flushed since the replica became complete.</summary>
    public bool IsSound(VmRecord vm) => SoundLabel(vm) is not null;

    /// <summary>Whether all files of the replica are there, and no other program has changed them.</summary>
    public bool IsIntact(VmRecord vm) => _labels.Of(vm) is { } label && IsIntact(vm, label);

    /// <summary>Decides whether a failover can use a replica, if necessary by force. Status, failover and restore all ask this.</summary>
    /// <returns>Null if it is unusable: it was never complete, is damaged or unreadable, or is from before a rename.</returns>
    public ReplicaAge? AgeOf(VmRecord vm)
    {
        ProtectionFact? row = catalog.Current.Current.View.Protections.GetValueOrDefault(vm.Id);
        try
        {
            DiskLabel? label = LabelOf(vm, vm) ?? (row is { IsComplete: true } ? SoundLabel(vm) : null);
            return label is { FlushedAt: { } flushed, History: not null } && (row is null || row.Name == vm.Name) && IsIntact(vm, label)
                ? new ReplicaAge(Latest(vm, flushed), label.Role == DiskRole.OutdatedCopy)
                : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Serves the replica of a disk until the other node disconnects, or until the VM belongs to this node.</summary>
    /// <param name="accept">Returns the connection to the client.</param>
    /// <exception cref="RefusedException">This node does not have the replica.</exception>
    public async Task ServeAsync(ReplicaRequest request, Func<Task<Stream>> accept, CancellationToken token)
    {
        // Names of disks have no slash.
        string use = request.IsComparison ? $"{request.Disk}/sums{request.FormerNode}" : request.Disk;
        if (!await AccessOf(request.Vm).TryUseAsync(use, UseAsync, token))
        {
            throw Missing(request.Vm);
        }

        async Task UseAsync(CancellationToken ended)
        {
            VmRecord vm = Find(request.Vm, request.Copy);
            Disk disk = DisksOf(vm).GetValueOrDefault(request.Disk) ?? throw Missing(vm.Id);
            var file = new ReplicaFile(disk, change => Relabel(vm, change))
            {
                IsSound = SoundLabel(vm) is { } label && !IsAtRest(label) && IsOfThisBoot(vm),
                IsReadOnly = request.IsComparison,
                Kept = new KeptBlocks(_store.Kept, vm.Name, disk, request.IsComparison ? null : time.GetUtcNow() + KeptBlocks.QuietFor),
                LeavesSpace = true,
            };
            await using Stream client = await accept();
            try
            {
                await file.ServeAsync(client, ended);
            }
            catch (IOException)
            {
                // This must be stored before the other node learns it from the end of the connection.
                Fail(vm);
                if (request.IsComparison)
                {
                    Relabel(vm, l => CopyLabels.Damaged(l, request.Disk));
                }

                throw;
            }
        }
    }

    /// <summary>Waits briefly until no disk is connected. A report of a guest's end can overtake the end of its connections.</summary>
    public async Task UntilIdleAsync(UInt128 id, IReadOnlyCollection<string> disks, CancellationToken token)
    {
        long start = time.GetTimestamp();
        while (IsOpen(id) && !IsIdle(id, disks) && time.GetElapsedTime(start) < IdleTimeout)
        {
            await Task.Delay(IdleInterval, time, token);
        }
    }

    /// <summary>Takes a report of the owner, or the choice of a user.</summary>
    /// <returns>The record of the replica, and its <see cref="DiskLabel.ComparedAt"/>.</returns>
    /// <exception cref="RefusedException">NotFound: the replica is not what the other node assumes.</exception>
    public (VmRecord Vm, DateTimeOffset? ComparedAt) Accept(UInt128 id, UInt128 copy, ReplicaReport report)
    {
        VmRecord vm = Find(id, copy);
        string[] names = [VmDisk.Boot, .. report.DataDisks];
        try
        {
            if (!vm.AllDisks.Select(d => d.Name).ToHashSet(StringComparer.Ordinal).SetEquals(names)
                || (report.News == ReplicaNews.Unchanged ? SoundLabel(vm) : LabelOf(vm, vm)) is not { History: not null } label)
            {
                throw Missing(id);
            }

            switch (report.News)
            {
                case ReplicaNews.Complete:
                    Complete(vm, label, names, report);
                    break;
                case ReplicaNews.Unchanged:
                    Confirm(vm, label, names, report);
                    break;
                case ReplicaNews.Chosen:
                    Choose(vm, label.History);
                    break;
                case ReplicaNews.Compared:
                    Relabel(vm, l => l with { ComparedAt = time.GetUtcNow() });
                    break;
                default:
                    Fail(vm);
                    Relabel(vm, l => names.Aggregate(l, CopyLabels.Damaged) with { ComparedAt = time.GetUtcNow() });
                    break;
            }

            return (vm, report.News == ReplicaNews.Unchanged ? label.ComparedAt : _labels.Of(vm)?.ComparedAt);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Unwritable(vm, e);
        }
    }

    /// <summary>
    /// Serves <see cref="IReplicaHost.SendFirmwareAsync"/>. It writes inside a change of the record, and therefore never after a
    /// failover.
    /// </summary>
    /// <exception cref="RefusedException">This node does not have the replica, has a later update, or cannot write.</exception>
    public void StoreFirmware(NodeId from, UInt128 id, UInt128 copy, FirmwareUpdate update) => table.Change(now =>
    {
        if (now.Find(id) is not { Protection: { } protection } vm || (protection.Peer, protection.Copy) != (from, copy) || LabelOf(vm, vm) is null)
        {
            throw Missing(id);
        }

        if (_firmware.TryGetValue(id, out var last) && (last.From, last.Boot) == (from, update.Boot) && last.ReadAt > update.ReadAt)
        {
            throw Errors.Unavailable($"node {self.Name} has a later state of VM '{vm.Name}'", Remedy.ShowVm(vm.Name));
        }

        _firmware[id] = (from, update.Boot, update.ReadAt);
        try
        {
            FirmwareFiles files = directories.Of(vm).Firmware;
            FirmwareContent.Unpack(update.Variables, files.Variables);
            FirmwareContent.Unpack(update.Tpm, files.Tpm);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw Unwritable(vm, e);
        }
    });

    private void Complete(VmRecord vm, DiskLabel label, string[] names, ReplicaReport report)
    {
        // Otherwise this node or its daemon has started again meanwhile, so writes may be missing.
        bool isWhole = report.Stamps is { } stamps
            ? names.All(n => DiskStamp.IsSameFile(label.Bases?.GetValueOrDefault(n), stamps.GetValueOrDefault(n)))
            : _accesses.GetValueOrDefault(vm.Id)?.AreUsed(names) == true;
        if (!isWhole)
        {
            throw Errors.Precondition(
                $"the replica of VM '{vm.Name}' on node {self.Name} has lost its connection", Remedy.ShowVm(vm.Name));
        }

        DiskHistory history = IsIntact(vm, label) && report.History is { } sent ? sent : throw Missing(vm.Id);
        Flush(vm);
        Seal(vm, isRepaired: true, l => l with { History = history, FlushedAt = time.GetUtcNow(), HasFlushes = report.HasFlushes });
    }

    private void Confirm(VmRecord vm, DiskLabel label, string[] names, ReplicaReport report)
    {
        if (report.History is not { Last: var last })
        {
            // The disks of the other node are lost, so the flushed writes are all that counts.
            return;
        }

        // After a restart of this host, the replica may lack writes that the guest has not flushed yet.
        DiskHistory stored = label.History!;
        bool isEqual = IsAtRest(label) ? report.Stamps is null || DiskStamp.AreSameFiles(report.Stamps, label.Bases!)
            : IsOfThisBoot(vm) && !report.IsEndUnseen;
        if (last.Id != stored.Last.Id || last.Flush < stored.Last.Flush || !isEqual)
        {
            throw Missing(vm.Id);
        }

        // While a connection is open, a hypervisor may still write.
        SortedDictionary<string, string>? stamps = IsIdle(vm.Id, names) && !IsAtRest(label) ? report.Stamps : null;
        if (stamps is not null)
        {
            Flush(vm);
        }

        DateTimeOffset now = _confirmedAt[vm.Id] = time.GetUtcNow();
        if (stamps is not null || last != stored.Last || report.HasFlushes != label.HasFlushes || label.ComparedAt is null)
        {
            Seal(vm, isRepaired: false, l =>
                l with { History = stored.WithLast(last), Bases = stamps ?? l.Bases, FlushedAt = now, HasFlushes = report.HasFlushes });
        }
    }

    /// <summary>The end of a replica is too early for this, because a late update could reach the next replica of the VM.</summary>
    private void ForgetDeletedVms()
    {
        IEnumerable<UInt128> listed = catalog.Current.Current.View.Vms.Select(vm => vm.Fact.Id);
        foreach (UInt128 id in _firmware.Keys.Union(_confirmedAt.Keys).Except(listed).Where(id => table.Current.Current.Find(id) is null))
        {
            _firmware.TryRemove(id, out _);
            _confirmedAt.TryRemove(id, out _);
        }
    }

    /// <summary>Lets a replica that is out of date count for a failover. No mirror can continue on it.</summary>
    private void Choose(VmRecord vm, DiskHistory history)
    {
        _ = AgeOf(vm) ?? throw Missing(vm.Id);
        Flush(vm);
        table.Change(vm, v => v.Phase == VmPhase.Standby ? v with { Identity = v.Identity?.NextGeneration() } : v);

        // The disk of the other node may have later writes, so it must not count as older than this replica.
        Seal(vm, isRepaired: true, l => l with { History = history.Diverged(), Bases = [], HasFlushes = true }, boot: "");
    }

    /// <summary>Stores that the replica is complete and flushed.</summary>
    /// <param name="isRepaired">Whether an earlier failure does not count any more.</param>
    /// <param name="boot">As <see cref="FlushMark.Boot"/>. Null for the present one.</param>
    private void Seal(VmRecord vm, bool isRepaired, Func<DiskLabel, DiskLabel> change, string? boot = null) => table.Change(vm, present =>
    {
        DiskLabel label = change((isRepaired || IsSound(present) ? LabelOf(present, vm) : null) ?? throw Missing(vm.Id));
        _labels.Write(present, label with { Role = DiskRole.Copy, ComparedAt = label.ComparedAt ?? time.GetUtcNow() });
        if (isRepaired)
        {
            _failed.TryRemove(vm.Id, out _);
        }

        var mark = new FlushMark(boot ?? Host.Current.BootId, label.History!.Last.Id, label.History.Last.Flush);
        return present with { Protection = present.Protection! with { FlushedSinceBoot = mark.ToString() } };
    });

    /// <exception cref="IOException">The labels cannot be written, or are not those of this replica any more.</exception>
    private void Relabel(VmRecord vm, Func<DiskLabel, DiskLabel> change) => table.Change(now =>
    {
        DiskLabel label = (now.Find(vm.Name) is { } present ? LabelOf(present, vm) : null)
            ?? throw new IOException($"the replica of VM '{vm.Name}' has lost its label");
        _labels.Write(vm, change(label with { FlushedAt = label.FlushedAt is { } flushed ? Latest(vm, flushed) : null }));
        return null;
    });

    private DateTimeOffset Latest(VmRecord vm, DateTimeOffset flushed) => _confirmedAt.GetValueOrDefault(vm.Id) is var at && at > flushed ? at : flushed;

    /// <summary>Returns the label of a replica, unless the record has become that of another replica.</summary>
    private DiskLabel? LabelOf(VmRecord present, VmRecord expected) =>
        present.Id == expected.Id && present.Phase == VmPhase.Standby
        && present.Protection?.Copy == expected.Protection?.Copy && present.Disks.SequenceEqual(expected.Disks)
        && _labels.Common(present) is { Role: DiskRole.Copy or DiskRole.OutdatedCopy } label ? label : null;

    private DiskLabel? SoundLabel(VmRecord vm)
    {
        if (_failed.ContainsKey(vm.Id) || FlushMark.Parse(vm.Protection?.FlushedSinceBoot) is not { } mark || _labels.Of(vm) is not { } label)
        {
            return null;
        }

        bool Counts(DiskLabel l) => l.Role == DiskRole.Copy && mark.IsReachedBy(l.History);
        return Counts(label) && _labels.AllInStorages(vm, Counts) && (label.HasFlushes || IsAtRest(label) || IsOfThisBoot(vm))
            && _store.Of(vm).All(disk => CopyLabels.IsIntact(label, disk)) ? label : null;
    }

    private bool IsIntact(VmRecord vm, DiskLabel label) => DisksOf(vm).Values.Count(disk => CopyLabels.IsIntact(label, disk)) == vm.AllDisks.Length;

    /// <summary>Whether a sound replica also has the writes that were answered and not flushed.</summary>
    private static bool IsOfThisBoot(VmRecord vm) => FlushMark.Parse(vm.Protection?.FlushedSinceBoot) is { Boot: [_, ..] boot } && boot == Host.Current.BootId;

    /// <exception cref="IOException">The flush has failed. This is final, because Linux reports the error only once.</exception>
    private void Flush(VmRecord vm)
    {
        try
        {
            foreach (Disk disk in DisksOf(vm).Values)
            {
                disk.Flush();
            }
        }
        catch (IOException)
        {
            Fail(vm);
            throw;
        }
    }

    /// <summary>
    /// Records that the replica may lack a write. It counts again only after the other node has sent everything since the last good
    /// flush.
    /// </summary>
    private void Fail(VmRecord vm)
    {
        _failed[vm.Id] = true;
        table.Change(vm, v => v is { Phase: VmPhase.Standby, Protection: { } p } ? v with { Protection = p with { FlushedSinceBoot = null } } : v);
    }

    /// <summary>Returns the files of the replica that are there, by the names of their disks.</summary>
    private Dictionary<string, Disk> DisksOf(VmRecord vm) =>
        _store.Of(vm).Where(d => d.Exists && (d.IsBoot || _store.IsClaimed(vm, d.Spec))).ToDictionary(d => d.Name, StringComparer.Ordinal);

    /// <exception cref="RefusedException">The replica is not open, or this node is about to take the VM over.</exception>
    private ReplicationAccess AccessOf(UInt128 id)
    {
        lock (_replacing)
        {
            ReplicationAccess access = _accesses.GetValueOrDefault(id) ?? throw Missing(id);
            if (_proposed.TryGetValue(id, out ulong index))
            {
                // After a failover, the old node must not complete another write.
                if (catalog.Current.Current.View.Protections.GetValueOrDefault(id) is not { } row || row.ChangedIndex == index || row.Owner == self.Id)
                {
                    throw Missing(id);
                }

                // The other node has removed the claim.
                _accesses[id] = access = new ReplicationAccess();
                _proposed.TryRemove(id, out _);
            }

            return access;
        }
    }

    private bool IsIdle(UInt128 id, IEnumerable<string> disks) =>
        _accesses.GetValueOrDefault(id) is { } access && !disks.Any(disk => access.AreUsed(disk));

    private static bool IsAtRest(DiskLabel label) => label.Bases is { Count: > 0 } bases && bases.Values.All(DiskStamp.Is);

    private VmRecord Find(UInt128 id, UInt128 copy) =>
        table.Current.Current.Records.Values.FirstOrDefault(v => v.Id == id && v.Phase == VmPhase.Standby && v.Protection?.Copy == copy) ?? throw Missing(id);

    private RefusedException Unwritable(VmRecord vm, Exception cause) =>
        Errors.Precondition(
            $"node {self.Name} cannot write the replica of VM '{vm.Name}': {cause.Message}",
            Remedy.Run($"df {directories.Of(vm).Root}"));

    private RefusedException Missing(UInt128 id) =>
        Errors.NotFound($"node {self.Name} does not have this replica of the VM with the id {id:x32}", Remedy.ListVms);
}
