using Kcore.Daemon.Dataplane.Probes.Tunnels;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>The rules that hand path probes over to the daemon. The kernel's VXLAN code would drop them, because no device has their VNI.</summary>
internal static class ProbeFilter
{
    public static readonly string FromNodes =
        $"udp dport 4789 ip saddr @vteps4 {NftSkeleton.Vni} {PathPacket.Vni} ip daddr set {PathPacket.HandedOverTo} accept";

    /// <summary>The limit keeps strangers from displacing other probes. If a member has signed such a probe, a router translates its address.</summary>
    public static readonly string FromOthers =
        $"udp dport 4789 {NftSkeleton.Vni} {PathPacket.Vni} limit rate 20/second ip daddr set {PathPacket.HandedOverTo} accept";
}
