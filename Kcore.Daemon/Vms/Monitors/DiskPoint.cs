using System.Collections.Immutable;
using System.IO.Enumeration;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>
/// The disks of a running guest at one moment, as read-only exports of QEMU. A filter below each disk copies each block to a temporary file before the guest overwrites it. If
/// the temporary file cannot grow, reading fails, and the guest goes on.
/// </summary>
/// <param name="disks">The guest may lack some of the data disks.</param>
internal sealed class DiskPoint(QmpMonitor guest, VmFiles files, GuestAgent agent, DiskSet disks)
{
    /// <summary>The name of the boot disk for NBD clients (<see cref="Disks.Disk.Export"/>).</summary>
    public const string Export = "disk";

    /// <summary>The name under which NBD clients find the changes of <see cref="ExportChangesAsync"/>.</summary>
    public const string Moment = "moment";

    /// <summary>As <see cref="DiskConsistency"/>, after <see cref="BeginAsync"/>.</summary>
    public string Consistency { get; private set; } = DiskConsistency.Crash;

    private const string Changes = DirtyBitmaps.Frozen + Moment;
    private const string Before = "before";
    private const string Filter = "keeper";
    private const string Access = "access";
    private const string Point = "point";

    /// <summary>A filter below <see cref="Filter"/>, without which older versions of QEMU return wrong data.</summary>
    private const string Solid = "solid";

    /// <summary>The size of the blocks that QEMU keeps.</summary>
    private const int BlockBytes = 64 * 1024;

    /// <summary>
    /// Older versions read a block that the guest has overwritten from the present disk, if the request continues behind it (hbitmap_status in util/hbitmap.c, corrected by
    /// a4d5224c2c). They are right for single blocks. For longer requests they still find the data of the moment, as long as they do not take the block for a hole.
    /// </summary>
    private static readonly Version _isExact = new(8, 0);

    private readonly DiskExports _exports = new(guest, files);

    /// <param name="name">Names the moment, and makes the exports tell what has changed since an earlier one. Null if nobody will ask for changes.</param>
    /// <returns>The disks that QEMU exports. The guest does not have the others.</returns>
    public async Task<ImmutableArray<Disk>> BeginAsync(PointName? name, CancellationToken token)
    {
        BlockNode[] nodes = await guest.Blocks.NodesAsync(token);
        ImmutableArray<Disk> present = [.. disks.Where(d => d.IsBoot || Has(nodes, d.Node))];
        bool isExact = guest.Version >= _isExact;
        foreach (Disk disk in present)
        {
            await AddFilterAsync(disk, FileNodeIn(nodes, disk), isExact, token);
            if (name is not null)
            {
                await BitmapsOf(disk).BeginAsync(name, token);
            }
            else
            {
                await BitmapsOf(disk).AddAsync(Changes, BlockBytes, isRecording: true, token);
            }
        }

        // The moment that is read is the one when the disks begin to use the filters. One command changes all of them, and writes to any disk wait until it is done.
        bool isFrozen = await agent.FrozenAsync(guest, files.Agent, () => guest.Graph.UseAsync(present.Select(d => (d, d.Own(Filter))), token), token);
        Consistency = isFrozen ? DiskConsistency.FileSystem : DiskConsistency.Crash;
        foreach (Disk disk in present)
        {
            string? changes = await BitmapsOf(disk).FreezeAsync(name, token);
            (string access, string point) = (disk.Own(Access), disk.Own(Point));
            await guest.ExecuteAsync("blockdev-add", new JsonObject { ["driver"] = "snapshot-access", ["node-name"] = access, ["file"] = disk.Own(Filter) }, token);
            if (!isExact)
            {
                await guest.ExecuteAsync("blockdev-add", Aligned(point, access, nodes.First(n => n.Name == disk.Node).Bytes), token);
            }

            await _exports.AddAsync(point, isExact ? access : point, disk.Export, Consistency, changes, token, disk.Node);
        }

        return present;
    }

    /// <summary>
    /// Lets the export of a disk tell which blocks the guest has changed from the moment until now. The moment must have no name. This
    /// ends the connections to the export.
    /// </summary>
    public async Task ExportChangesAsync(Disk disk, CancellationToken token)
    {
        // QEMU marks a block when its request has ended, and the file may have the data before that.
        await guest.Graph.DrainAsync(disk, token);
        await BitmapsOf(disk).StopAsync(Changes, token);
        await _exports.RemoveAsync(disk.Own(Point), token);
        string node = disk.Own(guest.Version >= _isExact ? Access : Point);
        await _exports.AddAsync(disk.Own(Point), node, disk.Export, description: null, Changes, token, disk.Node);
    }

