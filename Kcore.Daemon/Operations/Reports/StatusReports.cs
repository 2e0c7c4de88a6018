using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Operations.Keys;
using Kcore.Daemon.Operations.Networks;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>Reports the state of this node for <c>kctl status</c>: its cluster, the other members, and the findings of all nodes.</summary>
internal sealed class StatusReports(
    LocalNode self,
    Published<ClusterState> cluster,
    CatalogHub catalog,
    CatalogFindings differences,
    ClusterConsensus consensus,
    QuorumMonitor quorum,
    AttachmentTable attachments,
    DataplaneReports kernel,
    AllFindings findings,
    BackupReports backups,
    MeshRoleLoop role, HeldToken held,
    MeshSwitch mesh,
    TimeProvider time)
{
    private static readonly TimeSpan DigestWait = TimeSpan.FromSeconds(30);

    /// <summary>Returns the digest of the catalog. Waits until it differs from <paramref name="known"/>, but at most 30 s.</summary>
    public async Task<string> DigestAsync(string? known, CancellationToken token) =>
        (await catalog.Current.WhenAsync(s => s.Digest != known, DigestWait, time, token)).Digest;

    public StatusReport Report()
    {
        CatalogSnapshot now = catalog.Current.Current;
        ClusterState state = cluster.Current;
        ReconcileStatus pass = kernel.Status.Current;
        (ImmutableArray<FindingInfo> all, ImmutableArray<FindingInfo> causes, ImmutableArray<FindingGroup> groups) = findings.Read();
        return new StatusReport
        {
            Node = self.Name,
            NodeId = self.Id.ToString(),
            Version = self.Version,
            Phase = state.Conflicts.IsEmpty ? state.Phase.ToString().ToLowerInvariant() : "conflict",
            ClusterId = state.Cluster?.Id.ToString("x32"),
            ClusterEpoch = state.Cluster?.Epoch ?? 0,
            Digest = now.Digest,
            DigestDiffers = differences.Differing,
            Members = [.. now.Members.Select(m => LineOf(m, now)).OrderBy(m => m.Name, StringComparer.Ordinal)],
            Consensus = Consensus(now),
            Dataplane = new DataplaneStatus(
                pass.Networks.Count,
                attachments.Current.Current.Wanted.Length,
                ReferenceEquals(pass, ReconcileStatus.None) ? null : pass.At,
                pass.Took.TotalMilliseconds,
                kernel.Repairs,
                pass.HeldBack > 0,
                [.. all.Where(f => IsRefusal(f) && (f.Node ?? self.Name) == self.Name).Select(f => f.Text)]),
            Degraded = [.. all.Where(f => f.Severity == "failure").Select(f => f.Text)],
            Findings = causes,
            Summary = [.. groups.Select(group => group.Summary)],
            Next = FindingOrder.MostUrgent(all, self.Name)?.Next,
            Vms = [.. CountVms(now)],
            Schedules = backups.Status(),
            JoinRefusal = TokenRefusals.Of(held.State.Current) ?? JoinReports.RefusalOf(state, role.Entrance.Current, time.GetUtcNow()),
            Mesh = mesh.Report(),
        };
    }

    /// <summary>At the end of a move, two nodes publish the same VM.</summary>
    private static IEnumerable<VmCount> CountVms(CatalogSnapshot now) => now.View.Vms
        .DistinctBy(v => v.Fact.Id)
        .CountBy(v => now.Gossip.Members.Find(v.Node) is { Status: MemberStatus.Alive or MemberStatus.Suspect } ? v.Fact.State : VmState.Unknown)
        .Select(s => new VmCount(s.Key.ToString(), s.Value))
        .OrderBy(s => s.State, StringComparer.Ordinal);

    private MemberLine LineOf(Member member, CatalogSnapshot now) =>
        new(member.Name, member.Id.ToString(), member.Endpoint.Address.ToString(), member.Status.ToString().ToLowerInvariant())
        {
            Drained = member.Status != MemberStatus.Left && now.View.Nodes.GetValueOrDefault(member.Id) is { Drained: true } ? true : null,
            Witness = (member.Id == self.Id ? self.IsWitness : now.IsWitness(member.Id)) ? true : null,
            RebootingUntil = PlannedReboot.DeadlineOf(member, now, time.GetUtcNow()),
        };

    private ConsensusStatus Consensus(CatalogSnapshot now)
    {
        QuorumView view = quorum.Current;
        LogStatus? status = consensus.Status;
        return new ConsensusStatus(
            RoleOf(status),
            view.Leader is { } leader ? now.NameOf(leader) : null,
            status?.Term ?? 0,
            status?.CommitIndex ?? 0,
            status?.AppliedIndex ?? 0,
            [.. view.Voters.Select(v => v.Name)],
            view.HasQuorum,
            [.. view.Voters.Where(v => !v.IsSeen).Select(v => v.Name)],
            view.HasQuorum ? VoterPaths.Of(view.Voters, now).Margin : 0,
            view.HasQuorum ? null : view.Since);
    }

    private static string RoleOf(LogStatus? status) => status switch
    {
        null => "observer",
        { Role: RaftRole.Leader } => "leader",
        _ when status.Learners.Contains(status.Self) => "learner",
        _ when !status.Voters.Contains(status.Self) => "observer",
        { Role: RaftRole.Follower } => "follower",
        _ => "candidate",
    };

    /// <summary>The findings about public addresses are no refusals of the kernel.</summary>
    private static bool IsRefusal(FindingInfo finding) =>
        finding.Check == "networks" && !finding.Is(FindingKinds.MeshNeeded, FindingKinds.NotEncrypted);
}
