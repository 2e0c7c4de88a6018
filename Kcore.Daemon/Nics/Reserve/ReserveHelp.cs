using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Events;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Nics.Reserve;

/// <summary>Gives a NIC an address of this node's emergency reserve while the replicated log does not answer.</summary>
internal sealed partial class ReserveHelp(
    LocalNode self, AttachmentTable table, ReserveStore reserve, QuorumMonitor quorum, ClusterConsensus consensus, CatalogHub catalog, EventLog events, TimeProvider time, ILogger logger)
{
    public bool HasQuorum => quorum.Current.HasQuorum;

    /// <param name="nic">A NIC without an address.</param>
    /// <param name="waited">How long the log has not answered the request for this NIC.</param>
    /// <returns>True if the NIC was replaced by one with an address.</returns>
    public bool TryHelp(AttachmentRecord nic, TimeSpan waited)
    {
        TimeSpan? withoutQuorum = quorum.Current is { HasQuorum: false, Since: { } since } ? time.GetUtcNow() - since : null;

        // A reserve from another epoch of the cluster has ended. Its record is deleted soon.
        if (!ReservePolicy.IsDue(waited, withoutQuorum) || !reserve.Current.Current.HasAny(nic.Network) || (consensus.Open is { Cluster.Epoch: var epoch } && epoch != reserve.Epoch))
        {
            return false;
        }

        CatalogView view = catalog.Current.Current.View;
        HashSet<IPAddress> seen =
        [
            .. view.NicsOf(nic.Network).Select(n => n.Fact.Address).OfType<IPAddress>(),
            .. view.Leases.Values.Where(l => l.Network == nic.Network).Select(l => l.Address),
        ];
        if (reserve.Take(table, nic.Id, seen.Contains) is not { } helped)
        {
            return false;
        }

        Log.FromReserve(logger, helped.Name, helped.NetworkName, helped.Address!);
        events.Add(
            EventTypes.ReserveUsed,
            $"NIC {helped.Name} on {helped.NetworkName} has {helped.Address} from the emergency reserve: there is no quorum",
            self.Id.ToString(), helped.NetworkName, ("attachment", helped.Key));
        return true;
    }

    private static partial class Log
    {
        [LoggerMessage(1213, LogLevel.Warning, "NIC {Nic} on {Network} has {Address} from the emergency reserve: there is no quorum")]
        public static partial void FromReserve(ILogger logger, string nic, string network, IPAddress address);
    }
}
