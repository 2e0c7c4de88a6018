using System.Security.Cryptography;
using System.Text;

namespace Kcore.Contracts;

/// <summary>The bridge of a routed network on a host. The CNI plugin <c>bridge</c> creates it, and the daemon removes it.</summary>
public static class ContainerBridge
{
    public const string Prefix = "cni-";

    private const int DeviceNameMax = 15;

    /// <summary>Returns <c>cni-NAME</c>. A name that is too long for a device is replaced by its digest.</summary>
    public static string NameOf(string network) => $"{Prefix}{network}" is { Length: <= DeviceNameMax } name
        ? name
        : $"{Prefix}{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(network)))[..8]}";
}
