using System.Buffers.Binary;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

/// <param name="HasOutgoing">
/// False for the queue <c>ingress</c>. It applies every filter to arriving frames, and keeps other hooks out.
/// </param>
public sealed record FilterHooks(int LinkIndex, bool HasOutgoing);

// Traffic control (linux/rtnetlink.h).
public sealed partial class RouteSocket
{
    private const ushort GetQueue = 38, GetFilter = 46;

    /// <summary><c>struct tcmsg</c> and the offsets of its fields.</summary>
    private const int TcBytes = 20, TcLink = 4, TcHandle = 8, TcParent = 12, TcInfo = 16;

    /// <summary>Returns the links that have hooks for filters, such as those of <see cref="RouteBatch.AddFilterHooks"/>.</summary>
    public IReadOnlyList<FilterHooks> DumpFilterHooks()
    {
        return Dump("read the queueing disciplines", GetQueue, RouteBatch.NewQueue, Hooks, (ref writer) => writer.Take(TcBytes));

        static FilterHooks? Hooks(scoped in NetlinkMessage message)
        {
            ReadOnlySpan<byte> body = message.Body(TcBytes);
            if (BinaryPrimitives.ReadUInt32LittleEndian(body[TcParent..]) != RouteBatch.HooksParent)
            {
                return null;
            }

            bool hasOutgoing = false;
            AttributeReader attributes = message.Attributes(TcBytes);
            while (attributes.TryRead(out NetlinkAttribute attribute))
            {
                hasOutgoing |= attribute.Type == RouteBatch.TcKind && attribute.AsString() == "clsact";
            }

            return new FilterHooks(BinaryPrimitives.ReadInt32LittleEndian(body[TcLink..]), hasOutgoing);
        }
    }

    /// <summary>Whether a link has the filter of <see cref="RouteBatch.AddGate"/>. False if the link does not exist.</summary>
    public bool HasGate(int linkIndex)
    {
        return Dump("read the filters of a link", GetFilter, RouteBatch.NewFilter, Gate, (ref writer) =>
            RouteBatch.PutTcBody(ref writer, linkIndex, 0, RouteBatch.Outgoing, 0)).Count > 0;

        // The kernel also lists the priority itself, without a handle.
        static object? Gate(scoped in NetlinkMessage message)
        {
            ReadOnlySpan<byte> body = message.Body(TcBytes);
            bool isGate = BinaryPrimitives.ReadUInt32LittleEndian(body[TcInfo..]) == RouteBatch.GateFilter
                && BinaryPrimitives.ReadUInt32LittleEndian(body[TcHandle..]) != 0;
            return isGate ? new object() : null;
        }
    }
}
