using Kcore.VmSimulation.Machines;

namespace Kcore.VmSimulation.Qemu;

/// <summary>A block node of QEMU: a file, a disk, a filter, or the target of a mirror.</summary>
internal sealed class GraphNode(string name, string driver)
{
    public string Name => name;

    public string Driver => driver;

    public string Path { get; init; } = "";

    public GraphNode? Child { get; set; }

    public NbdTarget? Target { get; init; }

    public Inode? OwnFile { get; init; }

    /// <summary>The size that QEMU knows. The file may have grown.</summary>
    public long Bytes { get; set; }

    /// <summary>Of a copy-before-write filter: the disk when it began to use the filter.</summary>
    public FileContent? Before { get; set; }

    public List<Bitmap> Bitmaps { get; } = [];

    public long FailedWrites { get; set; }

    public Inode File => OwnFile ?? Child!.File;

    public FileContent Read() => driver switch
    {
        "snapshot-access" => Child!.Before!,
        "blkdebug" => Child!.Read(),
        _ => File.Content with { Length = Bytes },
    };
}

/// <summary>A dirty bitmap.</summary>
internal sealed class Bitmap(string name, int granularity, bool isEnabled)
{
    public string Name => name;

    public HashSet<long> Blocks { get; } = [];

    public long DirtyBytes => (long)Blocks.Count * granularity;

    public bool Has(long at) => Blocks.Contains(at / granularity);

    public void NoteWrite(long at) => Blocks.UnionWith(isEnabled ? [at / granularity] : []);
}
