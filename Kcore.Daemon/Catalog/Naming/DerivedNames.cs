using System.Globalization;
using System.Net.NetworkInformation;
using System.Security.Cryptography;
using System.Text;

namespace Kcore.Daemon.Catalog.Naming;

/// <summary>VNIs, device names and MACs that are derived from a name. Nodes derive the same values without exchanging messages.</summary>
internal static class DerivedNames
{
    public const uint FirstVni = 10_000;
    public const uint VniCount = 6_000;

    /// <summary>Prefix of the names of all tunnel devices. No port of a guest has it.</summary>
    public const string TunnelNames = "vxlan";

    /// <summary>
    /// The VNI of a network: 10000 + <c>h</c> mod 6000. <c>h</c> is the djb2 hash of the name's UTF-8 bytes: it starts at 5381, and each byte changes it to
    /// <c>h·33 + byte</c>, with 32-bit overflow.
    /// </summary>
    public static uint Vni(string network)
    {
        uint hash = 5381;
        foreach (byte b in Encoding.UTF8.GetBytes(network))
        {
            hash = unchecked((hash * 33) + b);
        }

        return FirstVni + (hash % VniCount);
    }

    public static string VxlanDevice(uint vni) => string.Create(CultureInfo.InvariantCulture, $"{TunnelNames}{vni}");

    /// <summary>The DNS domain of all guests. The top-level domain <c>internal</c> is reserved for private use, so it never exists on the internet.</summary>
    public const string GuestDomain = "kcore.internal";

    /// <summary>The DNS domain of the guests of a network. DNS names have no case.</summary>
    public static string Domain(string network) => $"{network.ToLowerInvariant()}.{GuestDomain}";

    /// <summary>The DNS name of a group of guests, such as <c>web.group.kcore.internal</c>.</summary>
    public static string GroupName(string group) => $"{group.ToLowerInvariant()}.group.{GuestDomain}";

    /// <summary>
    /// <c>kbr-NAME</c> if it is short enough for the kernel, otherwise <c>kb-</c> and 8 hex digits of the name's SHA-256. The name is never truncated, so that
    /// different networks get different devices.
    /// </summary>
    public static string Bridge(string network) =>
        network.Length + 4 <= DeviceName.MaxLength ? "kbr-" + network : "kb-" + Hex8(network);

    /// <summary><c>PARENT.ID</c> if it is short enough for the kernel, otherwise <c>kvlID-</c> and 4 hex digits of the parent's SHA-256.</summary>
    public static string VlanDevice(string parent, int id)
    {
        string name = string.Create(CultureInfo.InvariantCulture, $"{parent}.{id}");
        return name.Length <= DeviceName.MaxLength ? name : string.Create(CultureInfo.InvariantCulture, $"kvl{id}-{Hex8(parent)[..4]}");
    }

    /// <summary>
    /// The name from which the device and the MAC of NIC number <paramref name="index"/> of a VM are derived: <c>vm</c>, <c>vm#1</c>, <c>vm#2</c>, and so on.
    /// </summary>
    public static string NicSeed(string vm, int index) =>
        index == 0 ? vm : string.Create(CultureInfo.InvariantCulture, $"{vm}#{index}");

    public static string Tap(string nicSeed) => "tap-" + Hex8(nicSeed);

    /// <summary>The host side of the veth pair that leads into a namespace or container.</summary>
    public static string NamespacePort(string nicSeed) => "kv-" + Hex8(nicSeed);

    /// <summary>True for bridges, ports, tunnels and the mesh of Kcore.</summary>
    public static bool IsOwn(string device) =>
        device.StartsWith("kb", StringComparison.Ordinal) || device.StartsWith("kwg", StringComparison.Ordinal) || device.StartsWith(TunnelNames, StringComparison.Ordinal) || IsOwnPort(device);

    /// <summary>False for the device of a guest that another program runs.</summary>
    public static bool IsOwnPort(string device) => device.StartsWith("tap-", StringComparison.Ordinal) || device.StartsWith("kv-", StringComparison.Ordinal);

    /// <summary>52:54:00 (QEMU's locally administered prefix) and the first three bytes of the seed's SHA-256.</summary>
    public static PhysicalAddress Mac(string nicSeed)
    {
        byte[] hash = SHA256.HashData(Encoding.UTF8.GetBytes(nicSeed));
        return new PhysicalAddress([0x52, 0x54, 0x00, hash[0], hash[1], hash[2]]);
    }

    /// <summary>A MAC that differs between clusters.</summary>
    public static PhysicalAddress Mac(string nicSeed, UInt128 cluster) => Mac(string.Create(CultureInfo.InvariantCulture, $"{nicSeed}@{cluster:x32}"));

    public static string MacText(PhysicalAddress mac) => string.Join(':', mac.GetAddressBytes().Select(b => b.ToString("x2", CultureInfo.InvariantCulture)));

    private static string Hex8(string text) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 4));
}
