using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Nics;

/// <summary>Gets a subnet for the containers of this node in every routed network, and returns it when nobody uses it any more.</summary>
internal sealed class SubnetLoop(LocalNode self, CatalogHub catalog, NodeIdentity identity, ProposalClient proposals, ClusterConsensus consensus, TimeProvider time, ILogger logger)
    : Reconciler<ConsensusCommand>("the subnets for containers of this node", time, logger)
{
    /// <summary>The host sends no notification when the last container of a subnet ends.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Returns the device through which containers use a subnet of this host. Null if there are none. A bridge without ports does not count, because the standard
    /// plugin leaves it behind.
    /// </summary>
    public static string? UserOf(IPNetwork subnet) => HostSubnets.Read()
        .Where(h => HostSubnets.Overlap(h.Subnet, subnet))
        .Select(h => h.Device)
        .FirstOrDefault(device => !Directory.Exists($"/sys/class/net/{device}/bridge") || Directory.EnumerateFileSystemEntries($"/sys/class/net/{device}/brif").Any());

    protected override IEnumerable<ConsensusCommand> Plan(Watch read)
    {
        read.Within(PollInterval);
        NodeDuty duty = read.Read(identity.Duties);
        bool takesPart = !self.VxlanDisabled && duty is not { Duty: Duty.Leaving } && identity.Departure == Departure.None;

        // Only routed networks have subnets.
        CatalogSnapshot now = read.Read(catalog.Current, s => s.View.Networks.Values.Any(n => n.Spec.IsRouted) ? s.View : null);
        IEnumerable<ConsensusCommand> due = SubnetRules.Plan(
            now.View, self.Id, self.Name, takesPart, subnet => UserOf(subnet) is not null, () => new AttachmentId(Uid.NewRandom()),
            consensus.KnownIndex + ConsensusState.RequestLifetime);

        // Without a subnet, no container starts here, and no other node routes to this one.
        return due.Where(step => step is not ConsensusCommand.Allocate wanted || !MeshNeed.WaitingOn(self.Id, now).Contains(wanted.Network));
    }

    /// <summary>Each request for a subnet has a new id.</summary>
    protected override object KeyOf(ConsensusCommand step) => step is ConsensusCommand.Allocate wanted ? wanted.Network : step;

    protected override Task<StepFailure?> DoAsync(ConsensusCommand step, CancellationToken token) => proposals.TryAsync(step, token);
}
