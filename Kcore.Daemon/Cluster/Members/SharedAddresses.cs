using System.Net;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>
/// Finds members that advertise the same address. Other nodes reach only one of them, so both seem to fail and return repeatedly. Typical causes are
/// virtual machines that each have their own NAT (VirtualBox gives each 10.0.2.15), and an address that was assigned twice.
/// </summary>
internal static class SharedAddresses
{
    /// <summary>Returns one finding for each shared address.</summary>
    public static IEnumerable<Finding> Of(MembershipView members) =>
        from member in members.Members
        where member.Status != MemberStatus.Left && !IPAddress.IsLoopback(member.Endpoint.Address)
        group member by member.Endpoint.Address into sharing
        where sharing.Count() > 1
        orderby sharing.Key.ToString()
        select FindingOf(sharing.Key, [.. sharing]);

    private static Finding FindingOf(IPAddress address, Member[] sharing)
    {
        string nodes = string.Join(", ", sharing.Select(Text).Order(StringComparer.Ordinal));
        Member? dead = sharing.FirstOrDefault(m => m.Status == MemberStatus.Dead);
        string advice = "set advertise in /etc/kcore/kcored.yaml to an address that no other host has"
            + (dead is null ? "" : $"; if {dead.Name} was replaced, remove it");
        string cause = $"nodes {nodes} have the same address {address}, so only one of them is reached";
        return FindingKinds.AddressShared.For($"{address}", cause)
            .WithAdvice(advice, ':')
            .WithNodes(sharing.Select(m => m.Name));
    }

    private static string Text(Member member) => member.Status == MemberStatus.Dead ? $"{member.Name} (dead)" : member.Name;
}
