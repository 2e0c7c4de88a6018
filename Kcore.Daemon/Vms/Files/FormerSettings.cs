using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>The file beside a detached data disk with the settings that it had in its VM.</summary>
/// <param name="Name">The guest finds the disk by it.</param>
internal sealed record FormerSettings(string Name, bool IsOmitted = false, bool IsReadOnly = false)
{
    public static string PathOf(DiskFile disk) => Path.ChangeExtension(disk.Path, ".settings.json");

    /// <summary>Returns null if there is no file that can be read.</summary>
    public static FormerSettings? Read(DiskFile disk)
    {
        try
        {
            return Host.Files.Exists(PathOf(disk))
                ? JsonSerializer.Deserialize(Host.Files.ReadAllBytes(PathOf(disk)), FormerSettingsContext.Default.FormerSettings)
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public void Write(DiskFile disk)
    {
        try
        {
            Host.Files.WriteDurably(PathOf(disk), JsonSerializer.SerializeToUtf8Bytes(this, FormerSettingsContext.Default.FormerSettings));
        }
        catch (IOException)
        {
            // A full disk must not prevent that a disk is kept. The file of an earlier disk of this name must not count.
            Host.Files.Delete(PathOf(disk));
        }
    }
}

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(FormerSettings))]
internal sealed partial class FormerSettingsContext : JsonSerializerContext;
