using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>Flags of an entry. Unknown flags are preserved.</summary>
[Flags]
public enum EntryFlags
{
    None = 0,

    /// <summary>The key was deleted. The owner removes the tombstone later, see <see cref="GossipOptions.TombstoneMin"/>.</summary>
    Tombstone = 1,
}

/// <summary>
/// One key and its value in the catalog, written by one node (its origin). <see cref="Raw"/> holds the record as the owner
/// encoded it, including fields of newer versions. Other nodes forward these bytes unchanged, and digests are computed over them.
/// </summary>
public sealed class CatalogEntry : IEquatable<CatalogEntry>
{
    private CatalogEntry(NodeId origin, string key, ulong version, ushort kind, EntryFlags flags, ReadOnlyMemory<byte> value, ReadOnlyMemory<byte> raw)
    {
        Origin = origin;
        Key = key;
        Version = version;
        Kind = kind;
        Flags = flags;
        Value = value;
        Raw = raw;
        Hash = Digest.OfEntry(origin, raw.Span);
    }

    public NodeId Origin { get; }

    /// <summary>Unique within the origin, at most <see cref="WireLimits.KeyBytes"/> bytes.</summary>
    public string Key { get; }

    /// <summary>The position in the origin's sequence of writes, starting at 1. For the Raft origin it is the log index.</summary>
    public ulong Version { get; }

    /// <summary>The type of the value. This project does not interpret it.</summary>
    public ushort Kind { get; }

    public EntryFlags Flags { get; }

    public bool IsTombstone => Flags.HasFlag(EntryFlags.Tombstone);

    public ReadOnlyMemory<byte> Value { get; }

    public ReadOnlyMemory<byte> Raw { get; }

    internal ulong Hash { get; }

    public static CatalogEntry Create(NodeId origin, string key, ulong version, ushort kind, EntryFlags flags, ReadOnlyMemory<byte> value)
    {
        var writer = new MessagePackWriter(new ArrayBufferWriter<byte>(value.Length + key.Length + 24));
        writer.WriteMapHeader(5);
        writer.WriteUInt64(Fields.Key);
        writer.WriteString(key);
        writer.WriteUInt64(Fields.Version);
        writer.WriteUInt64(version);
        writer.WriteUInt64(Fields.Kind);
        writer.WriteUInt64(kind);
        writer.WriteUInt64(Fields.Flags);
        writer.WriteUInt64((ulong)flags);
        writer.WriteUInt64(Fields.Value);
        writer.WriteBinary(value.Span);
        return Parse(origin, writer.Finish().ToArray());
    }

    /// <summary>Parses a stored record. Returns false if it is damaged.</summary>
    public static bool TryParse(NodeId origin, ReadOnlyMemory<byte> raw, [NotNullWhen(true)] out CatalogEntry? entry)
    {
        try
        {
            entry = Parse(origin, raw);
            return true;
        }
        catch (WireFormatException)
        {
            entry = null;
            return false;
        }
    }

    /// <summary>Parses one record that must fill <paramref name="raw"/> exactly. The entry keeps a reference to this memory instead of a copy.</summary>
    /// <exception cref="WireFormatException">The bytes are not a valid entry, or exceed a limit in <see cref="WireLimits"/>.</exception>
    internal static CatalogEntry Parse(NodeId origin, ReadOnlyMemory<byte> raw)
    {
        var reader = new MessagePackReader(raw);
        string? key = null;
        ulong version = 0;
        ushort kind = 0;
        EntryFlags flags = default;
        ReadOnlyMemory<byte> value = default;
        int unknown = 0;
        int count = reader.ReadMapHeader(WireLimits.FieldsPerRecord);
        for (int i = 0; i < count; i++)
        {
            int start = reader.Position;
            switch (reader.ReadUInt64())
            {
                case Fields.Key:
                    key = reader.ReadString(WireLimits.KeyBytes);
                    break;
                case Fields.Version:
                    version = reader.ReadUInt64(WireLimits.MaxVersion);
                    break;
                case Fields.Kind:
                    kind = reader.ReadUInt16();
                    break;
                case Fields.Flags:
                    flags = (EntryFlags)reader.ReadUInt16();
                    break;
                case Fields.Value:
                    int length = reader.ReadBinary(WireLimits.ValueBytes).Length;
                    value = raw.Slice(reader.Position - length, length);
                    break;
                default:
                    reader.Skip();
                    unknown += reader.Position - start;
                    break;
            }
        }

        if (!reader.End || string.IsNullOrEmpty(key) || version == 0 || unknown > WireLimits.UnknownBytes)
        {
            throw new WireFormatException("the record is not a valid catalog entry");
        }

        return new CatalogEntry(origin, key, version, kind, flags, value, raw);
    }

    public bool Equals(CatalogEntry? other) =>
        other is not null && Origin == other.Origin && Raw.Span.SequenceEqual(other.Raw.Span);

    public override bool Equals(object? obj) => Equals(obj as CatalogEntry);

    public override int GetHashCode() => Hash.GetHashCode();

    public override string ToString() => $"{Origin.Short}/{Key}@{Version}{(IsTombstone ? " tombstone" : "")}";

    private static class Fields
    {
        public const ulong Key = 1;
        public const ulong Version = 2;
        public const ulong Kind = 3;
        public const ulong Flags = 4;
        public const ulong Value = 5;
    }
}

/// <summary>
/// A change of this node to an origin that it writes. <see cref="Version"/> is used for the Raft origin
/// only: it is the index of the log entry that made the change. 0 stands for the last index of the batch.
/// </summary>
public sealed record LocalWrite(string Key, ushort Kind, ReadOnlyMemory<byte> Value, bool Tombstone = false, ulong Version = 0)
{
    /// <summary>If set, a write to the own origin is ignored unless the entry still has this value.</summary>
    public ReadOnlyMemory<byte>? Expected { get; init; }

    /// <summary>Creates a write that deletes a key.</summary>
    public static LocalWrite Remove(string key, ushort kind) => new(key, kind, default, Tombstone: true);
}

/// <summary>The progress of one origin, as it is stored and exchanged.</summary>
/// <param name="Epoch">Increases only when the owner has to restart its sequence of versions.</param>
/// <param name="Version">The watermark: the node holds every write up to this version.</param>
/// <param name="GcFloor">
/// Tombstones up to this version have been removed. A node that holds less needs a snapshot, because a delta could no longer delete these keys.
/// </param>
/// <param name="Complete">False until the first snapshot or the whole sequence has been received.</param>
public sealed record OriginHead(NodeId Origin, ulong Epoch, ulong Version, ulong GcFloor, bool Complete);
