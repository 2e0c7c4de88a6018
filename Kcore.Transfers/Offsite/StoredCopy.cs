using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>A snapshot, and the backups that the repository lists for it.</summary>
internal sealed class StoredCopy
{
    public StoredCopy(ResticSnapshot snapshot, IEnumerable<ResticFile> files)
    {
        Snapshot = snapshot;
        Files = files.Where(file => !file.Path.Split('/').Contains("..", StringComparer.Ordinal))
            .Select(file => (Path: file.Path.TrimStart('/').Split('/', 2)[^1], file.Size))
            .DistinctBy(file => file.Path)
            .ToDictionary(StringComparer.Ordinal);
        Backups =
        [
            .. Files.Keys.Where(file => BackupFolder.TimeOf(file) is not null)
                .Select(file => Path.GetFileNameWithoutExtension(file))
                .Where(name => Files.ContainsKey($"{name}.qcow2") && Files.GetValueOrDefault($"{name}.yaml") > 0)
                .Distinct(StringComparer.Ordinal)
                .Order(StringComparer.Ordinal),
        ];
    }

    public ResticSnapshot Snapshot { get; }

    /// <summary>The sizes of the disks and manifests, by their paths in the folder of the VM.</summary>
    public IReadOnlyDictionary<string, long> Files { get; }

    /// <summary>The names of the complete backups, the latest one at the end.</summary>
    public string[] Backups { get; }

    public bool Has(string backup) => Backups.Contains(backup, StringComparer.Ordinal);

    /// <summary>Returns the size of the disks of one backup, without their bases.</summary>
    public long BytesOf(string backup) => Files.Where(file => Path.GetFileName(file.Key) == $"{backup}.qcow2").Sum(file => file.Value);
}
