using System.Buffers.Binary;
using System.Collections.Immutable;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

/// <summary>
/// The forwarding entries or the neighbours of one link at one point in time. If a dump finds no change, it returns the previous object again. Callers that
/// compare tens of thousands of entries can therefore skip unchanged links.
/// </summary>
public sealed class LinkEntries
{
    /// <summary>NDA_CACHEINFO (times of last use) and NDA_PROBES. They change without a relevant change of the entry, and no caller uses them.</summary>
    private const ushort CacheInfo = 3;
    private const ushort Probes = 4;

    private const int LengthBytes = sizeof(int);

    private readonly byte[] _messages;

    private LinkEntries(byte[] messages) => _messages = messages;

    /// <summary>The entries of a link that has none.</summary>
    public static LinkEntries None { get; } = new([]);

    /// <summary>
    /// Decodes the entries, in the kernel's order. Every call decodes them again, because decoded entries need more memory than the messages.
    /// </summary>
    public ImmutableArray<NeighbourInfo> Entries()
    {
        ImmutableArray<NeighbourInfo>.Builder entries = ImmutableArray.CreateBuilder<NeighbourInfo>();
        for (ReadOnlySpan<byte> rest = _messages; !rest.IsEmpty;)
        {
            int length = BinaryPrimitives.ReadInt32LittleEndian(rest);
            if (NeighbourDecoder.Decode(new NetlinkMessage(Nlm.NewNeighbour, 0, 0, rest.Slice(LengthBytes, length))) is { } entry)
            {
                entries.Add(entry);
            }

            rest = rest[(LengthBytes + length)..];
        }

        return entries.DrainToImmutable();
    }

    /// <summary>
    /// Collects the messages of a running dump for each link. As long as they equal those of the previous dump, nothing is copied, because nearly all of the
    /// tens of thousands of entries stay the same.
    /// </summary>
    /// <param name="last">The result of the previous dump.</param>
    internal sealed class Gathering(IReadOnlyDictionary<int, LinkEntries> last)
    {
        private readonly Dictionary<int, Told> _links = [];
        private byte[] _entry = [];

        // The kernel lists the forwarding entries of a link one after the other.
        private (int Link, Told? Told) _latest;

        /// <exception cref="NetlinkException">The message is malformed.</exception>
        internal void Add(scoped in NetlinkMessage message)
        {
            int link = BinaryPrimitives.ReadInt32LittleEndian(message.Body(Nda.BodyBytes)[4..]);
            if (_latest.Told is null || _latest.Link != link)
            {
                _latest = (link, _links.GetValueOrDefault(link) ?? (_links[link] = new Told(last.GetValueOrDefault(link))));
            }

            if (_entry.Length < LengthBytes + message.Payload.Length)
            {
                _entry = new byte[LengthBytes + message.Payload.Length];
            }

            _latest.Told.Add(_entry.AsSpan(0, Keep(message.Payload, _entry)));
        }

        /// <summary>Starts again, because the table changed during the dump.</summary>
        internal void Clear()
        {
            _links.Clear();
            _latest = default;
        }

        /// <summary>Returns the result by link index. Unchanged links have the same object as in the previous dump.</summary>
        internal Dictionary<int, LinkEntries> End() => _links.ToDictionary(l => l.Key, l => l.Value.End());

        /// <summary>
        /// Copies a message without the attributes that change constantly, and puts its length in front. Returns the number of bytes written.
        /// </summary>
        /// <remarks>This runs for each entry of each pass, so it reads only the headers. Decoding finds a malformed attribute.</remarks>
        private static int Keep(ReadOnlySpan<byte> payload, Span<byte> entry)
        {
            int length = 0, from = 0;
            for (int at = Nda.BodyBytes; at + AttributeReader.HeaderBytes <= payload.Length;)
            {
                uint header = BinaryPrimitives.ReadUInt32LittleEndian(payload[at..]);
                int next = Math.Min(at + Math.Max(MessageWriter.Align((ushort)header), AttributeReader.HeaderBytes), payload.Length);
                if (header >> 16 is CacheInfo or Probes)
                {
                    payload[from..at].CopyTo(entry[(LengthBytes + length)..]);
                    (length, from) = (length + at - from, next);
                }

                at = next;
            }

            payload[from..].CopyTo(entry[(LengthBytes + length)..]);
            length += payload.Length - from;
            BinaryPrimitives.WriteInt32LittleEndian(entry, length);
            return LengthBytes + length;
        }
    }

    private sealed class Told(LinkEntries? last)
    {
        private readonly RetoldBytes _bytes = new(last?._messages ?? []);

        internal void Add(ReadOnlySpan<byte> entry) => _bytes.Add(entry);

        internal LinkEntries End() => _bytes.End() is var all && ReferenceEquals(all, last?._messages) ? last! : new LinkEntries(all);
    }
}
