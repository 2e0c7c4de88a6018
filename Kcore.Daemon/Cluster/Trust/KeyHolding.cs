using System.Buffers;
using System.Collections.Immutable;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>
/// The names of the keys that a node has, and of the key that it encrypts with. Every node publishes this as a fact in the catalog.
/// </summary>
/// <param name="Held">All keys, oldest first.</param>
/// <param name="Active">The key that the node encrypts with.</param>
internal sealed record KeyHolding(ImmutableArray<KeyName> Held, KeyName Active)
{
    /// <summary>The kind of the fact in the catalog (see <c>FactKind</c>).</summary>
    public const ushort Kind = 32;

    /// <summary>The key of the fact within its origin.</summary>
    public const string Key = "k";

    /// <summary>The node's own public key, which the leader records in the Raft log. Null from 0.4.0.</summary>
    public PublicNodeKey? NodeKey { get; init; }

    public KeyName Newest => Held.Max();

    public bool Holds(uint id) => Held.Any(k => k.Id == id);

    public bool Equals(KeyHolding? other) =>
        other is not null && Active == other.Active && NodeKey == other.NodeKey && Held.SequenceEqual(other.Held);

    public override int GetHashCode() => HashCode.Combine(Active, Held.Length);

    public ReadOnlyMemory<byte> Encode()
    {
        var writer = new MessagePackWriter(new ArrayBufferWriter<byte>(64));
        writer.WriteMapHeader(NodeKey is null ? 2 : 3);
        writer.WriteUInt64(1);
        writer.WriteUInt64(Active.Id);
        writer.WriteUInt64(2);
        writer.WriteArrayHeader(Held.Length);
        foreach (KeyName key in Held)
        {
            writer.WriteArrayHeader(2);
            writer.WriteUInt64(key.Id);
            writer.WriteUInt64(key.Generation);
        }

        if (NodeKey is not null)
        {
            writer.WriteUInt64(3);
            writer.WriteBinary(NodeKey.ToBytes());
        }

        return writer.Finish();
    }

    /// <summary>Decodes a catalog entry. Returns null if it has another kind or is invalid.</summary>
    public static KeyHolding? Read(CatalogEntry entry)
    {
        if (entry.Kind != Kind || entry.Key != Key || entry.IsTombstone || entry.Origin == NodeId.Raft)
        {
            return null;
        }

        try
        {
            return Decode(entry.Value);
        }
        catch (WireFormatException)
        {
            return null;
        }
    }

    private static KeyHolding? Decode(ReadOnlyMemory<byte> bytes)
    {
        uint active = 0;
        PublicNodeKey? nodeKey = null;
        var held = new SortedSet<KeyName>();
        var reader = new MessagePackReader(bytes);
        for (int left = reader.ReadMapHeader(16); left > 0; left--)
        {
            switch (reader.ReadUInt64())
            {
                case 1: active = reader.ReadUInt32(); break;
                case 2:
                    for (int keys = reader.ReadArrayHeader(KeyRing.MaxSecrets); keys > 0; keys--)
                    {
                        if (reader.ReadArrayHeader(2) != 2)
                        {
                            return null;
                        }

                        uint id = reader.ReadUInt32();
                        held.Add(new KeyName((uint)reader.ReadUInt64(KeyName.MaxGeneration), id));
                    }

                    break;
                case 3: nodeKey = PublicNodeKey.Read(ref reader); break;
                default: reader.Skip(); break;
            }
        }

        return held.Any(k => k.Id == active) ? new KeyHolding([.. held], held.Last(k => k.Id == active)) { NodeKey = nodeKey } : null;
    }
}
