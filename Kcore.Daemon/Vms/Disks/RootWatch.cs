using System.Collections.Concurrent;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>Inspects the root of a storage, or the directory of VMs.</summary>
/// <param name="Epoch">That of this node, as in <see cref="RootMark"/>.</param>
internal sealed record RootInspection(string? Storage, uint Epoch);

/// <summary>
/// Marks all roots after the start of the daemon, so that <see cref="SharedRoots"/> reports a shared one before a disk needs it. Repeats
/// this for roots in use, because a share can be mounted late. Each step has a thread of its own, so a share that hangs delays no other.
/// </summary>
internal sealed class RootWatch(
    LocalNode self, ICatalog catalog, VmTable table, VmDirectories directories, SharedRoots roots, TimeProvider time, ILogger logger)
    : Reconciler<RootInspection>("the marks in the directories of disks", time, logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private readonly DiskStore _store = new(directories);
    private readonly ConcurrentDictionary<RootInspection, TimeSpan> _doneAt = [];

    protected override int AtOnce => int.MaxValue;

    protected override IEnumerable<RootInspection> Plan(Watch read)
    {
        uint? epoch = EpochIn(read.Read(catalog.Current, EpochIn));
        if (epoch is null)
        {
            yield break;
        }

        // The drive of an unused storage may sleep. DriveWatch keeps the others awake anyway.
        HashSet<string?> used = [null, .. read.Read(table.Current).Records.Values.SelectMany(_store.StoragesOf)];
        foreach (string? storage in _store.Storages)
        {
            var step = new RootInspection(storage, epoch.Value);
            bool isDone = _doneAt.TryGetValue(step, out TimeSpan last);
            if (isDone && !used.Contains(storage))
            {
                continue;
            }

            TimeSpan left = last + Interval - Now;
            if (isDone && left > TimeSpan.Zero)
            {
                read.Within(left);
            }
            else
            {
                yield return step;
            }
        }
    }

    protected override async Task<StepFailure?> DoAsync(RootInspection step, CancellationToken token)
    {
        try
        {
            await Host.Current.Drives.RunAsync(_store.RootOf(step.Storage), () => InspectIfMounted(step.Storage)).WaitAsync(token);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // DriveWatch reports a drive that fails, and each use of the root inspects it again.
        }

        _doneAt[step] = Now;
        return null;
    }

    /// <summary>Kcore writes nothing into a mount point that still waits for its file system.</summary>
    private NodeId[] InspectIfMounted(string? storage)
    {
        VmSet known = table.Current.Current;
        bool waits = _store.SeemsUnmounted(storage, known) || _store.SeemsUnmountedForReplicas(storage, known)
            || new StorageRoot(_store, storage).AwaitedMount(known) is not null;
        return waits ? [] : roots.Inspect(storage);
    }

    private uint? EpochIn(CatalogSnapshot now) => now.Gossip.Members.Find(self.Id)?.Epoch;
}
