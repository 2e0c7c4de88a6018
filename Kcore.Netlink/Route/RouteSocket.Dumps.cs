using System.Buffers.Binary;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Kcore.Netlink.Interop;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

public sealed partial class RouteSocket
{
    private const int DumpTriesMax = 16;
    private const ushort ExtendedMask = 29;
    private const uint VlanRanges = 1 << 2;
    private const uint SkipStatistics = 1 << 3;

    /// <summary>Number of dumps that were repeated since the socket was opened, because the table changed while it was read.</summary>
    public long DumpRestarts { get; private set; }

    private delegate void RequestBody(ref MessageWriter writer);

    private delegate T? Decoder<out T>(scoped in NetlinkMessage message)
        where T : class;

    /// <summary>Returns all links, optionally only those of one kind or the ports of one bridge.</summary>
    /// <param name="kind">IFLA_INFO_KIND, such as "vxlan".</param>
    /// <exception cref="NetlinkException">EAGAIN if the table changed during 16 consecutive attempts to read it.</exception>
    public IReadOnlyList<LinkInfo> DumpLinks(string? kind = null, int? master = null) =>
        Dump("read the links", Nlm.GetLink, Nlm.NewLink, LinkDecoder.Decode, (ref writer) =>
        {
            writer.Take(Ifla.BodyBytes);
            writer.PutUInt32(ExtendedMask, SkipStatistics);
            if (master is { } index)
            {
                writer.PutInt32(Ifla.Master, index);
            }

            if (kind is not null)
            {
                NestToken info = writer.BeginNested(Ifla.LinkInfo);
                writer.PutString(Ifla.InfoKind, kind);
                writer.EndNested(info);
            }
        });

    /// <summary>Finds a link by its name or alternative name. Returns null if there is none.</summary>
    public LinkInfo? FindLink(string name)
    {
        LinkName.CheckAlternative(name);
        return Get("read a link", Nlm.GetLink, Nlm.NewLink, LinkDecoder.Decode, Errno.ENODEV, (ref writer) =>
        {
            writer.Take(Ifla.BodyBytes);
            writer.PutUInt32(ExtendedMask, SkipStatistics);
            writer.PutString(LinkName.IsValid(name) ? Ifla.Name : Ifla.AlternativeName, name);
        });
    }

