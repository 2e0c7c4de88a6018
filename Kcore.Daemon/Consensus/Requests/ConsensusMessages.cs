using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Consensus.Requests;

/// <summary>
/// A request to the leader of the log. Its content depends on the kind. <c>Propose</c> has a command. <c>Transfer</c> has the uid of the next leader, or
/// nothing. <c>LogReport</c> and <c>Read</c> have no content.
/// </summary>
/// <param name="Number">Assigns answers to requests on a stream that carries several requests at once.</param>
internal sealed record ConsensusRequest(ClusterRef Cluster, ReadOnlyMemory<byte> Command, ulong Number = 0)
{
    private const int CommandBytes = 64 * 1024;

    public ReadOnlyMemory<byte> Encode() => MapFields.Write(this, Fields);

    /// <exception cref="WireFormatException">The bytes are not a request.</exception>
    public static ConsensusRequest Decode(ReadOnlyMemory<byte> bytes) => MapFields.ReadMessage<ConsensusRequest>(bytes, Fields);

    private static ConsensusRequest Fields(ref MapFields f, ConsensusRequest? v) =>
        new(f.Cluster(1, v?.Cluster) ?? default, f.Bytes(3, v?.Command, CommandBytes), f.Number(4, v?.Number));
}

/// <summary>The result of a request, or the reason why it failed.</summary>
/// <param name="Failure">Null when <paramref name="Result"/> holds the encoded result.</param>
/// <param name="Leader">The leader, as far as the answering node knows.</param>
/// <param name="Number">The number of the request.</param>
internal sealed record ConsensusReply(ProposeFailure? Failure, ReadOnlyMemory<byte> Result, string? Text, NodeId? Leader = null, ulong Number = 0)
{
    private const int ResultBytes = 64 * 1024;
    private const int TextCharacters = 160;

    public ReadOnlyMemory<byte> Encode() => MapFields.Write(this, Fields);

    /// <exception cref="WireFormatException">The bytes are not a reply.</exception>
    public static ConsensusReply Decode(ReadOnlyMemory<byte> bytes) => MapFields.ReadMessage<ConsensusReply>(bytes, Fields);

    private static ConsensusReply Fields(ref MapFields f, ConsensusReply? v) => new(
        Failure: (ProposeFailure?)f.NumberOrNull(1, (ulong?)v?.Failure, byte.MaxValue),
        Text: f.OptionalText(2, v?.Text is { Length: > TextCharacters } text ? text[..TextCharacters] : v?.Text),
        Result: f.Bytes(3, v?.Result, ResultBytes),
        Leader: f.OptionalId(4, v?.Leader?.Value) is { } leader ? new NodeId(leader) : null,
        Number: f.Number(5, v?.Number));
}
