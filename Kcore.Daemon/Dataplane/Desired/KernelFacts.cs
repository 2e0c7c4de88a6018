using System.Buffers.Binary;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Constants and derived values, such as MACs and MTUs. They are the same on every node, or stay the same on one node.</summary>
internal static class KernelFacts
{
    /// <summary>The largest packet that the mesh sends as the underlay.</summary>
    public const int InternetMtu = 1500;

    /// <summary>The VXLAN port assigned by IANA (RFC 7348 §5). The kernel's default is an older one.</summary>
    public const int VxlanPort = 4789;

    /// <summary>The smallest MTU for IPv4 (RFC 791). A bridge refuses smaller values.</summary>
    private const int MtuMin = 68;

    /// <summary>The MAC of an overlay's gateway. It is the same on all nodes, so a guest's ARP entry for the gateway stays valid after a move.</summary>
    public static PhysicalAddress GatewayMac(uint vni) =>
        new([0x02, 0x6b, 0x00, (byte)(vni >> 16), (byte)(vni >> 8), (byte)vni]);

    /// <summary>
    /// The MAC of a tunnel device. It is locally administered, unicast, and unique for the node and the network. It is set when the device is created, so that
    /// udev and systemd-networkd do not change it.
    /// </summary>
    public static PhysicalAddress TunnelMac(NodeId nodeUid, uint vni)
    {
        Span<byte> input = stackalloc byte[20];
        BinaryPrimitives.WriteUInt128BigEndian(input, nodeUid.Value);
        BinaryPrimitives.WriteUInt32BigEndian(input[16..], vni);
        return Own(input);
    }

    /// <summary>
    /// The MAC of the bridge of a network that exists only on one node. It is unique for the node and the network, and stays the same after a restart.
    /// </summary>
    public static PhysicalAddress BridgeMac(NodeId nodeUid, NetworkUid network)
    {
        Span<byte> input = stackalloc byte[32];
        BinaryPrimitives.WriteUInt128BigEndian(input, nodeUid.Value);
        BinaryPrimitives.WriteUInt128BigEndian(input[16..], network.Value);
        return Own(input);
    }

    /// <summary>
    /// The MTU inside the tunnel. It is smaller by the outer IP header (20 or 40 bytes), the UDP header (8), the VXLAN header (8) and the inner Ethernet header
    /// (14).
    /// </summary>
    public static int OverlayMtu(int underlayMtu, IPAddress vtep) =>
        Math.Max(MtuMin, underlayMtu - (vtep.AddressFamily == AddressFamily.InterNetworkV6 ? 70 : 50));

    /// <summary>
    /// The MTU inside the mesh. It is smaller by the outer IP header (20 or 40 bytes), the UDP header (8) and WireGuard's own 32 bytes.
    /// </summary>
    /// <param name="isInMesh">If the mesh is the underlay, a path can change to IPv6 or to the internet at any time.</param>
    public static int MeshMtu(int underlayMtu, IPAddress vtep, bool isInMesh) => isInMesh
        ? Math.Max(MtuMin, Math.Min(underlayMtu, InternetMtu) - 80)
        : Math.Max(MtuMin, underlayMtu - (vtep.AddressFamily == AddressFamily.InterNetworkV6 ? 80 : 60));

    /// <summary>The MTU of the guests of an overlay. The mesh uses IPv4 addresses inside.</summary>
    public static int GuestMtu(int underlayMtu, IPAddress vtep, bool isEncrypted, bool isInMesh) => isEncrypted || isInMesh
        ? OverlayMtu(MeshMtu(underlayMtu, vtep, isInMesh), IPAddress.Any)
        : OverlayMtu(underlayMtu, vtep);

    /// <summary>Derives a locally administered unicast MAC from the input.</summary>
    private static PhysicalAddress Own(ReadOnlySpan<byte> input)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(input, hash);
        hash[0] = (byte)((hash[0] & 0xfc) | 0x02);
        return new PhysicalAddress(hash[..6].ToArray());
    }

    /// <summary>True if the MAC is unicast and not zero.</summary>
    public static bool IsGuestMac(PhysicalAddress mac)
    {
        byte[] bytes = mac.GetAddressBytes();
        return bytes.Length == 6 && (bytes[0] & 1) == 0 && bytes.AsSpan().ContainsAnyExcept((byte)0);
    }

    /// <summary>Returns the text for a device's alias. The kernel accepts at most 255 bytes (IFALIASZ).</summary>
    public static string Alias(string text)
    {
        string alias = $"kcore:1 {text}";
        return Encoding.UTF8.GetByteCount(alias) <= 255 ? alias : "kcore:1";
    }
}
