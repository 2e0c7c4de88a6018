using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Gossip;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Cluster.Trust;

public sealed class KeyMailTests
{
    [Fact]
    public async Task A_stranger_causes_no_decryption_and_a_flood_of_valid_questions_a_limited_number()
    {
        await using var node = new LoneNode();
        NodeIdentity identity = node.Get<NodeIdentity>();
        var time = new SteppedTime(DateTimeOffset.UnixEpoch);
        var mail = new KeyMail(identity, new PeerKeys(), time);
        var stranger = new NodeKeyPair(new byte[NodeKeyPair.SeedSize]);
        KeyQuestion question = KeyQuestion.Of(new NodeId(1), "x", stranger.Public);
        SealedQuestion valid = KeyEnvelope.Seal(question, identity.KeyPair.Public);

        Assert.Equal(0, Flood(KeyEnvelope.Seal(question, stranger.Public).Datagram));
        Assert.Equal(0, Flood(KeyEnvelope.Seal(new KeyAnswer(KeyVerdict.Removed, "x", []), valid)));
        Assert.Equal(100, Flood(valid.Datagram));
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(50, Flood(valid.Datagram));

        int Flood(byte[] datagram) => Enumerable.Range(0, 1000).Count(number =>
        {
            mail.Deliver(datagram, reply: _ => { });
            return mail.Questions.TryRead(out KeyLetter? _) || mail.Answers.TryRead(out byte[]? _);
        });
    }
}
