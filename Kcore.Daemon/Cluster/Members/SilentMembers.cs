using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>Reports that no other member answers. The likely cause is then this host or its link.</summary>
internal static class SilentMembers
{
    /// <summary>
    /// Returns null if a member answers. With only one other member, the list of members is sufficient.
    /// </summary>
    /// <param name="members">The members.</param>
    /// <param name="isIsolated">The failure detector has received nothing for a long time.</param>
    /// <param name="device">The device that leads to the other members.</param>
    public static Finding? Of(MembershipView members, bool isIsolated, string device)
    {
        Member[] others = [.. members.Members.Where(m => m.Id != members.Self && m.Status != MemberStatus.Left)];
        bool areAllLost = others.Length > 1 && others.All(m => m.Status is MemberStatus.Suspect or MemberStatus.Dead);
        if (!isIsolated && !areAllLost)
        {
            return null;
        }

        int port = others.FirstOrDefault()?.Endpoint.Port ?? 7946;
        return FindingKinds.MembersSilent.For("no other member answers this node")
            .WithAdvice($"check its link, and that port {port} is open", ':')
            .WithHint($"tcpdump -ni {device} udp port {port} shows whether their packets arrive at this host");
    }
}
