using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Records;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>A disk with its file on this node. The names in QEMU are stored data, because a guest outlives the daemon.</summary>
/// <param name="Path">A raw file. Empty if the configuration of this node lacks the storage of the disk.</param>
internal sealed record Disk(VmDisk Spec, string Path)
{
    public string Name => Spec.Name;

    public bool IsBoot => Spec.IsBoot;

    public bool Exists => Host.Files.Exists(Path);

    public string Folder => System.IO.Path.GetDirectoryName(Path)!;

    /// <summary>The file while it is written (<see cref="NewDisks"/>).</summary>
    public string Pending { get; init; } = PendingOf(Path);

    /// <summary>The name of the block node in QEMU.</summary>
    public string Node => Spec.Id;

    /// <summary>The name of the disk for NBD clients.</summary>
    public string Export => NbdClient.ExportOf(Name);

    public static string PendingOf(string file) => file + ".part";

    /// <summary>Returns the name of a job, filter or export that exists once for each disk.</summary>
    public string Own(string prefix) => IsBoot ? prefix : $"{prefix}-{Name}";

    /// <summary>Returns the number of bytes that are not holes.</summary>
    public long DataBytes()
    {
        using HostFile file = Host.Files.Open(Path, OpenMode.Read, followsLinks: true);
        return file.DataRanges().Sum(range => range.To - range.From);
    }

    /// <exception cref="IOException">Writes may be lost. A retry proves nothing, because Linux reports the error once.</exception>
    public void Flush()
    {
        using HostFile file = Host.Files.Open(Path, OpenMode.Write, followsLinks: true);
        file.Sync();
    }
}
