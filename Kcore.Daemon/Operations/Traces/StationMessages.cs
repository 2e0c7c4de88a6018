using System.Collections.Immutable;
using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>The port of a guest on its node.</summary>
internal sealed record ProbedPort(string Device, string Mac, IPAddress Address, string? Vm);

/// <summary>Asks a node to record the packets of a trace from now on, and to check the ports of its guests.</summary>
internal sealed record WatchOrder(ImmutableArray<ProbedPort> Ports);

internal sealed record WatchResult(ImmutableArray<PortAnswer> Ports);

/// <param name="Used">The address at which the guest answers instead of its own.</param>
internal sealed record PortAnswer(string Device, PortState State, IPAddress? Used = null);

internal enum PortState
{
    Answers,
    Silent,
    NoCarrier,

    /// <summary>The link of the VM's NIC is set down.</summary>
    Unplugged,
}

/// <summary>Asks a node to send the probes: for its guest, for a client outside, or else for itself.</summary>
internal sealed record SendOrder(ImmutableArray<ProbeKind> Kinds, IPAddress Target, int Port)
{
    public ProbedPort? Guest { get; init; }

    public IPAddress? NextHop { get; init; }

    public IPAddress? Client { get; init; }

    /// <summary>The target, if the client reaches it through a LAN and not through the host.</summary>
    public ProbedPort? LanGuest { get; init; }
}

/// <param name="Mtu">The size of the large ping.</param>
/// <param name="Returned">The reactions that have reached the source.</param>
internal sealed record SendResult(int Mtu, ImmutableArray<ProbeEcho> Returned)
{
    /// <summary>The next hop of the guest did not answer, so no probe was sent.</summary>
    public bool LacksNextHop { get; init; }
}

/// <summary>Ends the recording.</summary>
/// <param name="Target">The destination of the probe after the translation of a forwarded port.</param>
/// <param name="Peers">The names of the nodes of the path.</param>
/// <param name="HasFailed">Only then does the node read the firewall of its host.</param>
internal sealed record ReportOrder(TracedPort Port, IPAddress Target, ImmutableArray<string> Peers, bool IsEncrypted, bool HasFailed);

/// <param name="Block">The rule of the host's firewall that drops the probe. Null if none is known.</param>
internal sealed record NodeEvidence(ImmutableArray<Sighting> Sightings, ImmutableArray<PeerEvidence> Peers, Cause? Block)
{
    /// <summary>The next hop of the probe or of its answer, if it has not answered ARP or neighbour discovery.</summary>
    public IPAddress? SilentNeighbour { get; init; }
}

internal enum DeviceKind
{
    Other,
    Bridge,
    Tunnel,
}

/// <summary>A packet of the trace at one device.</summary>
/// <param name="Master">The bridge or bond whose port the device is.</param>
internal sealed record Sighting(string Device, DeviceKind Kind, string? Master, bool IsOutgoing, ProbeEcho Packet)
{
    /// <summary>True if the host has received the packet, for itself or to route it.</summary>
    [JsonIgnore]
    public bool IsAtHost => !IsOutgoing && Master is null;

    /// <summary>A packet that the host sends into a bridge has yet to pass the firewall groups.</summary>
    [JsonIgnore]
    public bool IsLeaving => IsOutgoing && Kind != DeviceKind.Bridge;
}

/// <summary>What a node knows of its tunnels to another one.</summary>
internal sealed record PeerEvidence(string Node)
{
    /// <summary>The node that relays the path in the mesh.</summary>
    public string? Relay { get; init; }

    /// <summary>The result of the constant probes of the path.</summary>
    public Cause? Problem { get; init; }

    public bool IsTooSmall { get; init; }

    public Cause? BlockOfIncoming { get; init; }

    public Cause? BlockOfOutgoing { get; init; }
}

internal sealed record Cause(string Text, Remedy Next);

internal sealed class AddressConverter : JsonConverter<IPAddress>
{
    public override IPAddress Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        IPAddress.TryParse(reader.GetString(), out IPAddress? address) ? address : throw new JsonException("this is not an address");

    public override void Write(Utf8JsonWriter writer, IPAddress value, JsonSerializerOptions options) =>
        writer.WriteStringValue(value.ToString());
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true, Converters = [typeof(AddressConverter)])]
[JsonSerializable(typeof(WatchOrder))]
[JsonSerializable(typeof(WatchResult))]
[JsonSerializable(typeof(SendOrder))]
[JsonSerializable(typeof(SendResult))]
[JsonSerializable(typeof(ReportOrder))]
[JsonSerializable(typeof(NodeEvidence))]
internal sealed partial class StationJson : JsonSerializerContext;
