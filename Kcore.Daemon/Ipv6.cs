using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;

namespace Kcore.Daemon;

/// <summary>Computes the IPv6 addresses of guests. They follow from the IPv4 addresses, so the log does not assign them.</summary>
internal static class Ipv6
{
    /// <summary>The length of the prefix of every network.</summary>
    public const int PrefixLength = 64;

    /// <summary>The smallest MTU of a device with IPv6 (RFC 8200, section 5). With a smaller one, the kernel removes all IPv6 addresses of the device.</summary>
    public const int MtuMin = 1280;

    /// <summary>An address that the bridges of all hosts have, so that the default route of a guest stays valid after a move.</summary>
    public static IPAddress Router { get; } = IPAddress.Parse("fe80::1");

    public static IPNetwork LinkLocal { get; } = IPNetwork.Parse("fe80::/64");

    /// <summary>Returns a prefix that is only used within the cluster (RFC 4193): fd and 56 bits of the hash of an id.</summary>
    public static IPNetwork UniquePrefix(UInt128 id)
    {
        Span<byte> input = stackalloc byte[16], hash = stackalloc byte[SHA256.HashSizeInBytes];
        BinaryPrimitives.WriteUInt128BigEndian(input, id);
        SHA256.HashData(input, hash);
        byte[] address = new byte[16];
        address[0] = 0xfd;
        hash[..7].CopyTo(address.AsSpan(1));
        return new IPNetwork(new IPAddress(address), PrefixLength);
    }

    /// <summary>Returns an IPv4 address of a network, and the IPv6 address that belongs to it if the network has a prefix.</summary>
    public static IPAddress[] BothOf(IPNetwork? prefix, IPAddress address) => prefix is { } six ? [address, AddressOf(six, address)] : [address];

    /// <summary>Returns the address that belongs to an IPv4 address: the prefix, and the IPv4 address at the end.</summary>
    public static IPAddress AddressOf(IPNetwork prefix, IPAddress address)
    {
        Span<byte> bytes = stackalloc byte[16];
        prefix.BaseAddress.TryWriteBytes(bytes, out _);
        address.TryWriteBytes(bytes[12..], out _);
        return new IPAddress(bytes);
    }

    /// <summary>Returns the first address of the prefix that contains the address.</summary>
    public static IPAddress FirstOf(IPAddress address)
    {
        byte[] bytes = address.GetAddressBytes();
        bytes.AsSpan(8).Clear();
        return new IPAddress(bytes);
    }

    /// <summary>True if the address is the first one of a prefix that a network can have: of global addresses or of those for local use.</summary>
    public static bool IsPrefix(IPAddress address) =>
        address is { AddressFamily: AddressFamily.InterNetworkV6, ScopeId: 0 } && address.GetAddressBytes() is var bytes
        && !bytes.AsSpan(8).ContainsAnyExcept((byte)0)
        && ((bytes[0] & 0xe0) == 0x20 || (bytes[0] & 0xfe) == 0xfc);
}
