using System.Security.Cryptography;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>Asks one member for the cluster keys. The sender need not have one.</summary>
/// <param name="Key">The answer is sealed to it, so the sender need not prove anything.</param>
/// <param name="AnswerKey">Random bytes. Only the receiver reads them, so they authenticate the answer.</param>
internal sealed record KeyQuestion(NodeId Node, string Name, PublicNodeKey Key, ReadOnlyMemory<byte> AnswerKey)
{
    private const int AnswerKeySize = 32;

    /// <summary>The secret of a token. Null if the sender asks as a member.</summary>
    public UInt128? Secret { get; init; }

    /// <summary>Asks only whether the token is valid. A node that has left does this before its reset.</summary>
    public bool IsCheck { get; init; }

    public static KeyQuestion Of(NodeId node, string name, PublicNodeKey key) =>
        new(node, name, key, RandomNumberGenerator.GetBytes(AnswerKeySize));

    public ReadOnlyMemory<byte> Encode() => MapFields.Write(this, Fields);

    /// <exception cref="WireFormatException">The bytes are not a question.</exception>
    public static KeyQuestion Decode(ReadOnlyMemory<byte> bytes) => MapFields.ReadMessage<KeyQuestion>(bytes, Fields);

    /// <summary>Omits the secret, so that it cannot appear in a log.</summary>
    public override string ToString() => $"question of node {Name}";

    private static KeyQuestion Fields(ref MapFields f, KeyQuestion? v)
    {
        var question = new KeyQuestion(
            new NodeId(f.Id(1, v?.Node.Value)),
            f.Text(2, v?.Name),
            PublicNodeKey.Field(ref f, 3, v?.Key) ?? throw new WireFormatException("a question without a key"),
            f.Bytes(4, v?.AnswerKey, AnswerKeySize))
        {
            Secret = f.OptionalId(5, v?.Secret),
            IsCheck = f.OptionalFlag(6, v?.IsCheck),
        };
        return question.AnswerKey.Length == AnswerKeySize ? question : throw new WireFormatException("not a key for the answer");
    }
}
