using System.Net;
using System.Security.Cryptography;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Fuzz.Mutators;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Fuzz.Targets;

/// <summary>The probes at the WireGuard port, and the join token with its endpoints.</summary>
internal static class MeshTargets
{
    public static readonly Func<FuzzTarget>[] All = [Probe, SealedProbe, Token, TokenEndpoints];

    private static readonly ValueList<IPEndPoint> Endpoints =
        [IPEndPoint.Parse("203.0.113.1:51820"), IPEndPoint.Parse("[2001:db8::1]:443")];

    private static readonly MeshCard Member = new(new NodeId(1), "node-a", 7, MeshStance.On, 7946)
    {
        Address = IPAddress.Parse("198.18.0.1"),
        Key = WireguardKey.TryFrom([.. Enumerable.Repeat((byte)7, WireguardKey.ByteCount)]),
    };

    private static readonly MeshProbe[] Probes =
    [
        new(IsAnswer: false, new MeshCard(new NodeId(2), "node-b", 0, MeshStance.Seeking, 7946), To: null, Nonce: 1),
        new(IsAnswer: false, Member, new NodeId(2), Nonce: 2) { Candidates = Endpoints },
        new(IsAnswer: true, Member, new NodeId(2), Nonce: 3) { Seen = Endpoints[1], IsReady = true, IsRemoved = true, DirectPaths = 49 },
    ];

    private static FuzzTarget Probe() => new(
        "mesh-probe",
        new MessagePackMutator(),
        [.. Probes.Select(probe => probe.Encode().ToArray())],
        bytes => MeshProbe.Decode(bytes))
    {
        IsRefusal = exception => exception is WireFormatException,
        Write = value => ((MeshProbe)value).Encode().ToArray(),
    };

    // Anybody on the internet can send these.
    private static FuzzTarget SealedProbe()
    {
        var ring = new KeyRing(new ClusterSecret(new byte[ClusterSecret.Size]));
        var seal = new ProbeSeal(ring);
        byte[][] samples = [.. Probes.Select(probe => seal.Seal(probe, ring.Active.KeyId))];
        return new FuzzTarget("mesh-sealed-probe", new ByteMutator(isBigEndian: true, lengthMax: 2 * ProbeSeal.BytesMax), samples, bytes =>
        {
            MeshProbe? probe = seal.Open(bytes, out _);
            bool isForged = probe is not null && !samples.Any(sample => sample.AsSpan().SequenceEqual(bytes));
            return isForged ? throw new FuzzFailureException("A changed probe was accepted.", bytes) : probe;
        });
    }

    private static FuzzTarget Token() => new(
        "join-token",
        new ByteMutator(isBigEndian: true, lengthMax: 2 * JoinTokenFormat.LengthMax),
        [Encoding.UTF8.GetBytes(TokenWith([])), Encoding.UTF8.GetBytes(TokenWith(Endpoints))],
        bytes => Parse(Encoding.UTF8.GetString(bytes)))
    {
        Write = value => Encoding.UTF8.GetBytes(((JoinToken)value).Print()),
    };

    /// <summary>The input is the second part without its checksum, which would otherwise stop each change before the reader.</summary>
    private static FuzzTarget TokenEndpoints()
    {
        const int SumSize = 4;
        string key = TokenWith([]);
        return new FuzzTarget(
            "join-token-endpoints", new ByteMutator(isBigEndian: true, lengthMax: 300), [PartOf(Endpoints), PartOf([Endpoints[0]])], Read)
        {
            Write = value => PartOf((ValueList<IPEndPoint>)value),
        };

        static byte[] PartOf(ValueList<IPEndPoint> endpoints) =>
            Base32.Decode(TokenWith(endpoints).AsSpan()[(JoinTokenFormat.KeyLength + 1)..^1])![..^SumSize];

        object? Read(byte[] bytes)
        {
            string part = Base32.Encode([.. bytes, .. SHA256.HashData(bytes).AsSpan(0, SumSize)]);
            return Parse(key + JoinTokenFormat.EndpointsStart + part + JoinTokenFormat.EndpointsEnd)?.Endpoints;
        }
    }

    private static JoinToken? Parse(string text) => JoinToken.TryParse(text, out JoinToken? token) ? token : null;

    private static string TokenWith(ValueList<IPEndPoint> endpoints)
    {
        using var secret = new ClusterSecret(new byte[ClusterSecret.Size]);
        return new JoinToken(new RingKey(3, secret, RingKey.DefaultOverlap, null), Cluster: 7) { Endpoints = endpoints }.Print();
    }
}