    /// <summary>Finds a link by its index. Returns null if there is none.</summary>
    public LinkInfo? FindLink(int linkIndex)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(linkIndex);
        return Get("read a link", Nlm.GetLink, Nlm.NewLink, LinkDecoder.Decode, Errno.ENODEV, (ref writer) =>
        {
            BinaryPrimitives.WriteInt32LittleEndian(writer.Take(Ifla.BodyBytes)[4..], linkIndex);
            writer.PutUInt32(ExtendedMask, SkipStatistics);
        });
    }

    /// <summary>Returns how many packets a link has received. Null if there is no such link.</summary>
    public ulong? CountReceived(int linkIndex)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(linkIndex);
        return Get("read the counters of a link", Nlm.GetLink, Nlm.NewLink, Received, Errno.ENODEV, (ref writer) =>
            BinaryPrimitives.WriteInt32LittleEndian(writer.Take(Ifla.BodyBytes)[4..], linkIndex))?.Value;

        // struct rtnl_link_stats64 begins with rx_packets (linux/if_link.h).
        static StrongBox<ulong>? Received(scoped in NetlinkMessage message)
        {
            AttributeReader attributes = message.Attributes(Ifla.BodyBytes);
            while (attributes.TryRead(out NetlinkAttribute attribute))
            {
                if (attribute.Type == Ifla.Statistics && BinaryPrimitives.TryReadUInt64LittleEndian(attribute.Value, out ulong packets))
                {
                    return new StrongBox<ulong>(packets);
                }
            }

            return null;
        }
    }

    /// <summary>Returns the VLANs of all bridges and their ports.</summary>
    public IReadOnlyList<BridgeVlans> DumpBridgeVlans() =>
        Dump("read the VLANs of the bridges", Nlm.GetLink, Nlm.NewLink, BridgeVlans.Decode, (ref writer) =>
        {
            writer.Take(Ifla.BodyBytes)[0] = Family.Bridge;
            writer.PutUInt32(ExtendedMask, VlanRanges);
        });

    /// <summary>Returns the IPv4 and IPv6 addresses of all links or of one link.</summary>
    public IReadOnlyList<AddressInfo> DumpAddresses(int? linkIndex = null) =>
        Dump("read the addresses", Nlm.GetAddress, Nlm.NewAddress, AddressDecoder.Decode, (ref writer) =>
            BinaryPrimitives.WriteInt32LittleEndian(writer.Take(Ifa.BodyBytes)[4..], linkIndex ?? 0));

    /// <summary>Returns the ARP (IPv4) or NDP (IPv6) entries of all links or of one link.</summary>
    public IReadOnlyList<NeighbourInfo> DumpNeighbours(AddressFamily family, int? linkIndex = null) =>
        Dump("read the neighbours", Nlm.GetNeighbour, Nlm.NewNeighbour, NeighbourDecoder.Decode, (ref writer) =>
        {
            writer.Take(Nda.BodyBytes)[0] = Number(family);
            if (linkIndex is { } index)
            {
                writer.PutInt32(Nda.LinkIndex, index);
            }
        });

    /// <summary>
    /// Returns the forwarding entries of all bridges and VXLAN devices, or of one link. For a VXLAN device that is a bridge port, the result contains the
    /// entries of its own table (<see cref="NeighbourFlags.Self"/>) and those of the bridge that point to it.
    /// </summary>
    public IReadOnlyList<NeighbourInfo> DumpFdb(int? linkIndex = null) =>
        Dump("read the forwarding entries", Nlm.GetNeighbour, Nlm.NewNeighbour, NeighbourDecoder.Decode, (ref writer) =>
        {
            Span<byte> body = writer.Take(Nda.BodyBytes);
            body[0] = Family.Bridge;
            BinaryPrimitives.WriteInt32LittleEndian(body[4..], linkIndex ?? 0);
        });

    /// <summary>Returns the ARP or NDP entry for an address on a link. Returns null if there is none.</summary>
    public NeighbourInfo? FindNeighbour(int linkIndex, IPAddress address) =>
        Get("read a neighbour", Nlm.GetNeighbour, Nlm.NewNeighbour, NeighbourDecoder.Decode, Errno.ENOENT, (ref writer) =>
        {
            Span<byte> body = writer.Take(Nda.BodyBytes);
            body[0] = Number(address.AddressFamily);
            BinaryPrimitives.WriteInt32LittleEndian(body[4..], linkIndex);
            writer.PutAddress(Nda.Destination, address);
        });

    /// <summary>Returns the entry of a bridge for a MAC, at any of its ports. Returns null if there is none.</summary>
    public NeighbourInfo? FindFdb(int bridgeIndex, PhysicalAddress mac) =>
        Get("read a forwarding entry", Nlm.GetNeighbour, Nlm.NewNeighbour, NeighbourDecoder.Decode, Errno.ENOENT, (ref writer) =>
        {
            writer.Take(Nda.BodyBytes)[0] = Family.Bridge;
            writer.PutInt32(Nda.Master, bridgeIndex);
            writer.PutMac(Nda.LinkAddress, mac);
        });

    /// <summary>
    /// Returns forwarding entries by link index. Links without a change since the previous dump keep their object from
    /// <paramref name="last"/>.
    /// </summary>
    /// <param name="last">The result of the previous dump.</param>
    public IReadOnlyDictionary<int, LinkEntries> DumpForwarding(IReadOnlyDictionary<int, LinkEntries> last) =>
        DumpEntries("read the forwarding entries", Family.Bridge, last);

    /// <summary>
    /// Returns the ARP (IPv4) or NDP (IPv6) entries by link index. Links without a change since the previous dump keep their object from
    /// <paramref name="last"/>.
    /// </summary>
    /// <param name="last">The result of the previous dump.</param>
    public IReadOnlyDictionary<int, LinkEntries> DumpNeighbours(AddressFamily family, IReadOnlyDictionary<int, LinkEntries> last) =>
        DumpEntries("read the neighbours", Number(family), last);

    private Dictionary<int, LinkEntries> DumpEntries(string operation, byte family, IReadOnlyDictionary<int, LinkEntries> last)
    {
        LinkEntries.Gathering gathering = new(last);
        Dump<NeighbourInfo>(
            operation,
            Nlm.GetNeighbour,
            Nlm.NewNeighbour,
            (scoped in message) =>
            {
                gathering.Add(message);
                return null;
            },
            (ref writer) =>
            {
                // An earlier attempt may have collected a part of the table before the table changed.
                gathering.Clear();
                writer.Take(Nda.BodyBytes)[0] = family;
            });
        return gathering.End();
    }

    /// <summary>Returns all routes of an address family, or those of one table. The result is empty if the table was never used.</summary>
    /// <param name="linkIndex">Returns only the routes through this link.</param>
    public IReadOnlyList<RouteInfo> DumpRoutes(AddressFamily family, uint? table = null, int? linkIndex = null)
    {
        try
        {
            return Dump("read the routes", Nlm.GetRoute, Nlm.NewRoute, RouteDecoder.Decode, (ref writer) =>
            {
                writer.Take(Rta.BodyBytes)[0] = Number(family);
                if (table is { } number)
                {
                    writer.PutUInt32(Rta.Table, number);
                }

                if (linkIndex is { } index)
                {
                    writer.PutInt32(Rta.OutgoingLink, index);
                }
            });
        }
        catch (NetlinkException e) when (e.Errno == Errno.ENOENT && table is not null)
        {
            return [];
        }
    }

    /// <summary>Returns the routes of a table. If nothing changed since the previous dump, returns <paramref name="last"/>.</summary>
    /// <param name="last">The result of the previous dump of this table.</param>
    public RouteTable DumpRoutes(uint table, RouteTable last, AddressFamily family = AddressFamily.InterNetwork)
    {
        RouteTable.Gathering gathering = new(last);
        try
        {
            Dump<RouteInfo>(
                "read the routes",
                Nlm.GetRoute,
                Nlm.NewRoute,
                (scoped in message) =>
                {
                    gathering.Add(message);
                    return null;
                },
                (ref writer) =>
                {
                    // An earlier attempt may have collected a part of the table before the table changed.
                    gathering.Clear();
                    writer.Take(Rta.BodyBytes)[0] = Number(family);
                    writer.PutUInt32(Rta.Table, table);
                });
        }
        catch (NetlinkException e) when (e.Errno == Errno.ENOENT)
        {
            return RouteTable.Empty;
        }

        return gathering.End();
    }

    /// <summary>Returns the policy routing rules that select a routing table.</summary>
    public IReadOnlyList<RuleInfo> DumpRules(AddressFamily family = AddressFamily.InterNetwork) =>
        Dump("read the routing rules", Nlm.GetRule, Nlm.NewRule, RuleInfo.Decode, (ref writer) => writer.Take(Fra.BodyBytes)[0] = Number(family));

    /// <summary>Returns the route that the kernel would choose for a packet to this address. Returns null if the kernel would not send the packet.</summary>
    /// <param name="forwarded">
    /// Null for a packet that the host itself sends. For a forwarded packet, its source address and the link on which it arrives. The kernel then also applies
    /// its routing rules and the reverse path filter.
    /// </param>
    public RouteInfo? FindRoute(IPAddress destination, (IPAddress Source, int LinkIndex)? forwarded = null)
    {
        byte family = Number(destination.AddressFamily);
        try
        {
            return Get("look a route up", Nlm.GetRoute, Nlm.NewRoute, RouteDecoder.Decode, Errno.ENETUNREACH, (ref writer) =>
            {
                Span<byte> body = writer.Take(Rta.BodyBytes);
                body[0] = family;
                body[1] = family == Family.Inet ? (byte)32 : (byte)128;
                body[2] = forwarded is null ? (byte)0 : body[1];
                writer.PutAddress(Rta.Destination, destination);
                if (forwarded is { } packet)
                {
                    writer.PutAddress(Rta.Source, packet.Source);
                    writer.PutInt32(Rta.IncomingLink, packet.LinkIndex);
                }
            });
        }
        catch (NetlinkException e) when (e.Errno is Errno.EHOSTUNREACH or Errno.EACCES or Errno.EINVAL or Errno.EXDEV)
        {
            // For routes of type unreachable, prohibit and blackhole, the lookup fails with EHOSTUNREACH, EACCES or EINVAL. EXDEV means that the reverse path
            // filter rejects the packet.
            return null;
        }
    }

    private static byte Number(AddressFamily family) => family switch
    {
        AddressFamily.InterNetwork => Family.Inet,
        AddressFamily.InterNetworkV6 => Family.Inet6,
        _ => throw new ArgumentOutOfRangeException(nameof(family)),
    };

    private IReadOnlyList<T> Dump<T>(
        string operation, ushort request, ushort answer, Decoder<T> decode, RequestBody body)
        where T : class
    {
        for (int attempt = 0; attempt < DumpTriesMax; attempt++)
        {
            Send(request, Nlm.Dump, body);
            if (ReadDump(operation, answer, decode) is { } items)
            {
                return items;
            }

            DumpRestarts++;
        }

        throw new NetlinkException(operation, new NetlinkError(Errno.EAGAIN, "the table changes faster than it can be read"));
    }

    /// <summary>Reads answers up to NLMSG_DONE. Returns null if the table changed during the dump (NLM_F_DUMP_INTR).</summary>
    /// <remarks>
    /// A malformed answer does not stop the loop, because the kernel rejects the next dump with EBUSY while this one is incomplete.
    /// </remarks>
    private List<T>? ReadDump<T>(string operation, ushort answer, Decoder<T> decode)
        where T : class
    {
        List<T> items = [];
        bool interrupted = false;
        NetlinkException? failure = null;
        using var buffer = ReceiveBuffer.Rent();
        while (true)
        {
            int received = NetlinkHandle.Receive(_handle, buffer.Bytes);
            var reader = new MessageReader(buffer.Bytes.AsSpan(0, received));
            while (reader.TryRead(out NetlinkMessage message))
            {
                ThrowIfOverrun(message);
                if (message.Sequence != _sequence)
                {
                    continue;
                }

                Messages++;
                interrupted |= (message.Flags & Nlm.DumpInterrupted) != 0;
                if (message.Type is Nlm.Done or Nlm.Error)
                {
                    if (failure is not null)
                    {
                        throw failure;
                    }

                    if (ErrorDecoder.Decode(message) is { } error)
                    {
                        throw new NetlinkException(operation, error);
                    }

                    return interrupted ? null : items;
                }

                try
                {
                    if (message.Type == answer && decode(message) is { } item)
                    {
                        items.Add(item);
                    }
                }
                catch (NetlinkException e)
                {
                    failure ??= e;
                }
            }
        }
    }

    private T? Get<T>(
        string operation, ushort request, ushort answer, Decoder<T> decode, Errno absent, RequestBody body)
        where T : class
    {
        Send(request, 0, body);
        using var buffer = ReceiveBuffer.Rent();
        while (true)
        {
            int received = NetlinkHandle.Receive(_handle, buffer.Bytes);
            var reader = new MessageReader(buffer.Bytes.AsSpan(0, received));
            while (reader.TryRead(out NetlinkMessage message))
            {
                ThrowIfOverrun(message);
                if (message.Sequence != _sequence)
                {
                    continue;
                }

                if (message.Type == answer)
                {
                    return decode(message);
                }

                if (message.Type == Nlm.Error)
                {
                    NetlinkError error = ErrorDecoder.Decode(message)
                        ?? throw NetlinkException.Malformed("the kernel sent an acknowledgement instead of an answer");
                    return error.Errno == absent ? null : throw new NetlinkException(operation, error);
                }
            }
        }
    }

    private void Send(ushort type, ushort flags, RequestBody body)
    {
        Span<byte> buffer = stackalloc byte[512];
        var writer = new MessageWriter(buffer, type, (ushort)(flags | Nlm.Request));
        body(ref writer);
        writer.Finish();
        BinaryPrimitives.WriteUInt32LittleEndian(buffer[8..], ++_sequence);
        Messages++;
        NetlinkHandle.Send(_handle, buffer[..writer.Length]);
    }
}
