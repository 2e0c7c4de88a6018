using System.Security.Cryptography;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Cluster.Trust;

public sealed class KeyEnvelopeTests
{
    private static readonly NodeKeyPair Host = NewPair(), Member = NewPair(), Stranger = NewPair();

    private static readonly RingKey Key =
        new(3, ClusterKeyFile.NewSecret(), TimeSpan.FromHours(2), DateTimeOffset.FromUnixTimeSeconds(1_800_000_000))
        {
            After = new RemovalMark(new NodeId(9), new ClusterRef(7, 2)),
        };

    private static readonly KeyAnswer Granted = new(KeyVerdict.Granted, "node-a", [Key]);

    [Fact]
    public void Only_the_member_reads_the_question_and_only_the_host_its_answer()
    {
        SealedQuestion sent = Ask();
        SealedQuestion received = KeyEnvelope.OpenQuestion(sent.Datagram, Member)!;
        byte[] answer = KeyEnvelope.Seal(Granted, received);

        Assert.Equal(sent.Question.Encode().ToArray(), received.Question.Encode().ToArray());
        Assert.Null(KeyEnvelope.OpenQuestion(sent.Datagram, Stranger));
        Assert.Null(KeyEnvelope.OpenAnswer(answer, sent, Stranger));
        RingKey read = Assert.Single(KeyEnvelope.OpenAnswer(answer, sent, Host)!.Keys);
        Assert.True(read.Secret.HasSameBytes(Key.Secret));
        Assert.Equal(Key, read with { Secret = Key.Secret });
    }

    [Fact]
    public void A_stranger_who_knows_the_key_of_the_host_cannot_answer()
    {
        SealedQuestion sent = Ask();
        SealedQuestion guessed = sent with { Question = KeyQuestion.Of(sent.Question.Node, sent.Question.Name, Host.Public) };

        Assert.Null(KeyEnvelope.OpenAnswer(KeyEnvelope.Seal(Granted, guessed), sent, Host));
        Assert.Null(KeyEnvelope.OpenAnswer(KeyEnvelope.Seal(Granted, Ask()), sent, Host));
    }

    [Fact]
    public void Each_changed_byte_is_noticed()
    {
        SealedQuestion sent = Ask();
        byte[] answer = KeyEnvelope.Seal(Granted, sent);

        Assert.All(Changed(sent.Datagram), datagram => Assert.Null(KeyEnvelope.OpenQuestion(datagram, Member)));
        Assert.All(Changed(answer), datagram => Assert.Null(KeyEnvelope.OpenAnswer(datagram, sent, Host)));

        static IEnumerable<byte[]> Changed(byte[] bytes) =>
            bytes.Select((_, at) => bytes.Select((value, i) => (byte)(i == at ? value ^ 1 : value)).ToArray());
    }

    /// <summary>X25519 gives a shared secret of zeros for such a point (RFC 7748, section 6.1).</summary>
    [Fact]
    public void A_key_of_a_low_order_is_refused()
    {
        SealedQuestion sent = Ask();
        byte[] zeros = [.. sent.Datagram[..10], .. new byte[32], .. sent.Datagram[42..]];

        Assert.Null(KeyEnvelope.OpenQuestion(zeros, Member));
        Assert.ThrowsAny<CryptographicException>(
            () => KeyEnvelope.Seal(Granted, sent with { Question = sent.Question with { Key = new PublicNodeKey(0, 0) } }));
    }

    [Fact]
    public void A_token_has_the_invitation_and_notices_each_wrong_or_missing_character()
    {
        var token = new JoinToken(Key: null, Cluster: 7) { Invitation = new InvitationTicket(Member.Public, UInt128.MaxValue - 5) };
        string text = token.Print();

        Assert.Matches("^kcore2-[a-z2-7]{109}$", text);
        Assert.True(JoinToken.TryParse($" {text.ToUpperInvariant()}\n", out JoinToken? read));
        Assert.Equal(token, read);
        for (int i = 0; i < text.Length; i++)
        {
            Assert.False(JoinToken.TryParse(text[..i] + (text[i] == 'q' ? 'a' : 'q') + text[(i + 1)..], out _), $"changed at {i}");
            Assert.False(JoinToken.TryParse(text[..i], out _), $"cut at {i}");
        }
    }

    private static NodeKeyPair NewPair() => new(RandomNumberGenerator.GetBytes(NodeKeyPair.SeedSize));

    private static SealedQuestion Ask() =>
        KeyEnvelope.Seal(KeyQuestion.Of(new NodeId(1), "node-b", Host.Public) with { Secret = 42 }, Member.Public);
}
