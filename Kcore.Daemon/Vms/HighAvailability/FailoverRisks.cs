using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// The part of the dry run that is the same for all VMs of an owner: whether this node could get their failover into the Raft log without
/// that owner, and could store it.
/// </summary>
internal sealed class FailoverRisks(LocalNode self, NodeOptions options, ICatalog catalog, IQuorum quorum, Detours detours)
{
    /// <summary>In a larger cluster, the owner is hardly the only relay, and the probes of all nodes would keep the voters busy.</summary>
    private const int ProbingNodesMax = 16;

    /// <summary>A failover adds some pages to the database.</summary>
    private const long StateBytes = 1 << 20;

    /// <summary>
    /// Returns why no quorum would be left, as from <see cref="QuorumRule"/>. It also begins the probes for the next call.
    /// </summary>
    public string? LackOfQuorum(NodeId owner)
    {
        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<VoterView> voters = quorum.Current.Voters;
        bool probesAll = now.View.Admissions.Length <= ProbingNodesMax;

        // A follower has no connection with other followers, so it would learn of a cut only at the election. Only a probe ends
        // the verdict that a node is unreachable, so a large cluster needs these probes too.
        detours.RequestProbes(
            from voter in voters
            where voter.IsSeen && voter.Node != self.Id && voter.Node != owner && (probesAll || detours.IsUnreachable(voter.Node))
            select voter.Node);

        Func<VoterView, string?> faultOf = VoterFaults.After(owner, voters, now);
        return QuorumRule.LackWithout(owner, voters, voter => faultOf(voter) ?? WayFaultOf(voter.Node, owner, now));
    }

    /// <returns>Null if the database of this node can grow.</returns>
    public string? LackOfSpace() => Host.Files.SpaceOf(options.DataDir).Free >= StateBytes
        ? null
        : $"node {self.Name} with its replica could not store a failover: the file system of {options.DataDir} is full";

    private string? WayFaultOf(NodeId voter, NodeId owner, CatalogSnapshot now)
    {
        if (detours.IsUnreachable(voter))
        {
            return $"node {self.Name} cannot connect to it";
        }

        bool needsOwner = (detours.IsCut(voter) && detours.RelayOf(voter) == owner)
            || (voter != owner && VoterPaths.NeedsRelay(self.Id, voter, owner, now));
        return needsOwner ? $"node {self.Name} reaches it only through node {now.NameOf(owner)}" : null;
    }
}
