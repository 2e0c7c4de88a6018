using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Fuzz.Mutators;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Fuzz.Targets;

/// <summary>The token, and the messages with which a node gets the cluster key.</summary>
internal static class KeyTargets
{
    private static readonly NodeKeyPair Pair = new(new byte[NodeKeyPair.SeedSize]);

    private static readonly KeyQuestion Question = new(new NodeId(1), "node-b", Pair.Public, new byte[32]) { Secret = 42 };

    private static readonly RingKey Key = new(3, new ClusterSecret(new byte[ClusterSecret.Size]), RingKey.DefaultOverlap, null)
    {
        After = new RemovalMark(new NodeId(9), new ClusterRef(7, 2)),
    };

    private static readonly KeyAnswer[] Answers = [new(KeyVerdict.Granted, "node-a", [Key]), new(KeyVerdict.TokenExpired, "node-a", [])];

    public static readonly Func<FuzzTarget>[] All = [Token, PlainQuestion, PlainAnswer, SealedQuestion, SealedAnswer];

    private static ByteMutator Mutator => new(isBigEndian: true, lengthMax: 2 * KeyEnvelope.BytesMax);

    private static FuzzTarget Token() => new(
        "invitation-token",
        new ByteMutator(isBigEndian: true, lengthMax: 2 * JoinTokenFormat.LengthMax),
        [Encoding.UTF8.GetBytes(new JoinToken(Key: null, Cluster: 7) { Invitation = new InvitationTicket(Pair.Public, 42) }.Print())],
        bytes => JoinToken.TryParse(Encoding.UTF8.GetString(bytes), out JoinToken? token) ? token : null)
    {
        Write = value => Encoding.UTF8.GetBytes(((JoinToken)value).Print()),
    };

    private static FuzzTarget PlainQuestion() => PeerTargets.Message(
        "key-question",
        [Question.Encode(), (Question with { Secret = null }).Encode()],
        bytes => KeyQuestion.Decode(bytes),
        value => ((KeyQuestion)value).Encode());

    private static FuzzTarget PlainAnswer() => PeerTargets.Message(
        "key-answer",
        [.. Answers.Select(answer => answer.Encode())],
        bytes => KeyAnswer.Decode(bytes),
        value => ((KeyAnswer)value).Encode());

    private static FuzzTarget SealedQuestion() =>
        Sealed("key-question-sealed", KeyEnvelope.Seal(Question, Pair.Public).Datagram, bytes => KeyEnvelope.OpenQuestion(bytes, Pair));

    private static FuzzTarget SealedAnswer()
    {
        SealedQuestion asked = KeyEnvelope.Seal(Question, Pair.Public);
        return Sealed("key-answer-sealed", KeyEnvelope.Seal(Answers[0], asked), bytes => KeyEnvelope.OpenAnswer(bytes, asked, Pair));
    }

    private static FuzzTarget Sealed(string name, byte[] sample, Func<byte[], object?> open) => new(name, Mutator, [sample], bytes =>
    {
        object? message = open(bytes);
        bool isForged = message is not null && !sample.AsSpan().SequenceEqual(bytes);
        return isForged ? throw new FuzzFailureException("A changed datagram was accepted.", bytes) : message;
    });
}
