using System.Globalization;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>
/// Moves a disk of a running guest to another file. QEMU 7.2 cannot let a mirror job replace a node below the disk, so the guest is paused
/// for the switch. The job stays in QEMU until the guest continues, which tells the next daemon of an interrupted move.
/// </summary>
internal sealed class StorageMirror(QmpMonitor guest)
{
    /// <summary>Precedes the name of the disk in the names of the job and of its target.</summary>
    private const string Prefix = "store";

    /// <summary>Precedes a number in the name of a file node. QEMU closes only nodes without a name by itself.</summary>
    private const string FilePrefix = "file-";

    /// <summary>Copies a disk to an empty file of its size. The file then gets each further write, but no flush.</summary>
    /// <param name="bytesPerSecond">Zero is no limit.</param>
    /// <exception cref="IOException">The copy has failed. The guest is not affected.</exception>
    public async Task CopyAsync(Disk disk, string file, long bytesPerSecond, Action<TransferProgress> report, CancellationToken token)
    {
        string name = disk.Own(Prefix);
        var progress = new MirrorProgress(disk);

        // With high availability, the source is a quorum, which reports no holes.
        JsonObject target = FileNode(name, file);
        target["detect-zeroes"] = "unmap";
        await guest.ExecuteAsync("blockdev-add", target, token);
        await guest.Mirrors.BeginAsync(name, disk, name, copiesAll: true, bytesPerSecond, token);
        await guest.Mirrors.UntilAsync(
            jobs =>
            {
                MirrorJob job = Working(jobs, name);
                (long done, long total) = progress.Of(job);
                report(new TransferProgress($"disk {disk.Name}", done, total));
                return job.IsReady;
            },
            token);
    }

    /// <summary>Pauses the guest, and ends the copy with a flushed file that equals the disk.</summary>
    /// <inheritdoc cref="CopyAsync" path="/exception"/>
    public async Task PauseAsync(Disk disk, CancellationToken token)
    {
        string name = disk.Own(Prefix);
        await guest.PauseAsync(token);
        await CheckPausedAsync(token);
        Working(await guest.Mirrors.ListAsync(token), name);
        await guest.Mirrors.CompleteAsync(name, token);
        await guest.Mirrors.UntilAsync(jobs => jobs.All(j => j.Id != name || j.HasEnded), token);
        MirrorJob? ended = Array.Find(await guest.Mirrors.ListAsync(token), j => j.Id == name);
        if (ended is not { Error: null })
        {
            throw new IOException(ended?.Error ?? "the copy was ended");
        }
    }

    /// <exception cref="IOException">The guest can write, or its hypervisor has ended.</exception>
    public async Task CheckPausedAsync(CancellationToken token)
    {
        // A suspended guest can wake up at any time.
        string state = await guest.RunStateAsync(token);
        if (state is not ("paused" or "io-error"))
        {
            throw new IOException($"the guest cannot be paused, because it is {state}");
        }
    }

    /// <summary>Ends a move at any step. The guest continues with the files that the disks have now. Idempotent.</summary>
    /// <param name="isHeld">Whether somebody else has paused the guest, and continues it.</param>
    /// <exception cref="IOException">The guest may still use the wrong file, so nobody may continue it.</exception>
    public async Task EndAsync(DiskSet disks, Func<bool> isHeld, CancellationToken token)
    {
        foreach (MirrorJob job in (await guest.Mirrors.ListAsync(token)).Where(j => IsOwn(j.Id)))
        {
            await guest.Mirrors.AbortAsync(job.Id, token);
            await guest.Mirrors.UntilAsync(jobs => jobs.All(j => j.Id != job.Id || j.HasEnded), token);
            await guest.Blocks.RemoveAsync(job.Id, token);
            foreach (Disk disk in disks.Where(d => d.Own(Prefix) == job.Id))
            {
                await UseAsync(disk, token);
            }

            if (await guest.RunStateAsync(token) == "paused" && !isHeld())
            {
                await guest.ContinueAsync(token);
            }

            await guest.Mirrors.DismissAsync(job.Id, token);
        }

        await CloseUnusedAsync(token);
    }

    /// <summary>Closes the files of moves that no disk and no job uses.</summary>
    public async Task CloseUnusedAsync(CancellationToken token)
    {
        foreach (BlockNode node in await guest.Blocks.NodesAsync(token))
        {
            if (IsOwn(node.Name) || IsNamedFile(node))
            {
                await guest.Blocks.TryRemoveAsync(node.Name, token);
            }
        }
    }

    private static bool IsOwn(string name) => name.StartsWith(Prefix + "-", StringComparison.Ordinal);

    private static bool IsNamedFile(BlockNode node) => node.Name.StartsWith(FilePrefix, StringComparison.Ordinal);

    private static MirrorJob Working(MirrorJob[] jobs, string name)
    {
        MirrorJob? job = Array.Find(jobs, j => j.Id == name);
        return job is { HasEnded: false } ? job : throw new IOException(job?.Error ?? "the copy was ended");
    }

    private async Task UseAsync(Disk disk, CancellationToken token)
    {
        BlockNode[] nodes = await guest.Blocks.NodesAsync(token);
        BlockNode? open = Array.Find(nodes, n => n.File == disk.Path);
        if (open is not null && !IsNamedFile(open))
        {
            // The guest has had this file since it got the disk.
            return;
        }

        string node = open?.Name ?? Enumerable.Range(0, nodes.Length + 1)
            .Select(number => FilePrefix + number.ToString(CultureInfo.InvariantCulture))
            .First(free => nodes.All(n => n.Name != free));
        await (open is null ? guest.ExecuteAsync("blockdev-add", FileNode(node, disk.Path), token) : Task.CompletedTask);
        await guest.Graph.UseAsync([(disk, node)], token);
    }

    private static JsonObject FileNode(string node, string file)
    {
        JsonObject options = HotPlug.FileNode(file, Host.Files.HasDirectIo(file));
        (options["node-name"], options["discard"]) = (node, "unmap");
        return options;
    }
}
