using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>Stores the files of a VM that moves to this node. <see cref="VmArrivals"/> decides when.</summary>
internal sealed class ArrivalFiles(
    LocalNode self, VmTable table, VmDirectories directories, VmDisks disks, DiskDisposal disposal, HeldCopy held, ReusedReplica reused)
{
    private readonly DiskStore _store = new(directories);
    private readonly DiskLabels _labels = new(directories);

    /// <summary>Checks whether each file system has space for the disks that it will get.</summary>
    /// <param name="vm">With its storages on this node.</param>
    /// <exception cref="RefusedException">A file system has too little space, or a storage is not there.</exception>
    public void CheckSpace(VmRecord vm, ImmutableArray<long> dataBytes)
    {
        string?[] storages = [.. vm.AllDisks.Select(d => d.Storage)];
        Array.ForEach(storages, s => _store.CheckStorage(s, table.Current.Current));
        bool hasCopy = table.Current.Current.Find(vm.Id) is { Phase: VmPhase.Standby or VmPhase.Arriving };
        VmRecord copy = held.Exists(vm) ? HeldCopy.Aside(vm) : vm;
        IEnumerable<long> needed = hasCopy ? dataBytes.Zip(reused.DataBytesOf(copy), (bytes, present) => Math.Max(0, bytes - present)) : dataBytes;
        DiskSpace.Check(
            storages.Zip(needed, (storage, bytes) => (_store.RootOf(storage), bytes)),
            $"VM '{vm.Name}' with its snapshots on node {self.Name}",
            isForGuests: false);
    }

    /// <summary>Names the disks that do not get the storage that the user expects.</summary>
    public ImmutableArray<string> WarningsOf(VmRecord placed) =>
    [
        .. from disk in placed.AllDisks
           where disk.MissingStorage is not null
           let cause = _store.Storages.Contains(disk.ChosenStorage)
               ? $"its replica was there; its storage is '{disk.ChosenStorage ?? StorageUsage.Default}'"
               : $"node {self.Name} has no storage '{disk.ChosenStorage}'"
           select $"disk '{disk.Name}' is in {_store.RootOf(disk.Storage)}, because {cause}",
    ];

    /// <summary>Deletes what a move that has failed has left. Idempotent.</summary>
    public void DiscardReceived(VmRecord vm)
    {
        if (!disks.Permit(vm, DiskWarrant.Unused))
        {
            held.Unshare(vm);
        }

        disposal.Discard(vm, DiskWarrant.Unused, "its label does not say that it is left from a move that failed");
    }

    /// <summary>Writes the disks and the other files of a VM. The disk from which it boots gets its name last.</summary>
    public async Task StoreAsync(VmRecord vm, CopyBases? copy, Stream body, CancellationToken token)
    {
        VmFiles files = directories.Of(vm);
        DiskSet set = _store.AttachedOf(vm);
        string variables = Disk.PendingOf(files.FirmwareVariables);

        await (vm.Move?.IsLive == true ? Task.CompletedTask : reused.CloseAsync(vm.Id));

        // Delete what an earlier transfer of this VM has left.
        DiscardReceived(vm);
        VmDisks.MakeDirectory(files);
        _labels.Write(vm, DiskLabel.Of(vm) with { Role = DiskRole.Arriving, History = vm.Move?.History ?? DiskHistory.New() });

        bool hasVariables;
        SparseFile[] others = [.. files.Others.Select(f => new SparseFile(f))];
        try
        {
            using var fresh = new NewDisks();
            if (copy is null)
            {
                fresh.AddRange(set);
            }
            else
            {
                reused.Link(vm, copy.Bases, fresh);
            }

            using var variablesFile = new SparseFile(variables);
            await DiskStream.ReceiveAsync(body, fresh.Files, variablesFile, others, token);
            hasVariables = variablesFile.Length > 0;
        }
        finally
        {
            Array.ForEach(others, f => f.Dispose());
        }

        if (hasVariables)
        {
            Host.Files.Move(variables, files.FirmwareVariables);
        }
        else
        {
            OwnFiles.Delete(variables);
        }

        foreach (string file in files.Others.Append(files.FirmwareVariables).Where(Host.Files.Exists))
        {
            if (Host.Files.LengthOf(file) == 0)
            {
                // The other node does not have this file.
                OwnFiles.Delete(file);
            }
            else
            {
                HypervisorUser.Give(file);
            }
        }

        // The disks on the other node become the copy, or a third node has it. With equal stamps, nobody needs to compare them.
        SortedDictionary<string, string> stamps = copy?.Bases ?? vm.Move?.Stamps ?? [];
        foreach (Disk disk in set.Where(d => stamps.ContainsKey(d.Name)))
        {
            DiskStamp.Give(disk.Pending, stamps[disk.Name]);
        }

        NewDisks.Commit(set.BootLast);
    }
}
