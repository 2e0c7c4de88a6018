using System.Text.Json;
using Kcore.Daemon.Vms.Disks;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>A request of a guest that a drive of the host has failed.</summary>
/// <param name="Node">The block node of the disk or the CD drive.</param>
/// <param name="Reason">The text of the errno.</param>
internal sealed record FailedRequest(string Node, bool IsRead, string Reason)
{
    /// <summary>
    /// Reads the event BLOCK_IO_ERROR (qapi/block-core.json). The counters of QEMU are of no use here, because they do not tell a
    /// failing drive from a full one.
    /// </summary>
    /// <returns>Null for other events, and for errors that are no fault of a drive.</returns>
    public static FailedRequest? Of(QmpMessage.Event news)
    {
        if (news is not { Name: "BLOCK_IO_ERROR", Data.ValueKind: JsonValueKind.Object })
        {
            return null;
        }

        string reason = Text("reason");
        return DriveErrors.IsFault(reason) ? new FailedRequest(Text("node-name"), Text("operation") == "read", reason) : null;

        string Text(string name) => news.Data.TryGetProperty(name, out JsonElement value) ? value.ToString() : "";
    }
}
