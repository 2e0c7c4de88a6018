using System.Text.Json.Serialization;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>A bridge that has the address of the host, because its only network card is a port of the bridge.</summary>
/// <param name="Network">The network whose guests use the bridge.</param>
/// <param name="Boot">The boot of the host in which the address was moved. A reboot moves it back.</param>
/// <param name="MovedAt">Milliseconds since the boot.</param>
/// <param name="IsConfirmed">An administrator has confirmed that the host can still be reached.</param>
internal sealed record HostBridge(string Network, string Card, string Bridge, string Boot, long MovedAt, bool IsConfirmed)
{
    /// <inheritdoc cref="HostBridgeMover.IaidOf"/>
    public uint? Iaid { get; init; }
}

[JsonSerializable(typeof(HostBridge))]
internal sealed partial class HostBridgeJson : JsonSerializerContext;
