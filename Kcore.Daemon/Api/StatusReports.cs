using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Ledger;
using Kcore.Daemon.Ledger.Replication;
using Kcore.Daemon.Reconciliation;
using Kcore.Raft;

namespace Kcore.Daemon.Api;

/// <summary>Reports the state of this node for <c>kctl status</c>: its cluster, the other members, and all findings.</summary>
internal sealed class StatusReports(
    LocalNode self,
    Published<ClusterState> cluster,
    CatalogHub catalog,
    CatalogFindings differences,
    ClusterLedger ledger,
    QuorumMonitor quorum,
    AttachmentTable attachments,
    DataplaneReports kernel,
    NodeFindings findings,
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
        ImmutableArray<Finding> found = [.. findings.Current, .. FailedElsewhere(now), .. Undrained(now)];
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
            Members = [.. now.Gossip.Members.Members.Select(m => new MemberLine(m.Name, m.Id.ToString(), m.Endpoint.Address.ToString(), m.Status.ToString().ToLowerInvariant())).OrderBy(m => m.Name, StringComparer.Ordinal)],
            Consensus = Consensus(now),
            Dataplane = new DataplaneStatus(
                pass.Networks.Count,
                attachments.Current.Current.Wanted.Length,
                ReferenceEquals(pass, ReconcileStatus.None) ? null : pass.At,
                pass.Took.TotalMilliseconds,
                kernel.Repairs,
                pass.HeldBack > 0,
                [.. found.Where(f => f.Check == "networks").Select(f => f.Text)]),
            Degraded = [.. found.Where(f => f.Severity == Severity.Failure).Select(f => f.Text)],
            Findings = [.. found.Select(f => new FindingInfo(f.Check, f.Severity.ToString().ToLowerInvariant(), f.Text, Checks.NextOf(f)))],
        };
    }

    /// <summary>Names the VMs of other nodes that do not run as wanted. For this node, the findings do.</summary>
    private IEnumerable<Finding> FailedElsewhere(CatalogSnapshot now) =>
        from vm in now.View.Vms
        where vm.Node != self.Id && vm.Fact is { State: VmState.Failed or VmState.Paused, Reason: not null }
        let text = $"VM {vm.Fact.Name} on node {now.NameOf(vm.Node)} is {vm.Fact.State}: {vm.Fact.Reason}"
        select new Finding("vms", Severity.Failure, text, $"kctl describe vm {vm.Fact.Name}");

    /// <summary>Names the drained nodes whose reboot would still interrupt VMs.</summary>
    private static IEnumerable<Finding> Undrained(CatalogSnapshot now) =>
        from vm in now.View.Vms
        where vm.Fact.State is not (VmState.Stopped or VmState.Failed) && now.View.Nodes.GetValueOrDefault(vm.Node) is { Drained: true }
        group vm.Fact.Name by now.NameOf(vm.Node) into node
        let text = $"node {node.Key} is drained, but VMs still run on it: {string.Join(", ", node.Order(StringComparer.Ordinal))}"
        select new Finding("vms", Severity.Warning, text, $"kctl node drain {node.Key} --move");

    private ConsensusStatus Consensus(CatalogSnapshot now)
    {
        QuorumView view = quorum.Current;
        LedgerStatus? status = ledger.Status;
        int seen = view.Voters.Count(v => v.IsSeen);
        return new ConsensusStatus(
            RoleOf(status),
            view.Leader is { } leader ? now.NameOf(leader) : null,
            status?.Term ?? 0,
            status?.CommitIndex ?? 0,
            status?.AppliedIndex ?? 0,
            [.. view.Voters.Select(v => v.Name)],
            view.HasQuorum,
            [.. view.Voters.Where(v => !v.IsSeen).Select(v => v.Name)],
            view.HasQuorum ? Math.Max(0, seen - ((view.Voters.Length / 2) + 1)) : 0,
            view.HasQuorum ? null : view.Since);
    }

    private static string RoleOf(LedgerStatus? status) => status switch
    {
        null => "observer",
        { Role: RaftRole.Leader } => "leader",
        _ when status.Learners.Contains(status.Self) => "learner",
        _ when !status.Voters.Contains(status.Self) => "observer",
        { Role: RaftRole.Follower } => "follower",
        _ => "candidate",
    };
}
