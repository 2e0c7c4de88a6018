using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Tests.Cluster.Founding;

/// <summary>The small messages that nodes exchange on streams: hello, join and propose.</summary>
public sealed class PeerMessageTests
{
    private static readonly ClusterRef Home = new(UInt128.Parse("00112233445566778899aabbccddeeff", System.Globalization.NumberStyles.AllowHexSpecifier, System.Globalization.CultureInfo.InvariantCulture), 3);

    private static readonly IPEndPoint Endpoint = new(new IPAddress([192, 0, 2, 10]), 7946);

    [Fact]
    public void A_hello_has_the_standing_of_its_cluster_and_continues_those_that_dissolved()
    {
        HelloMessage hello = HelloMessage.Decode(new HelloMessage("node-a", Home, false, Endpoint, [7]) { Voters = 3 }.Encode());

        Assert.Equal(new Standing(Home.Id, IsInUse: true, Voters: 3), hello.Standing);
        Assert.Equal((true, true, false), (hello.Continues(Home.Id), hello.Continues(7), hello.Continues(8)));
    }

    [Fact]
    public void A_hello_is_read_as_it_was_said()
    {
        HelloMessage[] messages = [new("node-a", Home, true, Endpoint) { BootNonce = 77, Twin = new IPEndPoint(IPAddress.Loopback, 5) }, new("node-a", Home, true, Endpoint) { Known = new KnownStart(uint.MaxValue, 3) }, new("node-a", Home, true, Endpoint), new("node-a", Home, false, Endpoint) { Removed = true }, new("node-a", Home, false, Endpoint) { Decides = true }, new("", null, false, Endpoint), new("node-a", Home with { Epoch = uint.MaxValue }, false, Endpoint)];

        Assert.All(messages, m => Assert.Equal(m, HelloMessage.Decode(m.Encode())));
    }

    [Fact]
    public void The_messages_of_released_versions_are_read_whatever_the_order_of_their_keys()
    {
        // A released version writes the cluster of a hello, its keys 3 and 4, behind the endpoint and the start.
        HelloMessage hello = HelloMessage.Decode(Convert.FromHexString(
            "8901a66e6f64652d6102c305af3139322e302e322e31303a37393436064d09020a0803c41000112233445566778899aabbccddeeff04030bc3"));
        ConsensusRequest request = ConsensusRequest.Decode(Convert.FromHexString("84040903c403010203020301c41000112233445566778899aabbccddeeff"));

        Assert.Equal(new HelloMessage("node-a", Home, true, Endpoint) { BootNonce = 77, Known = new KnownStart(2, 8), Removed = true }, hello);
        Assert.Equal((Home, 9ul), (request.Cluster, request.Number));
        Assert.Equal([1, 2, 3], request.Command.ToArray());
    }

    [Fact]
    public void Released_versions_can_read_the_messages()
    {
        // Their readers accept any order, but only these keys and types.
        const string Id = "c41000112233445566778899aabbccddeeff";
        (string Released, ReadOnlyMemory<byte> Now)[] messages =
        [
            ($"8601a66e6f64652d6102c303{Id}040305af3139322e302e322e31303a37393436064d", new HelloMessage("node-a", Home, true, Endpoint) { BootNonce = 77 }.Encode()),
            ($"8401a66e6f64652d6102{Id}030704a5312e322e33", new JoinRequest("node-a", Home.Id, new NodeSoftware(7, "1.2.3")).Encode()),
            ($"8301{Id}02030391a3613a31", new JoinReply(Home, ["a:1"], null).Encode()),
            ($"8201{Id}0209", new KeyRequest(Home.Id, 9).Encode()),
            ($"8401{Id}020303c4030102030409", new ConsensusRequest(Home, new byte[] { 1, 2, 3 }, 9).Encode()),
            ("8203c40204050509", new ConsensusReply(null, new byte[] { 4, 5 }, null, null, 9).Encode()),
            ($"84010102a26e6f04{Id}0509", new ConsensusReply((ProposeFailure)1, default, "no", new NodeId(Home.Id), 9).Encode()),
        ];

        Assert.All(messages, m => Assert.Equal(m.Released, Convert.ToHexStringLower(m.Now.Span)));
    }

    [Theory]
    [InlineData(5, 70, false)]
    [InlineData(4, 71, false)]
    [InlineData(5, 71, true)]
    [InlineData(6, 71, true)]
    public void A_start_is_overtaken_by_another_one_that_is_not_older(uint epoch, ulong nonce, bool isOvertaken) =>
        Assert.Equal(isOvertaken, new KnownStart(5, 70).IsOvertakenBy(new KnownStart(epoch, nonce)));

    [Fact]
    public void A_hello_tells_which_VMs_were_given_up()
    {
        var hello = new HelloMessage("node-a", Home, true, Endpoint) { GivenUp = [.. Enumerable.Range(1, 200).Select(id => (UInt128)id)] };

        Assert.Equal(hello.GivenUp.Take(HelloMessage.GivenUpMax), HelloMessage.Decode(hello.Encode()).GivenUp);
    }

