using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

public sealed class ProbeSealTests : IDisposable
{
    private static readonly IPEndPoint LongEndpoint = IPEndPoint.Parse("[2001:db8:1111:2222:3333:4444:5555:6666]:51820");

    private static readonly MeshProbe Smallest =
        new(IsAnswer: false, new MeshCard(new NodeId(1), "a", 0, MeshStance.Seeking, 1), To: null, 0);

    private static readonly MeshCard FullCard = new(new NodeId(1), new string('n', 63), UInt128.MaxValue, MeshStance.On, 7946)
    {
        Address = IPAddress.Parse("198.18.0.1"),
        Key = WireguardKey.TryFrom([.. Enumerable.Repeat((byte)7, 32)]),
    };

    private static readonly MeshProbe Largest = new(IsAnswer: true, FullCard, new NodeId(2), ulong.MaxValue)
    {
        Seen = LongEndpoint,
        IsReady = true,
        IsRemoved = true,
        Candidates = [.. Enumerable.Repeat(LongEndpoint, EndpointList.Max)],
        DirectPaths = 499,
    };

    private readonly KeyRing _ring = new(Secret(1));
    private readonly ProbeSeal _seal;

    public ProbeSealTests() => _seal = new ProbeSeal(_ring);

    public void Dispose()
    {
        _seal.Dispose();
        _ring.Dispose();
    }

    [Fact]
    public void The_smallest_and_the_largest_probe_read_back()
    {
        foreach (MeshProbe probe in (MeshProbe[])[Smallest, Largest])
        {
            Assert.Equal(probe, MeshProbe.Decode(probe.Encode()));
            Assert.Equal(probe, _seal.Open(_seal.Seal(probe, _ring.Active.KeyId), out uint keyId));
            Assert.Equal(_ring.Active.KeyId, keyId);
        }
    }

    [Fact]
    public void A_probe_with_an_address_outside_of_the_mesh_is_refused()
    {
        MeshProbe probe = Largest with { From = FullCard with { Address = IPAddress.Parse("10.0.0.1") } };

        Assert.Throws<WireFormatException>(() => MeshProbe.Decode(probe.Encode()));
    }

    [Fact]
    public void A_datagram_shows_no_name_and_is_no_message_of_WireGuard()
    {
        byte[] datagram = _seal.Seal(Largest, _ring.Active.KeyId);

        Assert.Equal(-1, datagram.AsSpan().IndexOf("nnnn"u8));
        Assert.NotInRange(datagram[0], 1, 4);
    }

    [Fact]
    public void Any_changed_byte_and_any_other_length_is_refused()
    {
        byte[] datagram = _seal.Seal(Largest, _ring.Active.KeyId);
        for (int i = 0; i < datagram.Length; i++)
        {
            byte[] changed = [.. datagram];
            changed[i] ^= 1;
            Assert.Null(_seal.Open(changed, out _));
            Assert.Null(_seal.Open(datagram.AsSpan(0, i), out _));
        }

        Assert.Null(_seal.Open([.. datagram, .. new byte[16]], out _));
    }

    [Fact]
    public void The_probe_of_another_cluster_is_refused_also_with_the_id_of_this_key()
    {
        using var ring = new KeyRing(Secret(2));
        using var stranger = new ProbeSeal(ring);
        byte[] datagram = stranger.Seal(Smallest, ring.Active.KeyId);
        Assert.Null(_seal.Open(datagram, out _));

        _seal.Seal(Smallest, _ring.Active.KeyId).AsSpan(0, 6).CopyTo(datagram);
        Assert.Null(_seal.Open(datagram, out _));
    }

    [Fact]
    public void Both_keys_work_during_a_rotation_and_only_the_new_one_after_it()
    {
        uint oldId = _ring.Active.KeyId;
        byte[] old = _seal.Seal(Smallest, oldId);
        ClusterSecret next = Secret(2);
        Assert.True(_ring.TryAdd(next) && _ring.Use(next.KeyId));
        byte[] fresh = _seal.Seal(Smallest, next.KeyId);

        Assert.Equal((Smallest, oldId), (_seal.Open(old, out uint usedId), usedId));

        Assert.True(_ring.Remove(oldId));
        Assert.Null(_seal.Open(old, out _));
        Assert.Empty(_seal.Seal(Smallest, oldId));
        Assert.Equal(Smallest, _seal.Open(fresh, out _));
    }

    private static ClusterSecret Secret(byte fill) => new([.. Enumerable.Repeat(fill, ClusterSecret.Size)]);
}
