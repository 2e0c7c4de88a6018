using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Mesh;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// Accepts tunnel packets only on the devices on which other nodes are expected. VXLAN has no authentication, so anybody could send
/// packets with the address of a member to another NIC, such as the public one beside a VPN.
/// </summary>
internal static class TunnelSourceFilter
{
    public const string OnUsualDevice = "iifname @peer_devices";

    public const string OnOtherDevice = "iifname != @peer_devices";

    /// <summary>
    /// Any other device counts if the route to the sender uses it, as on hosts with their address on the loopback device.
    /// The input hook has this lookup since Linux 5.19 (commit be8be04e5ddb).
    /// </summary>
    public const string OnWrongDevice = $"{OnOtherDevice} fib saddr . iif oif missing";

    public static NftSkeleton.SetDefinition Set { get; } = new(NftSkeleton.Inet, "peer_devices", "ifname");

    public static IEnumerable<(string Set, string Element)> Elements(DataplaneIntent intent)
    {
        string?[] devices = [.. intent.Self.PeerDevices, .. intent.Self.BesideUnderlay, intent.Mesh is null ? null : MeshIntent.Device];
        return devices.OfType<string>().Where(DeviceName.IsUsable).Select(device => (Set.Key, device));
    }
}
