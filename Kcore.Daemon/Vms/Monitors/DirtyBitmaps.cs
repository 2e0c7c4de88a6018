using System.Collections.Immutable;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Drivers;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>The names of two moments of a disk, which the client of a backup chooses.</summary>
/// <param name="Id">The moment that is read. Its part before the dot names the series of backups, of which each needs only the one before it.</param>
/// <param name="Since">An earlier moment. The client asks which blocks have changed since then. Null for the whole disk.</param>
internal sealed partial record PointName(string Id, string? Since)
{
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static PointName? Of(string? id, string? since) => id is null ? null
        : Form().IsMatch(id) && (since is null || Form().IsMatch(since)) && id != since ? new PointName(id, since)
        : throw Errors.Invalid(
            "the name of a moment consists of two hexadecimal numbers with a dot between them, and each moment has another name");

    public bool IsOfSeries(string id) => id.Split('.')[0] == Id.Split('.')[0];

    [GeneratedRegex(@"^[0-9a-f]{8,32}\.[0-9a-f]{8,32}\z", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex Form();
}

/// <summary>A dirty bitmap of QEMU: the blocks that were written since the moment with this name.</summary>
/// <param name="Changed">The number of bytes in these blocks.</param>
internal readonly record struct DirtyBitmap(string Name, long Changed);

/// <summary>
/// Lets QEMU track which blocks the guest changes after a moment. A bitmap begins before its moment and is never reset, so it has all changes, and an interrupted backup
/// loses none. The bitmaps end with the hypervisor.
/// </summary>
/// <param name="disk">The block node of the disk.</param>
internal sealed class DirtyBitmaps(QmpMonitor guest, string disk = QemuCommand.DiskNode)
{
    /// <summary>The number of series of backups whose last moment is remembered. Each costs 2 MB of memory for each TiB of disk.</summary>
    private const int MaxSeries = 16;

    /// <summary>The size of a cluster of qcow2, which is stored completely if one byte of it differs.</summary>
    private const int BlockBytes = 64 * 1024;

    /// <summary>The granularity of the bitmaps for copies. It costs 8 MB for each TiB of disk. A smaller one would mean less to copy.</summary>
    public const int MirrorBlockBytes = 16 * 1024;

    /// <summary>Precedes the name of a copy that does not change while it is read.</summary>
    public const string Frozen = "since.";

    /// <summary>Part of the names of bitmaps that do not belong to backups (<see cref="HighAvailability.DiskMirror"/>).</summary>
    public const string Mirrored = "mirror.";

    /// <summary>Begins a bitmap. Call this before the moment.</summary>
    public async Task BeginAsync(PointName point, CancellationToken token)
    {
        foreach (string old in Superfluous(await OfBackupsAsync(token), point))
        {
            await RemoveAsync(old, token);
        }

        await AddAsync(point.Id, BlockBytes, isRecording: true, token);
    }

    /// <summary>Copies the bitmap since the earlier moment. Call this after the moment, because the copy must have all changes before it.</summary>
    /// <returns>The name of the copy. Null if QEMU does not have the bitmap, so that the whole disk must be read.</returns>
    public async Task<string?> FreezeAsync(PointName? point, CancellationToken token)
    {
        if (point?.Since is not { } since || !(await OfBackupsAsync(token)).Any(m => m.Name == since))
        {
            return null;
        }

        await CopyAsync(since, BlockBytes, token);
        return Frozen + since;
    }

    /// <summary>Removes the copies. No export may use them any more.</summary>
    public async Task EndAsync(CancellationToken token)
    {
        foreach (DirtyBitmap copy in (await OfBackupsAsync(token)).Where(m => m.Name.StartsWith(Frozen, StringComparison.Ordinal)))
        {
            await RemoveAsync(copy.Name, token);
        }
    }

    /// <summary>
    /// Returns the bitmaps that are of no use once a new one begins: those of the same series, except the one that the client names, because the others belong to older or
    /// interrupted backups. If there are too many series, the one with the most changes goes, because it saves the least.
    /// </summary>
    internal static ImmutableArray<string> Superfluous(IReadOnlyCollection<DirtyBitmap> present, PointName next)
    {
        DirtyBitmap[] others = [.. present.Where(m => !next.IsOfSeries(m.Name)).OrderBy(m => m.Changed)];
        return [.. present.Where(m => next.IsOfSeries(m.Name) && m.Name != next.Since).Concat(others.Skip(MaxSeries - 1)).Select(m => m.Name)];
    }

    /// <summary>Copies a bitmap, so that it does not change any more. The copy has the prefix <see cref="Frozen"/>.</summary>
    public async Task CopyAsync(string name, int blockBytes, CancellationToken token)
    {
        await AddAsync(Frozen + name, blockBytes, isRecording: false, token);
        await guest.ExecuteAsync("block-dirty-bitmap-merge", new JsonObject { ["node"] = disk, ["target"] = Frozen + name, ["bitmaps"] = new JsonArray(name) }, token);
    }

    /// <exception cref="IOException">The guest has lost the disk.</exception>
    public async Task<DirtyBitmap[]> AllAsync(CancellationToken token) =>
        [.. (await guest.Blocks.NodesAsync(token)).FirstOrDefault(n => n.Name == disk)?.Bitmaps ?? throw new IOException($"the guest has no disk {disk}")];

    public Task AddAsync(string name, int blockBytes, bool isRecording, CancellationToken token) => guest.ExecuteAsync(
        "block-dirty-bitmap-add", new JsonObject { ["node"] = disk, ["name"] = name, ["granularity"] = blockBytes, ["disabled"] = !isRecording }, token);

    public Task StopAsync(string name, CancellationToken token) =>
        guest.ExecuteAsync("block-dirty-bitmap-disable", new JsonObject { ["node"] = disk, ["name"] = name }, token);

    public Task RemoveAsync(string name, CancellationToken token) =>
        guest.ExecuteAsync("block-dirty-bitmap-remove", new JsonObject { ["node"] = disk, ["name"] = name }, token);

    private async Task<DirtyBitmap[]> OfBackupsAsync(CancellationToken token) => [.. (await AllAsync(token)).Where(m => !m.Name.Contains(Mirrored, StringComparison.Ordinal))];
}
