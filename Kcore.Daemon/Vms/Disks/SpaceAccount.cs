using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>Something in a storage that no VM needs to run.</summary>
/// <param name="Text">Names it in a sentence.</param>
/// <param name="Next">Deletes it, or lists what it consists of.</param>
internal sealed record Dispensable(string Text, long Bytes, Remedy Next);

/// <summary>Adds up what the files in a storage take. It reads only directories and the sizes of files.</summary>
internal sealed class SpaceAccount(VmDirectories directories)
{
    private readonly DiskStore _disks = new(directories);

    /// <param name="storage">As <see cref="VmDisk.Storage"/>.</param>
    /// <exception cref="IOException">The storage cannot be read.</exception>
    public StorageSpace Of(string? storage, VmSet known)
    {
        string root = _disks.RootOf(storage);
        (long size, long free) = Host.Files.SpaceOf(StorageRoot.Existing(root));
        ILookup<bool, VmRecord> vms = known.Records.Values.ToLookup(vm => vm.IsHere);
        return new StorageSpace(
            size,
            free,
            DiskBytes: vms[true].Sum(DisksOf),
            SnapshotBytes: Snapshots(storage).Sum(snapshot => snapshot.Bytes),
            ReplicaBytes: vms[false].Sum(DisksOf),
            ImageBytes: (storage is null ? CachedBytes() : 0) + IsosBesideCache(storage, known),
            DetachedBytes: Host.Files.FilesIn(VmDirectories.KeptIn(root)).Where(IsDisk).Sum(Host.Files.UsedBytes));

        long DisksOf(VmRecord vm) =>
            vm.AllDisks.Where(disk => disk.Storage == storage).Sum(disk => Host.Files.UsedBytes(_disks.PathOf(vm.Name, disk)));
    }

    /// <summary>Returns the largest snapshot or detached disk, or the cache of images. Null if the storage has none.</summary>
    /// <inheritdoc cref="Of"/>
    public Dispensable? Largest(string? storage, string node)
    {
        IEnumerable<Dispensable> detached =
            from file in Host.Files.FilesIn(VmDirectories.KeptIn(_disks.RootOf(storage)))
            where IsDisk(file)
            let name = Path.GetFileNameWithoutExtension(file)
            let delete = Remedy.Run($"kctl delete disk {ShellWord.Of(name)} --target-node {ShellWord.Of(node)}")
            select new Dispensable($"the detached disk '{name}'", Host.Files.UsedBytes(file), delete);
        Dispensable images = new("the cache of images", storage is null ? CachedBytes() : 0, Remedy.ListImages);
        return detached.Concat(Snapshots(storage)).Append(images).Where(found => found.Bytes > 0).MaxBy(found => found.Bytes);
    }

    /// <summary>Includes the snapshots that a failover has left.</summary>
    private IEnumerable<Dispensable> Snapshots(string? storage) =>
        from folder in Host.Files.DirectoriesIn(VmDirectories.InStorage(_disks.RootOf(storage), ""))
        let vm = Path.GetFileName(folder).Split('.')[0]
        from file in Host.Files.FilesIn(folder)
        let name = SnapshotFiles.NameIn(file)
        where name is not null
        group Host.Files.UsedBytes(file) by (vm, name) into files
        select new Dispensable(
            $"snapshot '{files.Key.name}' of VM {files.Key.vm}", files.Sum(),
            Remedy.Run($"kctl delete snapshot {ShellWord.Of(files.Key.vm)}/{ShellWord.Of(files.Key.name)}"));

    private long CachedBytes() => Cached().Sum(Host.Files.UsedBytes);

    private IEnumerable<string> Cached() =>
        Host.Files.DirectoriesIn(directories.Images).Append(directories.Images).SelectMany(Host.Files.FilesIn);

    /// <summary>An ISO file of a VM is a second name of a file in the cache, until that one is deleted.</summary>
    private long IsosBesideCache(string? storage, VmSet known)
    {
        List<string> counted = [.. Cached()];
        long bytes = 0;
        IEnumerable<VmRecord> vms = known.Records.Values.Where(vm => vm.Storage == storage);
        foreach (string iso in vms.SelectMany(vm => Host.Files.FilesIn(directories.Of(vm).Directory)))
        {
            bool isInDrive = Path.GetExtension(iso) == VmFiles.IsoExtension && Path.GetFileNameWithoutExtension(iso).Length == 64;
            if (isInDrive && !counted.Exists(other => Host.Files.IsSameFile(iso, other)))
            {
                counted.Add(iso);
                bytes += Host.Files.UsedBytes(iso);
            }
        }

        return bytes;
    }

    private static bool IsDisk(string file) => Path.GetExtension(file) == DiskStore.Extension;
}
