using System.Text.Json.Serialization;

namespace Kcore.Daemon.Dataplane.HostNics;

/// <summary>The device that a network last used on this host.</summary>
/// <param name="Named">The uplink in the specification. Null if Kcore chose the device.</param>
/// <param name="Device">The name that the device had.</param>
/// <param name="Mac">Null for a device that is no card.</param>
/// <param name="IsHosts">True if the host had an address on the card, or had made it a port of a bridge.</param>
internal sealed record CardMemory(string? Named, string Device, string? Mac, bool IsHosts);

[JsonSerializable(typeof(Dictionary<string, CardMemory>))]
internal sealed partial class CardMemoryJson : JsonSerializerContext;
