using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>Collects the storages of all nodes, with their space.</summary>
internal sealed class StorageLists(
    LocalNode self, VmDirectories directories, VmTable table, CatalogHub catalog, NodeSurvey survey, TimeProvider time)
{
    /// <summary>Shorter than the limit of a survey, so that a drive that hangs does not hide the other storages of its node.</summary>
    private static readonly TimeSpan ReadLimit = TimeSpan.FromSeconds(3);

    private readonly DiskStore _disks = new(directories);

    /// <summary>
    /// A read that hangs cannot be cancelled. Later requests wait for the same one, so that each storage blocks one thread.
    /// </summary>
    private readonly ConcurrentDictionary<string, Lazy<Task<StorageInfo>>> _reads = new(StringComparer.Ordinal);

    /// <param name="isLocal">Asks no other node.</param>
    public async Task<StorageReport> ListAsync(bool isLocal, ApiCaller? caller, CancellationToken token)
    {
        if (isLocal)
        {
            return await OwnAsync(token);
        }

        CatalogSnapshot now = catalog.Current.Current;
        IEnumerable<Member> servers = now.Surveyed.Where(m => !now.IsWitness(m.Id));
        ImmutableArray<NodeReply<StorageReport>> replies = await survey.AskAsync(
            servers, Routes.Storages + "?local=true", ApiMessage.JsonOf<StorageReport>(), OwnAsync, caller, token);
        return new StorageReport(
            [.. replies.SelectMany(reply => reply.Answer?.Storages ?? [])],
            [.. replies.Select(r => r.Failure).OfType<string>()]);
    }

    private async Task<StorageReport> OwnAsync(CancellationToken token) =>
        new([.. await Task.WhenAll(_disks.Storages.Select(storage => ReadAsync(storage, token)))], []);

    private async Task<StorageInfo> ReadAsync(string? storage, CancellationToken token)
    {
        StorageInfo info = new(storage ?? StorageUsage.Default, self.Name, _disks.RootOf(storage));
        Lazy<Task<StorageInfo>> fresh = new(() => Task.Factory.StartNew(
            () => Read(storage, info), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));
        Task<StorageInfo> read = _reads.AddOrUpdate(storage ?? "", fresh, (_, last) => last.Value.IsCompleted ? fresh : last).Value;
        return await TimeLimit.TryAsync(read.WaitAsync, ReadLimit, time, token)
            ? await read
            : info with { Reason = $"it has not answered within {ReadLimit.TotalSeconds:0} s, so its drive sleeps or hangs" };
    }

    private StorageInfo Read(string? storage, StorageInfo info)
    {
        VmSet known = table.Current.Current;
        try
        {
            // The usual directory appears with the first VM or image.
            bool isMissing = !Host.Files.DirectoryExists(info.Path) && (storage is not null || _disks.SeemsUnmountedForReplicas(storage, known));

            // Without its own file system, the directory would show the space of another one.
            return isMissing || _disks.SeemsUnmounted(storage, known) || new StorageRoot(_disks, storage).AwaitedMount(known) is not null
                ? info with { Reason = $"{info.Path} is missing or lacks its disks, so its file system is probably not mounted" }
                : info with { Space = new SpaceAccount(directories).Of(storage, known) };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return info with { Reason = e.Message };
        }
    }
}
