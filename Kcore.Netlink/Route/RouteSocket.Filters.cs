using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

// Traffic control (linux/rtnetlink.h).
public sealed partial class RouteSocket
{
    private const ushort GetQueue = 38, GetFilter = 46;

    /// <summary><c>struct tcmsg</c> and the offsets of its fields.</summary>
    private const int TcBytes = 20, TcLink = 4, TcHandle = 8, TcParent = 12, TcInfo = 16;

    /// <summary>Returns the indexes of the links that have the hooks for filters (<see cref="RouteBatch.AddFilterHooks"/>).</summary>
    public IReadOnlyList<int> DumpLinksWithFilters()
    {
        return [.. Dump("read the queueing disciplines", GetQueue, RouteBatch.NewQueue, Hooks, (ref writer) => writer.Take(TcBytes))
            .Select(link => link.Value)];

        static StrongBox<int>? Hooks(scoped in NetlinkMessage message)
        {
            ReadOnlySpan<byte> body = message.Body(TcBytes);
            bool isHooks = BinaryPrimitives.ReadUInt32LittleEndian(body[TcParent..]) == RouteBatch.HooksParent;
            return isHooks ? new StrongBox<int>(BinaryPrimitives.ReadInt32LittleEndian(body[TcLink..])) : null;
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
