using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Files;

/// <summary>What a file is to its VM. The names are stored, so they must not change.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<DiskRole>))]
internal enum DiskRole
{
    /// <summary>The guest of this node writes it, or has written it last.</summary>
    Disk,

    /// <summary>A copy that had every write of the guest at its last flush.</summary>
    Copy,

    /// <summary>A copy that is being made or updated. It may mix several times.</summary>
    OutdatedCopy,

    /// <summary>A move writes it. The VM is still on the other node.</summary>
    Arriving,
}

/// <summary>Where a client has read the disks that it has sent for a new VM. Older clients name neither source.</summary>
/// <param name="Backup">The file of the backup, within the directory of its VM.</param>
/// <param name="CopyOf">A VM, or VM/SNAPSHOT.</param>
/// <param name="Layout">The hardware that the guest had there.</param>
internal sealed record DiskOrigin(string? Backup = null, string? CopyOf = null, VmLayout? Layout = null);

/// <summary>
/// States to which VM a disk belongs, and what it holds. The label is stored beside the disk, so it stays true if the database or the file system goes back
/// in time.
/// </summary>
/// <param name="Vm">Id of the VM, as 32 hexadecimal digits.</param>
/// <param name="Image">The image as the user wrote it. Null if the disk had no label, because an older version created it.</param>
/// <param name="IsRestored">True if the disk came from a backup, for a VM that is created next. False while it is being received. Null for all other disks.</param>
/// <param name="DataDisks">The data disks that came with it. Null if there are none, and from then on when the VM exists.</param>
internal sealed record DiskLabel(
    string Vm, DateTimeOffset CreatedAt, string? Image = null, string? Sha256 = null, string? Source = null, bool? IsRestored = null, [property: JsonPropertyName("Further")] VmDisk[]? DataDisks = null)
{
    private const int ShownDigits = 8;

    /// <summary>Null in labels of older versions, and for disks that a restore writes.</summary>
    public DiskRole? Role { get; init; }

    /// <summary>Null if <see cref="Role"/> is. Written after the flush that it names.</summary>
    public DiskHistory? History { get; init; }

    /// <summary>
    /// Of a copy, by the name of the disk: the state that was flushed last. It is the name of the dirty bitmap that has all later changes, or a
    /// <see cref="Running.DiskStamp"/> if the VM is off.
    /// </summary>
    public SortedDictionary<string, string>? Bases { get; init; }

    /// <summary>When a copy was last known to be complete and flushed. Null if it never was.</summary>
    public DateTimeOffset? FlushedAt { get; init; }

    /// <summary>
    /// Of a replica, by the name of the disk: the <see cref="Running.DiskStamp"/> of its own file at the end of its last connection. A file has none while it
    /// is written, and after a crash.
    /// </summary>
    public SortedDictionary<string, string>? Files { get; init; }

    /// <summary>Whether the flushes of the guest reach this replica, so that it counts after a power cut of its host.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HasFlushes { get; init; }

    /// <summary>When a replica was made, or was last compared with its disks completely.</summary>
    public DateTimeOffset? ComparedAt { get; init; }

    /// <summary>A request that the disks have failed (<see cref="Running.DiskErrorMark"/>). Counts only for the role Disk.</summary>
    public string? Error { get; init; }

    /// <summary>
    /// The id of the last epoch whose replica counted until its guest stopped or crashed. Only the writes of the next guest explain a
    /// difference from this replica. Counts only for the role Disk.
    /// </summary>
    public long? StoppedIn { get; init; }

    /// <summary>Whether a replica was the disk of its VM until a failover, and no damage was found since.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool WasDisk { get; init; }

    /// <summary>The UUID that the guest on the disk knows (<see cref="VmRecord.Identity"/>). Null if it knows none.</summary>
    public Guid? Uuid { get; init; }

    /// <summary>For the creation and its event. Null unless <see cref="IsRestored"/> is true.</summary>
    public DiskOrigin? Origin { get; init; }

    /// <summary>Whether the files were complete at some time, and no damage is known.</summary>
    [JsonIgnore]
    public bool HasEarlierState => FlushedAt is not null || WasDisk || this is { Role: DiskRole.Disk, Error: null };

    /// <summary>The part of the id that names of kept disks contain.</summary>
    public string ShortId => Vm[..ShownDigits];

    /// <inheritdoc cref="ShortId"/>
    public static string ShortIdOf(UInt128 vm) => IdOf(vm)[..ShownDigits];

    public static DiskLabel Of(VmRecord vm) => new(IdOf(vm.Id), vm.CreatedAt, vm.Image.Asked, vm.Image.Sha256, vm.Image.Source) { Uuid = vm.Identity?.Uuid };

    /// <summary>Returns the label, or null if there is none that can be read.</summary>
    /// <exception cref="IOException">The disk of the host cannot be read.</exception>
    public static DiskLabel? Read(string path)
    {
        try
        {
            return JsonSerializer.Deserialize(Host.Files.ReadAllBytes(path), DiskLabelContext.Default.DiskLabel) is { Vm.Length: > ShownDigits } label
                ? label
                : null;
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException or JsonException)
        {
            return null;
        }
    }

    /// <param name="hasSpare">Whether the label must also be writable on a full file system (<see cref="SparedFile"/>).</param>
    public void Write(string path, bool hasSpare = false)
    {
        if (hasSpare)
        {
            SparedFile.Write(path, Bytes());
        }
        else
        {
            Host.Files.WriteDurably(path, Bytes());
        }
    }

    public bool IsSame(DiskLabel? other) => other is not null && Bytes().AsSpan().SequenceEqual(other.Bytes());

    public bool IsOf(UInt128 vm) => Vm == IdOf(vm);

    private byte[] Bytes() => JsonSerializer.SerializeToUtf8Bytes(this, DiskLabelContext.Default.DiskLabel);

    private static string IdOf(UInt128 vm) => vm.ToString("x32", CultureInfo.InvariantCulture);
}

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(DiskLabel))]
internal sealed partial class DiskLabelContext : JsonSerializerContext;
