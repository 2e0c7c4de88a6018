using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <param name="At">When all data of a file had last been read and found intact.</param>
/// <param name="NextBlock">Where a pass over the file continues.</param>
internal readonly record struct DiskReading(DateTimeOffset? At, long NextBlock);

/// <param name="LastRun">When a <see cref="RollingCheck"/> last ended.</param>
/// <param name="Disks">By their paths in the folder.</param>
internal sealed record StoredReadings(DateTimeOffset? LastRun, Dictionary<string, DiskReading>? Disks);

[JsonSerializable(typeof(StoredReadings))]
internal sealed partial class ReadingsJson : JsonSerializerContext;

/// <summary>
/// A file in the folder of a VM that says when the data of its backups was read. If the file is lost or torn, the data is only read again.
/// </summary>
internal sealed class ReadHistory
{
    private const string Name = "verified";

    private readonly string _folder;
    private readonly Dictionary<string, DiskReading> _disks;
    private readonly Dictionary<string, DateTimeOffset?> _withBases = new(StringComparer.Ordinal);

    public ReadHistory(string folder)
    {
        StoredReadings? stored = Load(Path.Combine(folder, Name));
        (_folder, LastRun, _disks) = (folder, stored?.LastRun, stored?.Disks ?? new(StringComparer.Ordinal));
    }

    /// <inheritdoc cref="StoredReadings.LastRun"/>
    public DateTimeOffset? LastRun { get; set; }

    public DiskReading this[string disk]
    {
        get => _disks.GetValueOrDefault(Path.GetRelativePath(_folder, disk));
        set => _disks[Path.GetRelativePath(_folder, disk)] = value;
    }

    /// <summary>Stores that the holder of a chain has read these disks.</summary>
    public static void Record(BackupChain chain, IReadOnlyCollection<string> disks, DateTimeOffset now)
    {
        if (disks.Count == 0)
        {
            return;
        }

        var history = new ReadHistory(chain.Folder);
        foreach (string disk in disks)
        {
            history[disk] = new DiskReading(now, 0);
        }

        history.Save(chain.Files);
    }

    public static void Delete(BackupFiles files) => files.Delete(Path.Combine(files.Folder, Name));

    /// <summary>
    /// Returns the time since which all data of a backup was read, also that in earlier backups. Null if some never was.
    /// </summary>
    /// <param name="backup">Its files must be whole.</param>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public DateTimeOffset? Of(string backup) => BackupFolder.DisksOf(backup).Select(WithBases).Aggregate(Earlier);

    /// <summary>Ignores a failure, because a full share still needs its merges.</summary>
    public void Save(BackupFiles locked) => _ = BackupFiles.Try(() =>
    {
        locked.Confirm();
        string path = Path.Combine(_folder, Name);
        var present = _disks.Where(disk => File.Exists(Path.Combine(_folder, disk.Key))).ToDictionary(StringComparer.Ordinal);
        using FileStream file = File.Exists(path) ? File.Open(path, FileMode.Truncate) : PrivateFiles.Create(path);
        JsonSerializer.Serialize(file, new StoredReadings(LastRun, present), ReadingsJson.Default.StoredReadings);
    });

    private static DateTimeOffset? Earlier(DateTimeOffset? one, DateTimeOffset? other) => one is null || one < other ? one : other;

    private static StoredReadings? Load(string path)
    {
        try
        {
            return JsonSerializer.Deserialize(File.ReadAllBytes(path), ReadingsJson.Default.StoredReadings);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            return null;
        }
    }

    /// <summary>A base that is no backup is read as a part of the file above it.</summary>
    private DateTimeOffset? WithBases(string disk)
    {
        if (!_withBases.TryGetValue(disk, out DateTimeOffset? at))
        {
            at = this[disk].At;
            string? basis = at is null ? null : DiskLayer.Read(disk).BasePath;
            _withBases[disk] = at = basis is not null && BackupFolder.IsOfBackup(basis) ? Earlier(at, WithBases(basis)) : at;
        }

        return at;
    }
}
