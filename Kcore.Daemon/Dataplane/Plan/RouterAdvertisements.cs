using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// Keeps the IPv6 configuration that the host gets from routers. A host that forwards packets ignores router advertisements, and the kernel then deletes the default
/// route that came from one. With accept_ra 2, a device accepts them all the same (Documentation/networking/ip-sysctl.rst).
/// </summary>
internal static class RouterAdvertisements
{
    /// <summary>Returns the steps that must come before forwarding is enabled. A host that was a router before stays as it is.</summary>
    public static IEnumerable<DataplaneStep> Keep(DesiredState desired, ObservedState observed) =>
        observed.IsIpv6Router || ForwardingOf(desired) is not { } forwarding ? [] :
        from link in observed.Foreign
        where link.AcceptsRouters && link.Master is null && IsOfHost(link, desired.Node.Self)
        select new DataplaneStep.WriteSysctl(new Sysctl($"net/ipv6/conf/{link.Name}/accept_ra", "2", null), "1", forwarding.Origin with { Reason = "the host forwards IPv6 and keeps its own router" });

    /// <summary>True if a remembered setting must not be restored yet.</summary>
    public static bool IsKept(string path, DesiredState desired) => path.EndsWith("/accept_ra", StringComparison.Ordinal) && ForwardingOf(desired) is not null;

    private static Wanted<Sysctl>? ForwardingOf(DesiredState desired) => desired.Sysctls.Where(s => s.Value.Path == Sysctl.Forwarding6).Select(s => (Wanted<Sysctl>?)s).FirstOrDefault();

    /// <summary>True for network cards and for the devices that the host uses. Others lead to guests of other programs, which are not its routers.</summary>
    private static bool IsOfHost(ForeignLink link, NodeIntent? self) =>
        (link is { Kind: "" or "vlan" or "bond" or "team", Name: not "lo" })
        || (self is not null && (link.Name == self.HostInterface || link.Name == self.EgressInterface || link.Name == self.LanInterface
            || link.Name == self.DefaultRouteDevice));
}