    /// <summary>Removes everything that <see cref="BeginAsync"/> makes, except the bitmap of changes. Idempotent.</summary>
    public async Task EndAsync(CancellationToken token)
    {
        BlockNode[] nodes = guest.Ended.IsCompleted ? [] : await guest.Blocks.NodesAsync(token);
        foreach (string suffix in nodes.Select(n => n.Name).Where(n => n == Before || n.StartsWith(Before + "-", StringComparison.Ordinal)).Select(n => n[Before.Length..]).ToArray())
        {
            await _exports.RemoveAsync(Point + suffix, token);
            await guest.Blocks.TryRemoveAsync(Point + suffix, token);
            await guest.Blocks.TryRemoveAsync(Access + suffix, token);

            // The guest may have lost a data disk meanwhile.
            Disk? disk = disks.FirstOrDefault(d => d.Own("") == suffix && Has(nodes, d.Node));
            await (disk is null ? Task.CompletedTask : guest.Graph.UseAsync([(disk, FileNodeIn(nodes, disk))], token));
            await guest.Blocks.TryRemoveAsync(Filter + suffix, token);
            await guest.Blocks.TryRemoveAsync(Solid + suffix, token);
            await guest.Blocks.TryRemoveAsync(Before + suffix, token);
            await (disk is null ? Task.CompletedTask : BitmapsOf(disk).EndAsync(token));
        }

        DeleteOverwritten(files);
    }

    /// <summary>Deletes what a guest has overwritten while its disks were read. No hypervisor may use these files any more.</summary>
    public static void DeleteOverwritten(VmFiles files)
    {
        static bool IsOwn(string file) => FileSystemName.MatchesSimpleExpression("overwritten*.tmp", Path.GetFileName(file), ignoreCase: false);
        foreach (string file in Host.Files.FilesIn(files.Directory).Where(IsOwn))
        {
            OwnFiles.Delete(file);
        }
    }

    private DirtyBitmaps BitmapsOf(Disk disk) => new(guest, disk.Node);

    /// <summary>Creates the filter of a disk, which does not use it yet.</summary>
    private async Task AddFilterAsync(Disk disk, string file, bool isExact, CancellationToken token)
    {
        string overwritten = Path.ChangeExtension(files.Overwritten, null) + disk.Own("") + ".tmp";
        using (HostFile kept = Host.Files.Open(overwritten, OpenMode.New))
        {
            kept.SetLength(Host.Files.LengthOf(disk.Path));
        }

        HypervisorUser.Give(overwritten);
        (string before, string solid) = (disk.Own(Before), disk.Own(Solid));
        await guest.ExecuteAsync("blockdev-add", new JsonObject { ["driver"] = "file", ["node-name"] = before, ["filename"] = overwritten, ["discard"] = "unmap" }, token);
        if (!isExact)
        {
            // The guest's zeros must not become holes. QEMU writes them as data if a node does not support anything else.
            await guest.ExecuteAsync(
                "blockdev-add",
                new JsonObject { ["driver"] = "blkdebug", ["node-name"] = solid, ["image"] = file, ["inject-error"] = new JsonArray(Unsupported("write-zeroes"), Unsupported("discard")) },
                token);
        }

        await guest.ExecuteAsync(
            "blockdev-add",
            new JsonObject { ["driver"] = "copy-before-write", ["node-name"] = disk.Own(Filter), ["file"] = isExact ? file : solid, ["target"] = before, ["on-cbw-error"] = "break-snapshot" },
            token);
    }

    /// <summary>Returns a node below which no request touches two blocks.</summary>
    private static JsonObject Aligned(string name, string child, long bytes)
    {
        JsonObject filter = new() { ["driver"] = "blkdebug", ["image"] = child, ["max-transfer"] = BlockBytes, ["align"] = BlockBytes };

        // An export announces the alignment of its top node, and qemu-img refuses a size that is no multiple of it.
        JsonObject top = bytes % BlockBytes == 0 ? filter : new JsonObject { ["driver"] = "raw", ["file"] = filter };
        top["node-name"] = name;
        return top;
    }

    /// <summary>Lets a node refuse a kind of request with ENOTSUP.</summary>
    private static JsonObject Unsupported(string request) => new() { ["event"] = "none", ["iotype"] = request, ["errno"] = 95, ["immediately"] = true, ["once"] = false };

    private static string FileNodeIn(BlockNode[] nodes, Disk disk) =>
        nodes.FirstOrDefault(n => n.File == disk.Path)?.Name ?? throw new IOException($"QEMU does not use {disk.Path}");

    private static bool Has(BlockNode[] nodes, string name) => Array.Exists(nodes, n => n.Name == name);
}
