using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;

namespace Kcore.Daemon.Vms.Backups;

/// <summary>A disk of a VM that is read.</summary>
/// <param name="Name">As <see cref="VmDisk.Name"/>, or <see cref="VmDisk.Boot"/>.</param>
/// <param name="Path">A raw file.</param>
internal sealed record SourceDisk(string Name, string Path)
{
    public bool IsBoot => Name == VmDisk.Boot;

    /// <summary>Name of its block node in QMP.</summary>
    public string Node => IsBoot ? QemuCommand.DiskNode : HotPlug.DiskPrefix + Name;

    /// <summary>The name of the disk for NBD clients.</summary>
    public string Export => NbdClient.ExportOf(Name);

    /// <summary>Returns the name of something in QEMU that exists for each disk. That of the boot disk is the same as in older versions.</summary>
    public string Own(string prefix) => IsBoot ? prefix : $"{prefix}-{Name}";

    /// <summary>Returns the boot disk of a VM, and then <see cref="Further"/>.</summary>
    public static IEnumerable<SourceDisk> All(VmRecord vm, VmDirectories directories) =>
        Further(vm.Name, vm.Disks, directories).Prepend(new SourceDisk(VmDisk.Boot, directories.Of(vm.Name).Disk));

    /// <summary>Returns the further disks of a VM, without those in storages that this node does not have.</summary>
    public static IEnumerable<SourceDisk> Further(string vm, IEnumerable<VmDisk> disks, VmDirectories directories)
    {
        var files = new DiskFiles(directories);
        return disks.Where(d => d.Storage is null || directories.Storages.ContainsKey(d.Storage)).Select(d => new SourceDisk(d.Name, files.PathOf(vm, d)));
    }
}

/// <summary>What a client wants to read.</summary>
/// <param name="Point">Names the moment for later backups. Null if nobody will ask for changes.</param>
/// <param name="Moment">Chosen by the client. With it, one connection holds the moment, and others read one disk each. Null to read the only disk.</param>
/// <param name="Disk">The disk to read of a moment that another connection holds. Null to begin one.</param>
/// <param name="Further">The further disks that the client knows. It would leave out all others.</param>
internal sealed record DiskQuery(PointName? Point, string? Moment, string? Disk, ImmutableArray<string> Further)
{
    /// <param name="read">Returns a parameter of the request. Null if it is missing.</param>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static DiskQuery Of(Func<string, string?> read) =>
        new(PointName.Of(read("point"), read("since")), read("moment"), read("disk"), [.. (read("disks") ?? "").Split(',', StringSplitOptions.RemoveEmptyEntries)]);
}

/// <summary>All disks of a VM as they are at one moment.</summary>
/// <param name="Disks">The VM boots from the first one.</param>
/// <param name="Serve">Serves a disk to one client until it disconnects.</param>
/// <param name="Ended">Cancelled when the disks cannot be read any more.</param>
internal sealed record DiskMoment(ImmutableArray<SourceDisk> Disks, Func<SourceDisk, Func<Task<Stream>>, CancellationToken, Task> Serve, CancellationToken Ended)
{
    /// <param name="name">As <see cref="SourceDisk.Name"/>.</param>
    /// <param name="accept">Returns the connection to the client. Called when the disk can be read.</param>
    /// <exception cref="RefusedException">NotFound.</exception>
    public async Task ServeAsync(string name, Func<Task<Stream>> accept, CancellationToken token)
    {
        SourceDisk disk = Disks.FirstOrDefault(d => d.Name == name) ?? throw new RefusedException(ErrorCode.NotFound, $"the VM has no disk '{name}'", next: "kctl get disks");
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(Ended, token);
        await Serve(disk, accept, either.Token);
    }
}
