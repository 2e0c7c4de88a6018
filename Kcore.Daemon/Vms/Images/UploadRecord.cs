using System.Text.Json.Serialization;

namespace Kcore.Daemon.Vms.Images;

/// <summary>The state of an upload, stored as JSON beside its file.</summary>
/// <param name="Kind">One of <see cref="UploadKinds"/>.</param>
/// <param name="IsConverted">Whether the file is unpacked or converted at the end, which needs its size again.</param>
/// <param name="ReceivedBytes">These bytes are flushed. The file may have further ones from a part that was cut off.</param>
/// <param name="IsWaiting">Whether the file is complete, and waits for its import.</param>
internal sealed record UploadRecord(string Name, string Kind, long SizeBytes, bool IsConverted, long ReceivedBytes, bool IsWaiting, DateTimeOffset ChangedAt)
{
    public static readonly TimeSpan IncompleteLifetime = TimeSpan.FromDays(1), WaitingLifetime = TimeSpan.FromDays(7);

    [JsonIgnore]
    public DateTimeOffset ExpiresAt => ChangedAt + (IsWaiting ? WaitingLifetime : IncompleteLifetime);

    /// <summary>The free space on which the upload still counts.</summary>
    [JsonIgnore]
    public long NeededBytes => SizeBytes - ReceivedBytes + (IsConverted ? SizeBytes : 0);
}
