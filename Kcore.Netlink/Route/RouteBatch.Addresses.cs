using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

public sealed partial class RouteBatch
{
    private const byte ScopeUniverse = 0;
    private const byte ScopeLink = 253;
    private const byte ScopeHost = 254;
    private const byte ScopeNowhere = 255;

    /// <summary>RTNH_F_ONLINK (linux/rtnetlink.h).</summary>
    private const uint OnLink = 4;

    /// <summary>
    /// Adds an address to a link. Fails with EEXIST if the link has the address, so that an address of another program is never taken over by accident.
    /// </summary>
    /// <param name="protocol">IFA_PROTO, which identifies the program that added the address. Kernels before 5.18 ignore it.</param>
    public int AddAddress(
        int linkIndex,
        IPAddress address,
        int prefixLength,
        AddressFlags flags = AddressFlags.None,
        byte protocol = KcoreMark.Protocol) =>
        PutAddress("add", CreateNew, linkIndex, address, prefixLength, flags, protocol);

    /// <summary>Adds an address to a link. If the link has the address, sets its flags and protocol, even if another program added it.</summary>
    /// <param name="protocol">IFA_PROTO, which identifies the program that added the address. Kernels before 5.18 ignore it.</param>
    public int ReplaceAddress(
        int linkIndex,
        IPAddress address,
        int prefixLength,
        AddressFlags flags = AddressFlags.None,
        byte protocol = KcoreMark.Protocol) =>
        PutAddress("replace", Nlm.Create | Nlm.Replace, linkIndex, address, prefixLength, flags, protocol);

    /// <summary>
    /// Adds or renews the address of the cluster. The kernel removes it at the end of its lifetime. It has no subnet, so the host never uses it as a source.
    /// </summary>
    public int LeaseClusterAddress(int linkIndex, IPAddress address, TimeSpan lifetime)
    {
        CheckAddress(linkIndex, address, 32);
        return Add($"set the address {address}", linkIndex, Nlm.NewAddress, Nlm.Create | Nlm.Replace, (ref writer) =>
        {
            // struct ifa_cacheinfo: the preferred and the valid lifetime in seconds, and two time stamps that the kernel ignores.
            Span<byte> times = stackalloc byte[16];
            BinaryPrimitives.WriteUInt32LittleEndian(times, (uint)lifetime.TotalSeconds);
            BinaryPrimitives.WriteUInt32LittleEndian(times[4..], (uint)lifetime.TotalSeconds);
            PutAddressBody(ref writer, linkIndex, address, 32);
            writer.Put(Ifa.CacheInfo, times);
            writer.PutByte(Ifa.Protocol, KcoreMark.ClusterAddress);
        });
    }

    /// <summary>Removes an address from a link. Fails with EADDRNOTAVAIL if the link does not have it.</summary>
    public int DeleteAddress(int linkIndex, IPAddress address, int prefixLength)
    {
        CheckAddress(linkIndex, address, prefixLength);
        return Add($"delete the address {address}/{prefixLength}", linkIndex, Nlm.DelAddress, 0, (ref writer) =>
            PutAddressBody(ref writer, linkIndex, address, prefixLength));
    }

    /// <summary>Adds a route. Fails with EEXIST if a route with the same destination and metric exists.</summary>
    public int AddRoute(RouteSpec route) => PutRoute("add", Nlm.NewRoute, Nlm.Create | Nlm.Exclusive, route);

    /// <summary>Adds a route. Replaces a route with the same destination and metric, even if another program added it.</summary>
    public int ReplaceRoute(RouteSpec route) => PutRoute("replace", Nlm.NewRoute, Nlm.Create | Nlm.Replace, route);

    /// <summary>Adds a route before existing ones with the same destination and metric, which remain. Fails with EEXIST if an identical route exists.</summary>
    public int PrependRoute(RouteSpec route) => PutRoute("prepend", Nlm.NewRoute, Nlm.Create, route);

