using Kcore.Daemon.Cluster;
using Kcore.Daemon.Programs;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>First frame of a <c>StreamKind.Api</c> stream. It names the user on whose behalf the sending node makes the request.</summary>
/// <param name="User">As in <see cref="Events.EventActor"/>, like the other texts. They are only for events, and grant nothing.</param>
internal sealed record ForwardRequest(uint UserId, uint GroupId, string? User = null, string? Login = null, string? Via = null)
{
    /// <summary>Whether the sender knows <see cref="Cluster.Streams.PackedStream"/>.</summary>
    public bool CanPack { get; init; }

    private const int NameBytes = 4 * SystemUser.NameLengthMax;

    public ReadOnlyMemory<byte> Encode() => MapFields.Write(this, Fields);

    /// <exception cref="WireFormatException">The bytes are not a valid request, or the request does not name the user.</exception>
    public static ForwardRequest Decode(ReadOnlyMemory<byte> bytes) => MapFields.ReadMessage<ForwardRequest>(bytes, Fields);

    private static ForwardRequest Fields(ref MapFields f, ForwardRequest? v) => new(
        Id(f.NumberOrNull(1, v?.UserId, uint.MaxValue)),
        Id(f.NumberOrNull(2, v?.GroupId, uint.MaxValue)),
        f.OptionalText(3, v?.User, NameBytes),
        f.OptionalText(4, v?.Login, NameBytes),
        f.OptionalText(5, v?.Via, NameBytes))
    {
        CanPack = f.OptionalFlag(6, v?.CanPack),
    };

    // User id 0 is root, so a missing field must not be read as 0.
    private static uint Id(ulong? number) => (uint?)number ?? throw new WireFormatException("a forwarded request names no user");
}

/// <summary>Answer to a <see cref="ForwardRequest"/>. HTTP/1.1 follows on the stream if the request is accepted.</summary>
/// <param name="Refusal">Why the node cannot accept the request now; null if it accepts.</param>
/// <param name="MayStay">Whether the node has room for a connection that stays open after its request.</param>
/// <param name="IsPacked">Whether both directions continue as a <see cref="Cluster.Streams.PackedStream"/>.</param>
internal sealed record ForwardReply(string? Refusal, bool MayStay = false, bool IsPacked = false)
{
    private const int TextBytes = 1024;

    public ReadOnlyMemory<byte> Encode() => MapFields.Write(this, Fields);

    /// <exception cref="WireFormatException">The bytes are not a valid answer.</exception>
    public static ForwardReply Decode(ReadOnlyMemory<byte> bytes) => MapFields.ReadMessage<ForwardReply>(bytes, Fields);

    private static ForwardReply Fields(ref MapFields f, ForwardReply? v) =>
        new(f.OptionalText(1, v?.Refusal, TextBytes), f.OptionalFlag(2, v?.MayStay), f.OptionalFlag(3, v?.IsPacked));
}
