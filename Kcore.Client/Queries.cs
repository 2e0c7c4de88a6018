using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Client;

/// <summary>What exists by the time of the real creation of a VM, so that its dry run must assume it.</summary>
public sealed record DryRun
{
    /// <summary>Whether an existing VM would be changed.</summary>
    public bool Update { get; init; }

    public ImmutableArray<string> PlannedNetworks { get; init; } = [];

    /// <summary>Whether the client sends the disks.</summary>
    public bool PlannedDisk { get; init; }

    /// <summary>The data on each of these disks. Null if it is not known yet.</summary>
    public ImmutableArray<long>? PlannedBytes { get; init; }

    /// <summary>With <see cref="PlannedDisk"/>: the VM must get the MAC and IP addresses of the request, so the node checks them too.</summary>
    public bool PlannedAddresses { get; init; }

    /// <summary>Whether the node gets the image and the ISO files into its cache, which finds a wrong URL or digest.</summary>
    public bool Pull { get; init; }

    /// <summary>A VM that is deleted first, so its memory counts as free. The node refuses a successor that could not start.</summary>
    public string? Replaces { get; init; }

    internal string AddTo(string path) => PlannedNetworks
        .Aggregate(path.With("dryRun", true).With("update", Update), (query, network) => query.With("plannedNetwork", network))
        .With("pull", Pull)
        .With("replaces", Replaces)
        .With("plannedDisk", PlannedDisk)
        .With("plannedAddresses", PlannedAddresses)
        .With("plannedBytes", PlannedBytes is { } bytes ? string.Join(',', bytes) : null);
}

/// <summary>Selects what <see cref="KcoreClient.ReadDisk"/> serves.</summary>
/// <param name="Source">A VM, or one of its snapshots as VM/SNAPSHOT.</param>
public sealed record DiskRead(string Source)
{
    /// <summary>Names the present moment. The node remembers what changes after it.</summary>
    public string? Point { get; init; }

    /// <summary>The <see cref="Point"/> of the previous read.</summary>
    public string? Since { get; init; }

    /// <summary>Bytes per second.</summary>
    public long? Limit { get; init; }

    /// <summary>Names a moment of all disks. The read with <see cref="DataDisks"/> holds it, and those with a <see cref="Disk"/> use it.</summary>
    public string? Moment { get; init; }

    public ImmutableArray<string>? DataDisks { get; init; }

    public string? Disk { get; init; }

    /// <summary>When the node sends checksums first.</summary>
    public string? Sums { get; init; }

    /// <summary>The key of these checksums, in hexadecimal digits.</summary>
    public string? SumKey { get; init; }

    internal string Path => (Paths.VmOrSnapshot(Source) + Routes.Disk)
        .With("point", Point).With("since", Since).With("limit", Limit)
        .With("moment", Moment).With("disks", DataDisks is { } disks ? string.Join(',', disks) : null).With("disk", Disk)
        .With("sums", Sums).With("sumKey", SumKey);
}

/// <summary>The disks of a VM that does not exist yet.</summary>
/// <param name="Id">Hexadecimal digits that the client chooses.</param>
public sealed record Upload(string Vm, string Id, string? TargetNode)
{
    internal string Path(string below = "") => (Paths.Named(Routes.Disks, Vm) + below).With("id", Id).With("targetNode", TargetNode);
}

/// <summary>Says where the disks of an <see cref="Upload"/> come from.</summary>
public sealed record UploadOrigin
{
    /// <summary>The image in the request for the VM.</summary>
    public string? Image { get; init; }

    /// <summary>The backup that has the disks, for the event of the new VM.</summary>
    public string? Backup { get; init; }

    /// <summary>The VM or snapshot that has the disks, for the event of the new VM.</summary>
    public string? CloneOf { get; init; }

    /// <summary>As <see cref="VmDetail.InstanceId"/>. Null for a clone, which cloud-init configures as a new VM.</summary>
    public string? Instance { get; init; }

    /// <summary>As <see cref="VmDetail.Uuid"/>. Null for a clone, which gets a new one.</summary>
    public string? Uuid { get; init; }

    /// <summary><see cref="VmDetail.Layout"/> as JSON.</summary>
    public string? Layout { get; init; }

    internal string AddTo(string path) =>
        path.With("image", Image).With("backup", Backup).With("copyOf", CloneOf).With("instance", Instance).With("uuid", Uuid)
            .With("layout", Layout);
}

/// <summary>Disks for a VM that exists.</summary>
/// <param name="Id">Hexadecimal digits that the client chooses.</param>
public sealed record Transfer(string Vm, string Id)
{
    internal string Path => Paths.Named(Paths.Vm(Vm) + Routes.Transfers, Id);
}

/// <summary>A disk of a <see cref="Transfer"/>.</summary>
/// <param name="DataBytes">How many of its bytes are not holes.</param>
public sealed record PlannedDisk(string Name, long Bytes, long DataBytes)
{
    internal string AddTo(string path) => path.With("disk", Name).With("bytes", Bytes).With("data", DataBytes);
}

/// <summary>A file or a directory of a guest, in a backup of a schedule.</summary>
/// <param name="FileSystem">As <see cref="GuestFileSystem.Device"/>. Null for the directories as the guest sees them.</param>
public sealed record FileInBackup(string Schedule, string Vm, string Backup, string Path, string? FileSystem)
{
    internal string PathBelow(string route) =>
        (Paths.Named(Paths.Named(Paths.Backup(Schedule) + Routes.BackupVms, Vm), Backup) + route)
            .With("path", Path).With("filesystem", FileSystem);
}
