using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>Says where this node looks for its cluster, as long as it has met no other node of it.</summary>
internal sealed class SearchFindings(ClusterLoop cluster, NodeIdentity identity, HeldToken held, ICatalog catalog) : IFindingSource
{
    private const int Shown = 5;

    /// <summary>A node that was refused has found its cluster, and another finding gives the reason.</summary>
    public IEnumerable<Finding> Findings =>
        cluster.State.Current is not { Phase: ClusterPhase.Joining, Refused: not null } && held.State.Current.Refusal is null
        && Sought(cluster.State.Current.Phase, cluster.IsMoving, identity.TokenCluster, catalog.Current.Current) is { } sought
            ? [WithIssuer(Of(sought, cluster.Tried)).WithNodes(catalog.Current.Current.Missing.Select(m => m.Name))]
            : [];

    /// <returns>Null if the node looks for nobody, or has only just begun.</returns>
    internal static string? Sought(ClusterPhase phase, bool isMoving, UInt128? token, CatalogSnapshot now) => phase switch
    {
        _ when token is not null && (isMoving || phase == ClusterPhase.Joining) => $"cluster {token:x32}, which its token names",
        ClusterPhase.Joining => "a cluster that admits it",
        ClusterPhase.Member when now.Gossip.Members.Members.Length == 1 && now.Missing.Any(m => m.Status == MemberStatus.Dead) =>
            $"{Listed(now.Missing.Select(m => m.Name))} since its start",
        _ => null,
    };

    internal static Finding Of(string sought, IReadOnlyList<IPAddress> tried) => FindingKinds.MembersNotFound.For(
        $"this node has not found {sought}, and {(tried is [] ? "knows no address" : $"tries {Listed(tried.Select(a => $"{a}"))}")}")
        .WithAdvice("if a member runs at another address, add it to join under cluster in /etc/kcore/kcored.yaml, and restart kcored") with
    {
        IsClusterWide = true,
    };

    private Finding WithIssuer(Finding finding) => held.State.Current is { Token: not null, IsUsed: false }
        ? finding.WithAdvice($"the node that has printed the token must run; {finding.Advice}")
        : finding;

    private static string Listed(IEnumerable<string> items)
    {
        string[] all = [.. items.Order(StringComparer.Ordinal)];
        return string.Join(", ", all.Take(Shown)) + (all.Length > Shown ? $" and {all.Length - Shown} more" : "");
    }
}
