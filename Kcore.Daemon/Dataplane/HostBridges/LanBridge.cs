using System.Text.Json.Serialization;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>A bridge that has or should have the address of the host, for a network on all nodes.</summary>
/// <param name="Uid">The uid of the network. A new network with the same name gets a new attempt.</param>
/// <param name="Uplink">The device that the network named for this node. Null if the node chose the card.</param>
internal sealed record LanBridge(string Network, string Uid, string? Uplink, string Card, string Bridge)
{
    /// <summary>The host has passed the check on this bridge once.</summary>
    public bool IsProven { get; init; }

    /// <summary>Why the address has moved back. The host does not try again by itself.</summary>
    public string? Failure { get; init; }

    /// <inheritdoc cref="HostBridgeMover.IaidOf"/>
    public uint? Iaid { get; init; }
}

[JsonSerializable(typeof(LanBridge[]))]
internal sealed partial class LanBridgeJson : JsonSerializerContext;
