using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Gossip.Wire.Sealing;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Cluster.Founding;

public sealed class RendezvousTests : IDisposable
{
    private readonly TestDatabase _test = new();
    private readonly KeyRing _ring = new(new ClusterSecret([.. Enumerable.Repeat((byte)1, ClusterSecret.Size)]));
    private readonly ClusterTls _tls;
    private readonly Rendezvous _rendezvous;

    public RendezvousTests()
    {
        var identity = NodeIdentity.Load(new MetaStore(_test.Database), "machine-1", NullLogger.Instance);
        _tls = new ClusterTls(_ring, identity.Id.Value, TimeProvider.System);
        var events = new EventLog(_test.Database, TimeProvider.System, "node-a", NullLogger.Instance);
        _rendezvous = new Rendezvous(
            new PeerConnector(_tls, TimeProvider.System), identity.Id, new RingFingerprints(_ring), new DuplicateNodeDetector(identity, "node-a", events, NullLogger.Instance), new Random(1), NullLogger.Instance);
    }

    [Fact]
    public async Task A_place_that_anybody_can_announce_is_told_apart_from_those_that_were_configured()
    {
        Assert.True(await _rendezvous.ResolveAsync([("192.0.2.5", 7946)], CancellationToken.None));
        _rendezvous.Add(Announced("192.0.2.66", new RingFingerprints(_ring).Active), TimeSpan.Zero);
        _rendezvous.Add(Announced("192.0.2.77", "another key"), TimeSpan.Zero);

        Assert.Equal("192.0.2.5", Assert.Single(_rendezvous.Places.Known).ToString());
        Assert.Equal("192.0.2.5", Assert.Single(_rendezvous.Places.Seeds).ToString());
        Assert.Equal("192.0.2.66", Assert.Single(_rendezvous.Places.Guessed).ToString());
    }

    [Theory]
    [InlineData(40)]
    [InlineData(400)]
    public void All_members_of_a_large_cluster_together_greet_a_stranger_about_twice_a_round(int members)
    {
        DiscoveredPeer stranger = Announced("192.0.2.66", new RingFingerprints(_ring).Active);
        _rendezvous.Add(stranger with { Node = stranger.Node with { ClusterId = 8 } }, TimeSpan.Zero);

        // This member stands for all of them, in 50 rounds.
        Assert.Equal(0, Greetings(TimeSpan.FromSeconds(3)));
        Assert.InRange(Greetings(TimeSpan.FromSeconds(6)), 70, 130);

        int Greetings(TimeSpan now) => Enumerable.Range(0, 50 * members).Sum(_ => _rendezvous.DueForMember(members, [], now).Count);
    }

    [Fact]
    public void A_member_of_a_large_cluster_greets_its_own_callers_unless_they_are_members()
    {
        IPEndPoint stranger = IPEndPoint.Parse("192.0.2.8:7946"), member = IPEndPoint.Parse("192.0.2.9:7946");
        _rendezvous.AddCaller(stranger);
        _rendezvous.AddCaller(member);

        Assert.Equal(stranger, Assert.Single(_rendezvous.DueForMember(400, [member], TimeSpan.Zero)).Endpoint);
    }

    [Fact]
    public void A_node_that_is_about_to_join_is_greeted_only_if_it_does_not_arrive()
    {
        IPEndPoint absent = IPEndPoint.Parse("192.0.2.8:7946"), arrived = IPEndPoint.Parse("192.0.2.9:7946");
        _rendezvous.Expect(absent, TimeSpan.Zero);
        _rendezvous.Expect(arrived, TimeSpan.Zero);

        Assert.Empty(_rendezvous.DueForMember(1, [], TimeSpan.FromSeconds(4)));
        Assert.Equal(absent, Assert.Single(_rendezvous.DueForMember(2, [arrived], TimeSpan.FromSeconds(5))).Endpoint);
    }

    [Fact]
    public void Many_nodes_without_a_cluster_greet_only_those_that_may_have_one()
    {
        string key = new RingFingerprints(_ring).Active;
        foreach (int host in Enumerable.Range(1, 50))
        {
            DiscoveredPeer peer = Announced($"192.0.2.{host}", key);
            _rendezvous.Add(host == 30 ? peer with { Node = peer.Node with { ClusterId = 7 } } : peer, TimeSpan.Zero);
        }

        Assert.Equal("192.0.2.30:7946", Assert.Single(_rendezvous.DueForSeeker(TimeSpan.Zero)).Endpoint.ToString());

        // After a handshake that has timed out, the node leaves the processors to the others for a while.
        _rendezvous.Rest(TimeSpan.Zero, TimeSpan.FromSeconds(3));
        Assert.Empty(_rendezvous.DueForSeeker(TimeSpan.FromSeconds(10)));
        Assert.Single(_rendezvous.DueForSeeker(TimeSpan.FromSeconds(26)));
    }

    public void Dispose()
    {
        _tls.Dispose();
        _ring.Dispose();
        _test.Dispose();
    }

    private static DiscoveredPeer Announced(string address, string fingerprint) =>
        new(new Announcement(7, fingerprint, null, 0, true, 7946, 7947), [IPAddress.Parse(address)], "eth1", IsGoodbye: false);
}
