using Kcore.Contracts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster;

/// <summary>Finds problems of this node's membership and of the other members.</summary>
internal sealed class ClusterFindings(ClusterLoop cluster, GossipReports gossip, Published<Underlay> underlay) : IFindingSource
{
    private readonly Derived<MembershipView, Finding[]> _sharedAddresses = new(members => [.. SharedAddresses.Of(members)]);

    public IEnumerable<Finding> Findings
    {
        get
        {
            ClusterState state = cluster.State.Current;
            MembershipView members = cluster.View.Current.Members;
            return Finding.ClusterWide(
            [
                .. _sharedAddresses.Of(members),
                .. Membership(state),
                .. state.Phase == ClusterPhase.Member ? Others(members) : [],
            ]);
        }
    }

    /// <summary>The key of the finding for a member that does not answer.</summary>
    public static FindingKey KeyOf(Member member) => KindOf(member).KeyOf(member.Name);

    private static FindingKind KindOf(Member member) =>
        member.Status == MemberStatus.Dead ? FindingKinds.NodeDead : FindingKinds.NodeSuspect;

    /// <summary>The text of the finding for a member that does not answer.</summary>
    private static string TextOf(string node, MemberStatus status) => $"node {node} is {status.ToString().ToLowerInvariant()}";

    /// <summary>The finding for a member that does not answer. Its command changes nothing, because the host may only be rebooting.</summary>
    public static Finding Of(Member member) => KindOf(member).For(
        member.Name, TextOf(member.Name, member.Status), Remedy.ShowNode(member.Name)) with
    {
        TextInCheck = $"{member.Name} ({member.Endpoint.Address}) is {member.Status.ToString().ToLowerInvariant()}",
    };

    internal static IEnumerable<Finding> Membership(ClusterState state)
    {
        if (state.Phase != ClusterPhase.Member)
        {
            yield return FindingKinds.NotJoined.For(
                state.Obstacle is { } obstacle ? $"not in a cluster: {obstacle}" : "not in a cluster yet",
                state.Phase == ClusterPhase.Removed ? Remedy.Run("kctl node reset") : null) with
            {
                TextInCheck = state.Refused is { } refused
                    ? $"this node cannot join through node {refused.Member}: {refused.Refusal.Text}"
                    : $"this node is {state.Phase.ToString().ToLowerInvariant()}",
            };
        }

        foreach (string conflict in state.Conflicts)
        {
            yield return FindingKinds.ClusterConflict.For(conflict) with { TextInCheck = conflict };
        }
    }

    private IEnumerable<Finding> Others(MembershipView members)
    {
        foreach (Member member in members.Members.Where(m => m.Status is MemberStatus.Suspect or MemberStatus.Dead))
        {
            yield return Of(member);
        }

        if (cluster.LockedOut is { } lockedOut)
        {
            yield return FindingKinds.LockedOut.For(lockedOut, Remedy.Run("kctl cluster join --help"))
                .WithHint("kctl cluster token creates a token, and kctl cluster join TOKEN uses it");
        }

        if (SilentMembers.Of(members, gossip.IsIsolated, underlay.Current.NodeDevice) is { } silence)
        {
            yield return silence;
        }
    }
}