    [Fact]
    public void A_hello_tells_which_clusters_have_ended()
    {
        UInt128[] ended = [.. Enumerable.Range(0, 40).Select(_ => Uid.NewRandom())];
        HelloMessage read = HelloMessage.Decode(new HelloMessage("node-a", Home, true, Endpoint, [.. ended]).Encode());

        Assert.Equal(ended.Take(HelloMessage.EndedMax), read.Ended);
        Assert.True(HelloMessage.Decode(new HelloMessage("node-a", null, true, Endpoint, []).Encode()).Ended.IsDefault);
    }

    [Fact]
    public void A_key_is_read_as_it_was_given_and_a_refusal_gives_its_reason()
    {
        var key = new RingKey(3, new ClusterSecret([.. Enumerable.Range(0, 32).Select(i => (byte)i)]), TimeSpan.FromHours(2), null);
        RingKey read = KeyReply.Decode(new KeyReply(key, null).Encode()).Key!;

        Assert.Equal((key.Name, key.Overlap), (read.Name, read.Overlap));
        Assert.True(read.Secret.HasSameBytes(key.Secret));
        Assert.Equal("not a member", KeyReply.Decode(new KeyReply(null, "not a member").Encode()).Refusal);
        Assert.Equal(new KeyRequest(Home.Id, 9), KeyRequest.Decode(new KeyRequest(Home.Id, 9).Encode()));
    }

    [Fact]
    public void What_a_node_states_of_its_keys_is_read_back_and_nonsense_is_nothing()
    {
        var holding = new KeyHolding([new KeyName(0, 9), new KeyName(1, 3)], new KeyName(1, 3));
        CatalogEntry Entry(ReadOnlyMemory<byte> value, string key = KeyHolding.Key) =>
            CatalogEntry.Create(new NodeId(1), key, 1, KeyHolding.Kind, EntryFlags.None, value);

        Assert.Equal(holding, KeyHolding.Read(Entry(holding.Encode())));
        Assert.Null(KeyHolding.Read(Entry(holding.Encode(), "other")));
        Assert.Null(KeyHolding.Read(Entry(new KeyHolding([new KeyName(0, 9)], new KeyName(1, 3)).Encode())));
        Assert.Null(KeyHolding.Read(Entry(new KeyHolding([new KeyName(uint.MaxValue, 9)], new KeyName(uint.MaxValue, 9)).Encode())));
        byte[] bytes = holding.Encode().ToArray();
        for (int length = 0; length < bytes.Length; length++)
        {
            Assert.Null(KeyHolding.Read(Entry(bytes.AsMemory(0, length))));
        }
    }

    [Fact]
    public void A_request_to_join_is_read_as_it_was_sent()
    {
        var request = new JoinRequest("node-a", Uid.NewRandom(), new NodeSoftware(7, "1.2.3"))
        {
            Endpoint = Endpoint,
            LocalAddress = IPAddress.Loopback,
        };

        Assert.Equal(request, JoinRequest.Decode(request.Encode()));
    }

    [Fact]
    public void An_answer_to_join_names_the_cluster_and_a_bounded_number_of_contacts()
    {
        JoinReply read = JoinReply.Decode(new JoinReply(Home, [.. Enumerable.Range(1, 100).Select(i => $"192.0.2.{i}:7946")], null).Encode());

        Assert.Equal(Home, read.Cluster);
        Assert.Equal(32, read.Contacts.Length);
        Assert.Equal("192.0.2.1:7946", read.Contacts[0]);
        Assert.Null(read.Refusal);
    }

    [Fact]
    public void A_refusal_to_join_gives_its_reason()
    {
        var refusal = JoinRefusal.BehindNat("node-b", IPAddress.Parse("192.168.1.10"), Endpoint.Address);

        JoinReply read = JoinReply.Decode(JoinReply.Refused(refusal).Encode());

        Assert.Null(read.Cluster);
        Assert.Equal(refusal, read.Refusal);
    }

    [Theory]
    [InlineData("82039004a26e6f")]
    [InlineData("83039004a26e6f0563")]
    public void A_refusal_without_a_known_reason_keeps_its_text(string bytes) =>
        Assert.Equal(JoinRefusal.Other("no"), JoinReply.Decode(Convert.FromHexString(bytes)).Refusal);

    [Fact]
    public void A_proposal_and_its_answers_are_read_as_they_were_sent()
    {
        ConsensusRequest request = ConsensusRequest.Decode(new ConsensusRequest(Home, new byte[] { 1, 2, 3 }).Encode());
        ConsensusReply done = ConsensusReply.Decode(new ConsensusReply(null, new byte[] { 4, 5 }, null).Encode());
        ConsensusReply failed = ConsensusReply.Decode(new ConsensusReply(ProposeFailure.UnknownOutcome, default, "time ran out").Encode());

        Assert.Equal(Home, request.Cluster);
        Assert.Equal([1, 2, 3], request.Command.ToArray());
        Assert.Null(done.Failure);
        Assert.Equal([4, 5], done.Result.ToArray());
        Assert.Equal((ProposeFailure.UnknownOutcome, "time ran out", null), (failed.Failure, failed.Text, failed.Leader));
        Assert.Equal(new NodeId(5), ConsensusReply.Decode(new ConsensusReply(ProposeFailure.NotLeader, default, "", new NodeId(5)).Encode()).Leader);
    }

    [Fact]
    public void A_command_too_large_for_the_log_is_not_read() =>
        Assert.Throws<WireFormatException>(() => ConsensusRequest.Decode(new ConsensusRequest(Home, new byte[(64 * 1024) + 1]).Encode()));
}
