using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Dataplane.Mesh.Membership;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>Reports why this node cannot join.</summary>
internal static class JoinReports
{
    /// <summary>A refusal because of the path does not count while the node may still join through the mesh.</summary>
    public static JoinRefusalInfo? RefusalOf(ClusterState state, Entrance entrance, DateTimeOffset now)
    {
        JoinRefusalInfo? plain = RefusalOf(state);
        bool isOutsideMesh = state.Refused?.Refusal.Advertised is { } advertised
            && entrance.Member?.From.Range.Contains(advertised) != true;

        // Another loop publishes the entrance. It lags behind a new refusal, and is reset just before the node becomes a member.
        bool isUnconsidered = state.Refused?.Refusal is { ConcernsPath: true } refusal && refusal != entrance.Considered;
        return entrance.Step switch
        {
            EntranceStep.Refused when plain?.Translated is null => new JoinRefusalInfo(
                JoinReasons.NeedsMesh,
                $"it answers only at its WireGuard port, {entrance.Member!.Endpoint}. On a member, run: {Remedy.TurnMeshOn.Command}",
                entrance.Member.From.Name,
                now),
            EntranceStep.Waiting or EntranceStep.Entering when isOutsideMesh => null,
            EntranceStep.Knocking when plain?.Translated is not null => null,
            _ when isUnconsidered => null,
            _ => plain,
        };
    }

    private static JoinRefusalInfo? RefusalOf(ClusterState state)
    {
        if (state is not { Phase: not ClusterPhase.Member, Refused: { Refusal: var refusal } refused })
        {
            return null;
        }

        return new JoinRefusalInfo(NameOf(refusal.Reason), refusal.Text, refused.Member, refused.At)
        {
            Advertised = refusal.Advertised?.ToString(),
            Translated = refusal.Translated?.ToString(),
        };
    }

    private static string NameOf(RefusalReason reason) => reason switch
    {
        RefusalReason.NameTaken => JoinReasons.NameTaken,
        RefusalReason.VersionTooOld => JoinReasons.VersionTooOld,
        RefusalReason.BehindNat => JoinReasons.BehindNat,
        RefusalReason.Unreachable => JoinReasons.Unreachable,
        RefusalReason.MemberBehindNat => JoinReasons.MemberBehindNat,
        RefusalReason.MemberUnreachable => JoinReasons.MemberUnreachable,
        _ => JoinReasons.Other,
    };
}
