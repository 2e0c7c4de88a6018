using System.Net;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>
/// Finds members that advertise the same address. Other nodes reach only one of them, so both seem to fail and return repeatedly. Typical causes are
/// virtual machines that each have their own NAT (VirtualBox gives each 10.0.2.15), and an address that was assigned twice.
/// </summary>
internal static class SharedAddresses
{
    /// <summary>Returns one sentence for each shared address, with a solution.</summary>
    public static IEnumerable<string> Of(MembershipView members) =>
        from member in members.Members
        where member.Status != MemberStatus.Left && !IPAddress.IsLoopback(member.Endpoint.Address)
        group member by member.Endpoint.Address into sharing
        where sharing.Count() > 1
        orderby sharing.Key.ToString()
        select $"nodes {string.Join(", ", sharing.Select(Text).Order(StringComparer.Ordinal))} have the same address {sharing.Key}, so only one of them is reached: "
            + "set advertise in /etc/kcore/kcored.yaml to an address that no other host has"
            + (sharing.FirstOrDefault(m => m.Status == MemberStatus.Dead) is { } dead ? $"; if {dead.Name} was replaced, remove it" : "");

    private static string Text(Member member) => member.Status == MemberStatus.Dead ? $"{member.Name} (dead)" : member.Name;
}
