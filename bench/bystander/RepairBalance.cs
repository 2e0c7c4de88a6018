using System.Buffers.Binary;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Bench.Bystander;

/// <summary>
/// Lets the simulated nodes start only as many repairs with the real node as that node starts itself. While a real cluster changes, all
/// digests differ, and each node spreads its few repairs over many peers. Simulated nodes agree with each other, so all of them would
/// spend their repairs on the real node. Most of them therefore get their own digests in its pings and acknowledgements.
/// </summary>
internal sealed class RepairBalance
{
    // The layout of frames and the numbers of their types, as in Kcore.Gossip/Wire.
    private const int HeaderBytes = 3;
    private const byte Ping = 2, Ack = 4, Buckets = 18;

    /// <summary>The MessagePack code of a number with eight bytes. Digests are random, so they hardly ever have a shorter form.</summary>
    private const byte FullNumber = 0xCF;
    private const int DigestBytes = 1 + sizeof(ulong);

    /// <summary>The nodes that have seen a difference. They see the true digests until these agree.</summary>
    private readonly HashSet<NodeId> _differing = [];

    /// <summary>The repairs that the real node has started, minus those of the simulated nodes.</summary>
    private long _credit;

    /// <summary>The same for streams. A core with the shared catalog sees no changes arrive, and would open twice as many.</summary>
    private long _streamCredit;

    public void NoteRealStream() => _streamCredit++;

    /// <summary>Returns whether a simulated node may open a stream to the real one. A probe is always allowed.</summary>
    public bool TryOpenStream(ReadOnlyMemory<byte> request)
    {
        if (FramesOf(request).Any(frame => frame.Type == Ping))
        {
            return true;
        }

        if (_streamCredit == 0)
        {
            return false;
        }

        _streamCredit--;
        return true;
    }

    public void NoteSent(ReadOnlyMemory<byte> payload) => _credit -= StartsRepair(payload) ? 1 : 0;

    /// <summary>Returns what a core gets in place of a payload from the real node.</summary>
    public ReadOnlyMemory<byte> Filter(ReadOnlyMemory<byte> payload, NodeId receiver, GossipCore core)
    {
        _credit += StartsRepair(payload) ? 1 : 0;
        int position = PositionOfDigests(payload);
        if (position < 0)
        {
            return payload;
        }

        byte[] agreeing = payload.ToArray();
        BinaryPrimitives.WriteUInt64BigEndian(agreeing.AsSpan(position + 1), core.CatalogDigest);
        BinaryPrimitives.WriteUInt64BigEndian(agreeing.AsSpan(position + DigestBytes + 1), core.MembershipDigest);
        if (payload.Span.SequenceEqual(agreeing))
        {
            _differing.Remove(receiver);
        }
        else if (_credit > 0)
        {
            _differing.Add(receiver);
        }

        return _differing.Contains(receiver) ? payload : agreeing;
    }

    private static bool StartsRepair(ReadOnlyMemory<byte> payload) => FramesOf(payload).Any(frame => frame.Type == Buckets);

    /// <summary>Returns where the digest of the catalog begins, or -1. The digest of the members follows it.</summary>
    private static int PositionOfDigests(ReadOnlyMemory<byte> payload)
    {
        (byte type, int body) = FramesOf(payload).FirstOrDefault(frame => frame.Type is Ping or Ack);
        if (body == 0)
        {
            return -1;
        }

        // Both frames begin with a sequence number, and a ping then names its target.
        var reader = new MessagePackReader(payload[body..]);
        reader.ReadArrayHeader();
        reader.Skip();
        if (type == Ping)
        {
            reader.Skip();
        }

        int position = body + reader.Position;
        bool areFull = payload.Span[position] == FullNumber && payload.Span[position + DigestBytes] == FullNumber;
        return areFull ? position : -1;
    }

    private static IEnumerable<(byte Type, int Body)> FramesOf(ReadOnlyMemory<byte> payload)
    {
        for (int at = 0; at < payload.Length; at += HeaderBytes + BinaryPrimitives.ReadUInt16BigEndian(payload.Span[(at + 1)..]))
        {
            yield return (payload.Span[at], at + HeaderBytes);
        }
    }
}
