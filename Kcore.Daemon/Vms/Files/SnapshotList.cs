using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Files;

/// <summary>The content of <see cref="SnapshotFiles.List"/>.</summary>
/// <param name="Disks">The disks of which the snapshot has a copy.</param>
/// <param name="Next">In the snapshot that a roll back makes: the disks that the VM gets (<see cref="Disks.RollbackDisks"/>). Null in all others.</param>
internal sealed record SnapshotList(VmDisk[] Disks, VmDisk[]? Next = null)
{
    /// <returns>Null if the text is damaged.</returns>
    public static SnapshotList? Parse(string json)
    {
        try
        {
            // The names become parts of paths, and the hypervisor can write to the directory of the list.
            SnapshotList? list = JsonSerializer.Deserialize(json, SnapshotListContext.Default.SnapshotList);
            return list is not null && list.Disks.Concat(list.Next ?? []).All(d => d is not null && ObjectName.IsValid(d.Name)) ? list : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public string ToJson() => JsonSerializer.Serialize(this, SnapshotListContext.Default.SnapshotList);
}

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(SnapshotList))]
internal sealed partial class SnapshotListContext : JsonSerializerContext;
