using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Ledger;
using Kcore.Daemon.Ledger.Requests;
using Kcore.Daemon.Ledger.State;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Storage;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Moves;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Kcore.Netlink.Virtualization;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>
/// Keeps copies of the disks of VMs that run on other nodes, and starts such a VM on this node if the other one fails. <see cref="ProtectionRules"/> decides when.
/// </summary>
internal sealed class VmStandby(
    LocalNode self, CatalogHub catalog, VmTable table, VmDirectories directories, VmDisks disks, VmRunner runner, ConsoleHub consoles, VmArrivals arrivals, VmNics own, MoveService nics, ConfirmedCatalog log, ProposalClient proposals)
{
    /// <summary>How often the rules are asked while the other node may have failed. Its failure must be noticed soon.</summary>
    private static readonly TimeSpan Look = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LogPatience = TimeSpan.FromSeconds(5);

    /// <summary>How many disks of one node can have their copies here. Each needs a connection, of which this node accepts 24, and other requests need some of them.</summary>
    private const int DisksOfOneNode = 20;

    private readonly DiskFiles _further = new(directories);
    private readonly ConcurrentDictionary<UInt128, Claimed> _claims = [];
    private readonly ConcurrentDictionary<UInt128, CopyAccess> _accesses = [];

    /// <summary>The log index of the row when this node proposed to take a VM over. Until the row changes, nobody may write the copy.</summary>
    private readonly ConcurrentDictionary<UInt128, ulong> _proposed = [];

    /// <summary>Held while an access is replaced. The disks of a VM connect at the same time, and must have the same one, because a takeover ends only this one.</summary>
    private readonly Lock _replacing = new();

    /// <summary>Performs the next step for a copy.</summary>
    /// <param name="vm">A VM in the phase <see cref="VmPhase.Standby"/>.</param>
    /// <returns>Maximum time to wait before the next call.</returns>
    public async Task<TimeSpan> TurnAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        if (!_accesses.ContainsKey(vm.Id) || local.Status.Current is not { Process: null, Prepared: null })
        {
            await EndAsync(vm, local, token);
            _accesses.TryAdd(vm.Id, new CopyAccess());
        }

        CatalogSnapshot now = catalog.Current.Current;
        ProtectionFact? row = now.View.Protections.GetValueOrDefault(vm.Id);
        bool isHeard = row is not null && now.Gossip.Members.Find(row.Owner) is { Status: MemberStatus.Alive };
        switch (ProtectionRules.Next(new CopySituation(self.Id, row, IsSound(vm), isHeard, BootTime.Now, ClaimedSince(row))))
        {
            case CopyStep.Rest or CopyStep.Claim or CopyStep.TakeOver when row is not null && now.View.Removals.ContainsKey(row.Owner):
                // Nobody can return the VM any more, and its NICs cannot be taken over. The next turns keep its disk.
                table.Change(vm, v => v.Protection is { } p && !row.IsComplete ? v with { Protection = p with { FlushedSinceBoot = null } } : v);
                await ProposeAsync(new LedgerCommand.EndProtection(vm.Id, row.ChangedIndex), token);
                return TimeSpan.Zero;
            case CopyStep.Claim:
                await ProposeAsync(ProtectionRules.Command(CopyStep.Claim, row!, []), token);
                local.Event("VmClaimed", $" is about to start on node {self.Name}, because node {now.NameOf(row!.Owner)} is silent");
                return Look;
            case CopyStep.TakeOver:
                // If the power fails after the answer of the log, the copy must have every write that was answered.
                CopyAccess access;
                lock (_replacing)
                {
                    _proposed[vm.Id] = row!.ChangedIndex;
                    access = _accesses[vm.Id];
                }

                await access.EndAsync();
                Flush(vm);
                await ProposeAsync(ProtectionRules.Command(CopyStep.TakeOver, row, await PrepareNicsAsync(vm, token)), token);
                return TimeSpan.Zero;
            case CopyStep.Promote:
                return await PromoteAsync(vm, local, token);
            case CopyStep.Drop:
                return await DropAsync(vm, local, row, token);
            default:
                if (row is { IsClaimed: true } && row.Copy == self.Id)
                {
                    // The devices exist by the time when the log gives the VM to this node.
                    await PrepareNicsAsync(vm, token);
                }

                return Look;
        }
    }

    /// <summary>Serves <see cref="ICopyHost.AnnounceAsync"/>.</summary>
    /// <returns>Whether this node had the copy already.</returns>
    /// <exception cref="RefusedException">This node cannot keep the copy, or lacks one of the <paramref name="bases"/>.</exception>
    public async Task<bool> ReceiveAsync(
        NodeId from, VmRecord vm, ImmutableArray<long> dataBytes, IReadOnlyCollection<string> bases, byte[] uefiVariables, Architecture architecture, CancellationToken token)
    {
        UInt128 copy = vm.Protection?.Copy ?? throw Missing(vm.Id);
        if (catalog.Current.Current.View.Protections.GetValueOrDefault(vm.Id) is not { } row || row.Owner != from || row.Copy != self.Id)
        {
            throw new RefusedException(ErrorCode.Unavailable, $"node {self.Name} does not know yet that it keeps the copy of VM '{vm.Name}'", ["the command can be repeated"], $"kctl describe vm {vm.Name}");
        }

        HypervisorKind kind = await arrivals.CheckAsync(vm, architecture, token);
        VmFiles files = directories.Of(vm.Name);
        ImmutableArray<VmDisk> placed = [.. vm.Disks.Select(_further.Place)];
        Array.ForEach([.. placed.Select(d => d.Storage).Where(s => s is not null).Distinct()], s => _further.CheckStorage(s, table.Current.Current));
        bool isSame = false;
        table.Change(now =>
        {
            VmRecord? present = now.Find(vm.Name);
            if (present is null)
            {
                disks.SetAside(vm);
            }
            else if (present.Id != vm.Id || present.Phase != VmPhase.Standby)
            {
                throw new RefusedException(
                    ErrorCode.AlreadyExists, $"node {self.Name} has another VM '{vm.Name}'", ["--copy-on can name another node"], $"kctl describe vm {vm.Name}@{self.Name}");
            }

            int others = now.Records.Values.Where(v => v.Phase == VmPhase.Standby && v.Id != vm.Id && v.Protection?.Peer == from).Sum(v => 1 + v.Disks.Length);

            // A copy that is here already must always learn the present configuration of its VM.
            int had = present is { Protection: { } held } && held.Copy == copy ? 1 + present.Disks.Length : 0;
            if (!placed.IsEmpty && 1 + placed.Length > Math.Max(had, DisksOfOneNode - others))
            {
                throw new RefusedException(
                    ErrorCode.ResourceExhausted,
                    $"node {self.Name} cannot copy the {1 + placed.Length} disks of VM '{vm.Name}': it has copies of {others} other disks of node {catalog.Current.Current.NameOf(from)}, and the limit is {DisksOfOneNode}",
                    ["--copy-on can name another node"],
                    $"kctl describe vm {vm.Name}");
            }

            isSame = present?.Protection?.Copy == copy && File.Exists(files.Disk);
            VmDisk[] kept = [.. placed.Where(d => present is not null && IsKept(present, d))];
            if (bases.Any(b => !isSame || (b != VmDisk.Boot && kept.All(d => d.Name != b))))
            {
                // With an empty disk instead, the copy would lack everything except the latest changes.
                throw Missing(vm.Id);
            }

            // A new copy replaces the present files.
            VmDisk[] empty = [.. placed.Where(d => !isSame || !kept.Contains(d))];
            DiskSpace.Check(
                [
                    .. isSame ? [] : new[] { (directories.Data, dataBytes[0] - (File.Exists(files.Disk) ? SparseFile.UsedBytes(files.Disk) : 0)) },
                    .. placed.Zip(dataBytes.Skip(1)).Where(d => empty.Contains(d.First)).Select(d => (_further.RootOf(d.First.Storage), d.Second - SparseFile.UsedBytes(_further.PathOf(vm.Name, d.First)))),
                ],
                $"a copy of the disk of VM '{vm.Name}' on node {self.Name}",
                isForGuests: true);
            if (present is not null)
            {
                DeleteCopies(present, present.Disks.Where(d => !placed.Except(empty).Any(p => IsSame(p, d))));
            }

            // These belong to an earlier VM of this name.
            foreach (DiskFile other in _further.Of(vm.Name).Where(f => empty.Any(d => (d.Name, d.Storage) == (f.Name, f.Storage))))
            {
                _further.Keep(other, _further.KeptNameOf(vm.Name, other.Name));
            }

            VmRecord next = vm with
            {
                Phase = VmPhase.Standby,
                Hypervisor = kind,
                Move = null,
                Continued = null,

                // The files are only on the other node. If this one takes the VM over, its drives are empty, and it can move.
                Isos = [],
                Disks = placed,

                // With other disks than before, the copy counts only when it is complete again.
                Protection = new VmProtection(from, copy) { FlushedSinceBoot = isSame && empty.Length == 0 && placed.Length == present!.Disks.Length ? present.Protection!.FlushedSinceBoot : null },
            };
            MakeFiles(next, files, isEmpty: !isSame, uefiVariables);
            return next;
        });
        return isSame;
    }

    /// <summary>Serves the copy of a disk until the other node disconnects, or until the VM belongs to this node.</summary>
    /// <param name="name">The name of the disk.</param>
    /// <param name="accept">Returns the connection to the client.</param>
    /// <exception cref="RefusedException">This node does not have the copy.</exception>
    public async Task ServeAsync(UInt128 id, UInt128 copy, string name, Func<Task<Stream>> accept, CancellationToken token)
    {
        VmRecord vm = Find(id, copy);
        CopyAccess access = AccessOf(id);
        string path = name == VmDisk.Boot ? directories.Of(vm.Name).Disk : vm.Disks.FirstOrDefault(d => d.Name == name && _further.HasCopy(vm, d)) is { } further ? _further.PathOf(vm.Name, further) : throw Missing(id);
        using SafeFileHandle disk = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        bool isServed = await access.TryUseAsync(
            name,
            async ended =>
            {
                await using Stream client = await accept();
                try
                {
                    await new CopyServer(disk, RandomAccess.GetLength(disk), IsSound(Find(id, copy))).ServeAsync(client, ended);
                }
                catch (IOException)
                {
                    // The copy lacks a write from now on. This must be stored before the other node learns it from the end of the connection.
                    table.Change(vm, v => v.Protection is { } p ? v with { Protection = p with { FlushedSinceBoot = null } } : v);
                    throw;
                }
            },
            token);
        if (!isServed)
        {
            throw Missing(id);
        }
    }

    /// <summary>Serves <see cref="ICopyHost.CompleteAsync"/>.</summary>
    /// <param name="further">The names of all further disks of the VM.</param>
    /// <exception cref="RefusedException">This node does not have the copy.</exception>
    public void Complete(UInt128 id, UInt128 copy, IReadOnlyCollection<string> further)
    {
        VmRecord vm = Find(id, copy);
        if (!vm.Disks.Select(d => d.Name).Order(StringComparer.Ordinal).SequenceEqual(further.Order(StringComparer.Ordinal)))
        {
            throw Missing(id);
        }

        if (_accesses.GetValueOrDefault(id)?.AreUsed([VmDisk.Boot, .. further]) != true)
        {
            // This node or its daemon has started again meanwhile, so writes may be missing.
            throw new RefusedException(ErrorCode.FailedPrecondition, $"the copy of VM '{vm.Name}' on node {self.Name} has lost its connection", next: $"kctl describe vm {vm.Name}");
        }

        Flush(vm);
        table.Change(vm, v => v.Protection is { } p && p.Copy == copy && v.Disks.SequenceEqual(vm.Disks) ? v with { Protection = p with { FlushedSinceBoot = HostBoot.Id } } : throw Missing(id));
    }

    /// <summary>Removes what is left if this node has run the VM until now. Nobody else may write the disk when the copy begins.</summary>
    private async Task EndAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        VmFiles files = directories.Of(vm.Name);
        await runner.KillAsync(vm, files, token);
        consoles.Forget(vm.Name);
        await local.CloseMonitorAsync();
        await runner.RemoveAsync(vm, table.Current.Current.Records.Values, token);
        OwnFiles.DeleteUnfinished(files);

        // The other node does not have them, and this one deletes its files when the copy is of no use any more.
        if (disks.KeepSnapshots(vm) is { IsEmpty: false } kept)
        {
            local.Event("VmSnapshotsKept", $" is on another node now, and node {self.Name} has kept its snapshots as files: {string.Join(", ", kept)}");
        }

        local.Report(_ => new VmStatus(VmState.Moving));
    }

    private void Flush(VmRecord vm)
    {
        foreach (string path in vm.Disks.Select(d => _further.HasCopy(vm, d) ? _further.PathOf(vm.Name, d) : throw Missing(vm.Id)).Prepend(directories.Of(vm.Name).Disk))
        {
            using (SafeFileHandle disk = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite))
            {
                FileSync.Flush(disk);
            }

            DirectorySync.Flush(Path.GetDirectoryName(path)!);
        }
    }

    /// <summary>Whether two records mean the same disk, which was not detached meanwhile.</summary>
    private static bool IsSame(VmDisk one, VmDisk other) => (one.Name, one.AttachedAt, one.Storage) == (other.Name, other.AttachedAt, other.Storage);

    /// <summary>Whether this node has an earlier state of a further disk.</summary>
    /// <exception cref="RefusedException">The file system of the disk is probably not mounted. It would hide a new file later, and show the old one.</exception>
    private bool IsKept(VmRecord present, VmDisk disk)
    {
        if (!present.Disks.Any(d => IsSame(d, disk)))
        {
            return false;
        }

        bool isThere = HasFile(present, disk);
        return isThere || disk.Storage is null || _further.IsClaimed(present, disk) ? isThere : throw new RefusedException(
            ErrorCode.FailedPrecondition,
            $"the copy of disk '{disk.Name}' is missing on node {self.Name}, so the file system of its storage '{disk.Storage}' is probably not mounted",
            ["if the copy is lost, the VM gets a new one when you end its protection and protect it again"],
            $"kctl set vm {present.Name} --protect=false");
    }

    /// <summary>Whether a further disk is on this node. While a node has a VM, its record is enough, because nodes label the disks only when the VM leaves.</summary>
    private bool HasFile(VmRecord present, VmDisk disk) => _further.HasCopy(present, disk) || (present.Protection?.Copy == 0 && File.Exists(_further.PathOf(present.Name, disk)));

    /// <summary>Deletes copies of further disks that the node of the VM has, or that it has detached and keeps.</summary>
    private void DeleteCopies(VmRecord vm, IEnumerable<VmDisk> old)
    {
        VmRecord here = vm with { Disks = [.. old.Where(d => (d.Storage is null || directories.Storages.ContainsKey(d.Storage)) && HasFile(vm, d))] };
        _further.Claim(here);
        _further.DeleteCopies(here);
    }

    /// <exception cref="RefusedException">This node is about to take the VM over.</exception>
    private CopyAccess AccessOf(UInt128 id)
    {
        lock (_replacing)
        {
            if (_proposed.TryGetValue(id, out ulong index))
            {
                if (catalog.Current.Current.View.Protections.GetValueOrDefault(id)?.ChangedIndex == index)
                {
                    throw Missing(id);
                }

                // The other node has removed the claim.
                _accesses[id] = new CopyAccess();
                _proposed.TryRemove(id, out _);
            }

            return _accesses.GetValueOrDefault(id) ?? throw Missing(id);
        }
    }

    private bool IsSound(VmRecord vm) => vm.Protection?.FlushedSinceBoot is { Length: > 0 } boot && boot == HostBoot.Id && vm.Disks.All(d => _further.HasCopy(vm, d));

    /// <summary>Returns when this process has first seen the present claim in the log. Null if there is no claim.</summary>
    private TimeSpan? ClaimedSince(ProtectionFact? row)
    {
        if (row is not { IsClaimed: true })
        {
            return null;
        }

        return _claims.AddOrUpdate(row.Vm, _ => new Claimed(row.ChangedIndex, BootTime.Now), (_, known) => known.Index == row.ChangedIndex ? known : new Claimed(row.ChangedIndex, BootTime.Now)).Since;
    }

    private void MakeFiles(VmRecord vm, VmFiles files, bool isEmpty, byte[] uefiVariables)
    {
        VmDisks.MakeDirectory(files);
        disks.ClaimAll(vm);
        Array.ForEach([.. vm.Disks], d => _further.Create(vm.Name, d));
        using (var disk = new SparseFile(files.Disk))
        {
            if (isEmpty)
            {
                disk.Clear();
            }

            disk.Skip(Math.Max(0, (vm.DiskBytes ?? 0) - disk.Length));
            disk.Flush();
        }

        UefiVariables.Unpack(uefiVariables, files.FirmwareVariables);
    }

    /// <summary>Prepares the NICs for their hand-over. Those that are prepared already stay so.</summary>
    private Task<ImmutableArray<MoveId>> PrepareNicsAsync(VmRecord vm, CancellationToken token)
    {
        // The other node may have failed before it sent the last change of the list, and no command may name a NIC that does not exist.
        CatalogView view = catalog.Current.Current.View;
        bool Exists(VmNic nic) => view.Nics.Any(n => n.Fact.Name == vm.Name && view.NetworksByUid.GetValueOrDefault(n.Fact.Network)?.Name == nic.Network);
        return nics.PrepareAsync(vm.Name, (vm.Nics.Any(Exists) ? vm.Nics.Where(Exists) : vm.Nics).Select(n => n.Network), self.Id, force: true, token);
    }

    private async Task<TimeSpan> PromoteAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        // After a restart, the catalog may be old and name this node as the owner from an earlier time.
        ConfirmedView confirmed = await log.ReadAsync(ConfirmedCatalog.Patience, token);
        if (confirmed.Doubt is not null || confirmed.Snapshot.View.Protections.GetValueOrDefault(vm.Id) is not { IsComplete: false } row || row.Owner != self.Id)
        {
            return Look;
        }

        // From now on, the old node cannot complete a write, even if it wakes up later.
        await _accesses.GetOrAdd(vm.Id, _ => new CopyAccess()).EndAsync();
        VmNic[] present = [.. vm.Nics.Zip(own.Of(vm)).Where(n => n.Second is not null).Select(n => n.First)];
        table.Change(vm, v => (v.IsWanted ? v.Started() : v) with
        {
            Phase = VmPhase.Ready,

            // As for PrepareNicsAsync. The VM could not start without one of its NICs, except those that it does not have yet.
            Nics = present.Length > 0 ? [.. v.Nics.Where(n => n.Stage == VmNicStage.Joining || present.Contains(n))] : v.Nics,
            Protection = new VmProtection(row.Copy, Uid.NewRandom()) { IsAlone = true, IsChosen = v.Protection?.IsChosen ?? false },
        });
        _accesses.TryRemove(vm.Id, out _);
        _claims.TryRemove(vm.Id, out _);
        local.Report(s => s with { State = VmState.Starting, Reason = null });
        local.Event("VmTakenOver", $" {(vm.IsWanted ? "starts" : "is now")} on node {self.Name} with the copy of its {(vm.Disks.IsEmpty ? "disk" : "disks")}, because node {confirmed.Snapshot.NameOf(row.Copy)} has failed");
        return TimeSpan.Zero;
    }

    /// <summary>Removes a copy that is of no use any more. If the node of the VM was removed from the cluster, the copy may be the only disk, so it is kept.</summary>
    private async Task<TimeSpan> DropAsync(VmRecord vm, LocalVm local, ProtectionFact? seen, CancellationToken token)
    {
        ConfirmedView confirmed = await log.ReadAsync(ConfirmedCatalog.Patience, token);
        if (confirmed.Doubt is not null || confirmed.Snapshot.View.Protections.GetValueOrDefault(vm.Id) != seen)
        {
            return Look;
        }

        await _accesses.GetOrAdd(vm.Id, _ => new CopyAccess()).EndAsync();
        bool isLast = vm.Protection?.Peer is { } peer && confirmed.Snapshot.View.Removals.ContainsKey(peer) && seen is null;
        bool isSound = IsSound(vm);
        string kept = disks.KeptPathOf(vm);
        table.Change(now =>
        {
            // The VM may be moving to this node.
            if (now.Find(vm.Name) is { Phase: VmPhase.Standby } present && present.Id == vm.Id)
            {
                if (!isLast)
                {
                    DeleteCopies(vm, vm.Disks);
                }

                disks.Remove(vm with { KeepDisk = isLast });
            }

            return null;
        });
        table.Remove(vm, VmPhase.Standby);
        if (isLast)
        {
            local.Event("VmCopyKept", $": its node was removed from the cluster, and node {self.Name} has kept the {(isSound ? "" : "incomplete ")}copy of its disk: {kept}{(vm.Disks.IsEmpty ? "" : "; kctl get disks lists the further disks")}");
        }

        _accesses.TryRemove(vm.Id, out _);
        return TimeSpan.Zero;
    }

    private async Task ProposeAsync(LedgerCommand command, CancellationToken token)
    {
        await proposals.ProposeAsync(command, LogPatience, token);

        // The next turn needs the result. If the command was refused, the other node has changed the row meanwhile.
        await log.ReadAsync(ConfirmedCatalog.Patience, token);
    }

    private VmRecord Find(UInt128 id, UInt128 copy) =>
        table.Current.Current.Records.Values.FirstOrDefault(v => v.Id == id && v.Phase == VmPhase.Standby && v.Protection?.Copy == copy) ?? throw Missing(id);

    private RefusedException Missing(UInt128 id) => new(ErrorCode.NotFound, $"node {self.Name} does not have this copy of the VM with the id {id:x32}", next: "kctl get vms");

    /// <param name="Index">The log index of the claim.</param>
    private sealed record Claimed(ulong Index, TimeSpan Since);
}
