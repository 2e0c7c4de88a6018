using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>The file beside a disk that Kcore has kept without a request of a user.</summary>
/// <param name="Label">The label that the boot disk had, for people who choose between two disks.</param>
internal sealed record KeptNote(string Vm, string Reason, DiskLabel? Label = null)
{
    /// <summary>When the disk is deleted, because writes of the guest can explain all its blocks. Such a disk is no finding.</summary>
    public DateTimeOffset? ExpiresAt { get; init; }

    public static string PathOf(DiskFile disk) => Path.ChangeExtension(disk.Path, ".kept.json");

    /// <summary>Returns null if there is no note that can be read.</summary>
    public static KeptNote? Read(DiskFile disk)
    {
        try
        {
            return Host.Files.Exists(PathOf(disk))
                ? JsonSerializer.Deserialize(Host.Files.ReadAllBytes(PathOf(disk)), KeptNoteContext.Default.KeptNote)
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public void Write(DiskFile disk) => Host.Files.WriteDurably(PathOf(disk), JsonSerializer.SerializeToUtf8Bytes(this, KeptNoteContext.Default.KeptNote));
}

[JsonSourceGenerationOptions(
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    WriteIndented = true)]
[JsonSerializable(typeof(KeptNote))]
internal sealed partial class KeptNoteContext : JsonSerializerContext;
