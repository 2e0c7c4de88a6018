using System.Collections.Immutable;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>The numbers are part of the wire format.</summary>
internal enum KeyVerdict
{
    Granted = 0,

    /// <summary>The member has not received the removal that its key follows, or the question was a check of a valid token.</summary>
    NotYet = 1,

    /// <summary>The cluster has removed the node that asks.</summary>
    Removed = 2,

    /// <summary>The Raft log has no key for the node that asks, or another one.</summary>
    NotRecorded = 3,
    TokenUnknown = 4,
    TokenExpired = 5,
    TokenRevoked = 6,
    TokenUsedUp = 7,

    /// <summary>The cluster key was changed, or a node was removed, after the token was printed.</summary>
    TokenOutdated = 8,
}

/// <summary>The answer to a <see cref="KeyQuestion"/>.</summary>
/// <param name="Member">The name of the node that answers.</param>
/// <param name="Keys">Its active key, followed by the newer ones. Empty unless they are granted.</param>
internal sealed record KeyAnswer(KeyVerdict Verdict, string Member, ImmutableArray<RingKey> Keys)
{
    public ReadOnlyMemory<byte> Encode() => MapFields.Write(this, Fields);

    /// <exception cref="WireFormatException">The bytes are not an answer.</exception>
    public static KeyAnswer Decode(ReadOnlyMemory<byte> bytes) => MapFields.ReadMessage<KeyAnswer>(bytes, Fields);

    private static KeyAnswer Fields(ref MapFields f, KeyAnswer? v)
    {
        var verdict = (KeyVerdict)f.Number(1, (ulong?)v?.Verdict, (ulong)KeyVerdict.TokenOutdated);
        string member = f.Text(2, v?.Member);
        List<RingKey> keys = [];
        for (int i = 0; i < KeyRing.MaxSecrets; i++)
        {
            RingKey? key = f.Map(3 + (ulong)i, v?.Keys.ElementAtOrDefault(i), KeyFields);
            if (key is not null)
            {
                keys.Add(key);
            }
        }

        bool isValid = verdict == KeyVerdict.Granted == (keys.Count > 0) && keys.DistinctBy(k => k.Name.Id).Count() == keys.Count;
        return isValid ? new KeyAnswer(verdict, member, [.. keys]) : throw new WireFormatException("the keys do not fit the answer");
    }

    private static RingKey KeyFields(ref MapFields f, RingKey? v)
    {
        byte[] written = new byte[ClusterSecret.Size];
        v?.Secret.CopyTo(written);
        uint generation = (uint)f.Number(1, v?.Generation, KeyName.MaxGeneration);
        ReadOnlyMemory<byte> secret = f.Bytes(2, written, ClusterSecret.Size);
        ulong overlap = f.Number(3, (ulong?)v?.Overlap.TotalSeconds, (ulong)RingKey.MaxOverlap.TotalSeconds);
        ulong? since = f.NumberOrNull(4, (ulong?)v?.ActiveSince?.ToUnixTimeSeconds(), uint.MaxValue);
        UInt128? removed = f.OptionalId(5, v?.After?.Node.Value);
        ClusterRef? cluster = f.Cluster(6, v?.After?.Cluster);
        if (secret.Length != ClusterSecret.Size)
        {
            throw new WireFormatException("not a cluster key");
        }

        DateTimeOffset? activeSince = since is null ? null : DateTimeOffset.FromUnixTimeSeconds((long)since);
        return v ?? new RingKey(generation, new ClusterSecret(secret.Span), TimeSpan.FromSeconds((long)overlap), activeSince)
        {
            After = removed is null || cluster is null ? null : new RemovalMark(new NodeId(removed.Value), cluster.Value),
        };
    }
}
