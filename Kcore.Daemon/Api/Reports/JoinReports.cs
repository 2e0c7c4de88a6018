using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;

namespace Kcore.Daemon.Api.Reports;

/// <summary>Reports why this node cannot join.</summary>
internal static class JoinReports
{
    public static JoinRefusalInfo? RefusalOf(ClusterState state)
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
