using System.Collections.Immutable;
using System.Net;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>Asks a member to admit the sender. The sender's certificate contains its id.</summary>
/// <param name="Name">The node's name.</param>
/// <param name="Store">The id of its Raft store. A wiped store gets a new id.</param>
/// <param name="Software">Level 0 and an empty version if the sender's version does not report them.</param>
internal sealed record JoinRequest(string Name, UInt128 Store, NodeSoftware Software)
{
    /// <summary>
    /// The advertised address, to which the member connects back. Null from a member that follows a recovery.
    /// </summary>
    public IPEndPoint? Endpoint { get; init; }

    /// <inheritdoc cref="HelloMessage.LocalAddress"/>
    public IPAddress? LocalAddress { get; init; }

    /// <summary>True if the sender is in the mesh.</summary>
    public bool IsInMesh { get; init; }

    public ReadOnlyMemory<byte> Encode() => MapFields.Write(this, Fields);

    /// <exception cref="WireFormatException">The bytes are not a valid join request.</exception>
    public static JoinRequest Decode(ReadOnlyMemory<byte> bytes) => MapFields.ReadMessage<JoinRequest>(bytes, Fields);

    private static JoinRequest Fields(ref MapFields f, JoinRequest? v) => new(
        f.OptionalText(1, v?.Name, WireLimits.NameBytes) ?? "",
        f.OptionalId(2, v?.Store) ?? default,
        new NodeSoftware((int)f.Number(3, (ulong?)v?.Software.Level, int.MaxValue), f.OptionalText(4, v?.Software.Version, 64) ?? ""))
    {
        Endpoint = f.OptionalEndpoint(5, v?.Endpoint),
        LocalAddress = f.OptionalAddress(6, v?.LocalAddress),
        IsInMesh = f.OptionalFlag(7, v?.IsInMesh),
    };
}

/// <summary>The answer to a <see cref="JoinRequest"/>: the cluster with addresses of its members, or the reason of a refusal.</summary>
internal sealed record JoinReply(ClusterRef? Cluster, ImmutableArray<string> Contacts, JoinRefusal? Refusal)
{
    /// <summary>Maximum number of addresses, because the new node does not need more.</summary>
    private const int MaxContacts = 32;

    /// <summary>The address that the new node must take in the mesh. Null if the cluster does not use it.</summary>
    public IPAddress? MeshAddress { get; init; }

    public static JoinReply Refused(JoinRefusal refusal) => new(null, [], refusal);

    public ReadOnlyMemory<byte> Encode() => MapFields.Write(this, Fields);

    /// <exception cref="WireFormatException">The bytes are not a valid join reply.</exception>
    public static JoinReply Decode(ReadOnlyMemory<byte> bytes) => MapFields.ReadMessage<JoinReply>(bytes, Fields);

    private static JoinReply Fields(ref MapFields f, JoinReply? v) => new(
        f.Cluster(1, v?.Cluster),
        [.. f.List<string>(3, v?.Contacts.Take(MaxContacts).ToArray(), MaxContacts, static (ref writer, contact) => writer.WriteString(contact), static (ref reader) => reader.ReadString(64)) ?? []],
        RefusalFields(ref f, v?.Refusal))
    {
        MeshAddress = f.OptionalAddress(8, v?.MeshAddress),
    };

    private static JoinRefusal? RefusalFields(ref MapFields f, JoinRefusal? v)
    {
        string? text = f.OptionalText(4, v?.Text);
        var reason = (RefusalReason)f.OptionalNumber(5, (ulong?)v?.Reason, int.MaxValue);
        IPAddress? advertised = f.OptionalAddress(6, v?.Advertised);
        IPAddress? translated = f.OptionalAddress(7, v?.Translated);
        RefusalReason known = Enum.IsDefined(reason) ? reason : RefusalReason.Other;
        return text is null ? null : new JoinRefusal(known, text) { Advertised = advertised, Translated = translated };
    }
}