    /// <summary>Deletes a route that matches all given values, including the protocol. Fails with ESRCH if there is none.</summary>
    public int DeleteRoute(RouteSpec route) => PutRoute("delete", Nlm.DelRoute, 0, route);

    private int PutRoute(string verb, ushort type, ushort flags, RouteSpec route)
    {
        if (route.Gateway is { } gateway && gateway.AddressFamily != route.Destination.BaseAddress.AddressFamily)
        {
            throw new ArgumentException("Gateway and destination are of different families.", nameof(route));
        }

        return Add($"{verb} the route to {route.Destination}", route.LinkIndex ?? 0, type, flags, (ref writer) =>
        {
            // struct rtmsg: family, dst_len, src_len, tos, table, protocol, scope, type, flags.
            Span<byte> body = writer.Take(Rta.BodyBytes);
            body[0] = FamilyOf(route.Destination.BaseAddress);
            body[1] = (byte)route.Destination.PrefixLength;
            body[4] = route.Table <= byte.MaxValue ? (byte)route.Table : (byte)0;
            body[5] = route.Protocol;
            body[6] = type == Nlm.DelRoute ? ScopeNowhere
                : route.Kind == RouteKind.Local ? ScopeHost
                : route.Gateway is null && body[0] == Family.Inet ? ScopeLink
                : ScopeUniverse;
            body[7] = (byte)route.Kind;
            BinaryPrimitives.WriteUInt32LittleEndian(body[8..], route.IsOnLink ? OnLink : 0);
            if (route.Destination.PrefixLength > 0)
            {
                writer.PutAddress(Rta.Destination, route.Destination.BaseAddress);
            }

            if (route.Gateway is not null)
            {
                writer.PutAddress(Rta.Gateway, route.Gateway);
            }

            if (route.LinkIndex is { } linkIndex)
            {
                writer.PutInt32(Rta.OutgoingLink, linkIndex);
            }

            if (route.PreferredSource is { } source)
            {
                writer.PutAddress(Rta.PreferredSource, source);
            }

            if (route.Metric != 0)
            {
                writer.PutUInt32(Rta.Priority, route.Metric);
            }

            writer.PutUInt32(Rta.Table, route.Table);
        });
    }

    private int PutAddress(
        string verb, ushort messageFlags, int linkIndex, IPAddress address, int prefixLength, AddressFlags flags, byte protocol)
    {
        CheckAddress(linkIndex, address, prefixLength);
        return Add($"{verb} the address {address}/{prefixLength}", linkIndex, Nlm.NewAddress, messageFlags, (ref writer) =>
        {
            PutAddressBody(ref writer, linkIndex, address, prefixLength);
            if (flags != AddressFlags.None)
            {
                writer.PutUInt32(Ifa.Flags, (uint)flags);
            }

            writer.PutByte(Ifa.Protocol, protocol);
        });
    }

    private static void CheckAddress(int linkIndex, IPAddress address, int prefixLength)
    {
        CheckIndex(linkIndex);
        ArgumentOutOfRangeException.ThrowIfNegative(prefixLength);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            prefixLength, address.AddressFamily == AddressFamily.InterNetwork ? 32 : 128);
    }

    /// <summary><c>struct ifaddrmsg</c>: family, prefix length, flags, scope, link index.</summary>
    private static void PutAddressBody(ref MessageWriter writer, int linkIndex, IPAddress address, int prefixLength)
    {
        Span<byte> body = writer.Take(Ifa.BodyBytes);
        body[0] = FamilyOf(address);
        body[1] = (byte)prefixLength;
        body[3] = address.IsIPv6LinkLocal ? ScopeLink : ScopeUniverse;
        BinaryPrimitives.WriteInt32LittleEndian(body[4..], linkIndex);
        writer.PutAddress(Ifa.Local, address);
        writer.PutAddress(Ifa.Address, address);
    }

    private static byte FamilyOf(IPAddress address) =>
        address.AddressFamily == AddressFamily.InterNetwork ? Family.Inet : Family.Inet6;
}
