using Kcore.Transfers.Formats;
using Kcore.VmSimulation.Machines;

namespace Kcore.VmSimulation.Qemu;

/// <summary>A block node of QEMU: a file, a disk, a filter, a quorum, or an NBD client.</summary>
internal sealed class GraphNode(string name, string driver)
{
    public string Name => name;

    public string Driver => driver;

    public string Path { get; init; } = "";

    public GraphNode? Child { get; set; }

    /// <summary>The second child of a quorum.</summary>
    public GraphNode? Second { get; init; }

    public NbdTarget? Target { get; init; }

    public Inode? OwnFile { get; init; }

    /// <summary>The size that QEMU knows. The file may have grown.</summary>
    public long Bytes { get; set; }

    /// <summary>Of a copy-before-write filter: the disk when it began to use the filter.</summary>
    public FileContent? Before { get; set; }

    public List<Bitmap> Bitmaps { get; } = [];

    /// <summary>This node, its child, and so on.</summary>
    public IEnumerable<GraphNode> Chain => Child is null ? [this] : Child.Chain.Prepend(this);

    public bool HasQuorum => Chain.Any(node => node.Second is not null);

    public Inode File => OwnFile ?? Child!.File;

    /// <summary>Passes a request on to the files and servers below this node.</summary>
    /// <exception cref="IOException">One of them has failed.</exception>
    public async Task PerformAsync(BlockRequest request, SimulatedProcess qemu)
    {
        try
        {
            await (OwnFile?.Volume.AnswerAsync(qemu) ?? Task.CompletedTask);
            if (Second is not null)
            {
                await (request.Command == CopyCommand.Read ? ReadInOrderAsync(request, qemu) : PerformOnBothAsync(request, qemu));
            }
            else if (OwnFile is null)
            {
                await (Target?.SendAsync(request) ?? Child?.PerformAsync(request, qemu) ?? Task.CompletedTask);
            }
            else if (request.Command == CopyCommand.Read)
            {
                OwnFile.Content.CheckReadable(request.At, request.Length);
            }
            else if (request.Command == CopyCommand.Flush)
            {
                OwnFile.Sync(isDataOnly: true);
            }
            else
            {
                OwnFile.Change(request.Data is [] ? OwnFile.Content.Cleared(request.At, request.Length) : OwnFile.Content.Written(request.Data, request.At));
            }
        }
        finally
        {
            // QEMU marks a block when the request has ended, also after an error (bdrv_co_write_req_finish in block/io.c).
            Bitmaps.ForEach(bitmap => bitmap.NoteWrite(request));
        }
    }

    public FileContent Read() => driver switch
    {
        "snapshot-access" => Child!.Before!,
        "blkdebug" => Child!.Read(),
        _ => File.Content with { Length = Bytes },
    };

    /// <summary>A quorum reads its second child only if the first one has failed (read_fifo_child in block/quorum.c).</summary>
    private async Task ReadInOrderAsync(BlockRequest request, SimulatedProcess qemu)
    {
        try
        {
            await Child!.PerformAsync(request, qemu);
        }
        catch (IOException)
        {
            await Second!.PerformAsync(request, qemu);
        }
    }

    /// <summary>A quorum writes to its children at the same time, and flushes one after the other (block/quorum.c).</summary>
    private async Task PerformOnBothAsync(BlockRequest request, SimulatedProcess qemu)
    {
        Task first = FirstAsync();
        await (request.Command == CopyCommand.Flush ? Task.WhenAny(first) : Task.CompletedTask);
        await Task.WhenAll(first, Second!.PerformAsync(request, qemu));

        async Task FirstAsync()
        {
            await (qemu.Scheduler.OneIn(4) ? qemu.PauseAsync() : Task.CompletedTask);
            await Child!.PerformAsync(request, qemu);
        }
    }
}

/// <summary>A dirty bitmap.</summary>
internal sealed class Bitmap(string name, int granularity, bool isEnabled)
{
    public string Name => name;

    public bool IsEnabled { get; set; } = isEnabled;

    public HashSet<long> Blocks { get; } = [];

    public long DirtyBytes => (long)Blocks.Count * granularity;

    public bool Has(long at) => Blocks.Contains(at / granularity);

    public void NoteWrite(BlockRequest request) => Blocks.UnionWith(IsEnabled && request.IsChange ? [request.At / granularity] : []);
}
