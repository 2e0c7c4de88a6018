using Kcore.Daemon.Catalog;
using Kcore.Gossip;

namespace Kcore.Daemon.Ledger;

/// <summary>Decides whether a voter would help to elect a leader and to commit an entry now. Being alive is not enough. Pure.</summary>
internal static class VoterFaults
{
    /// <returns>Null if the voter works, as far as the catalog shows.</returns>
    public static string? Of(VoterView voter, CatalogSnapshot now) => voter switch
    {
        { IsSeen: false } => voter.Status,
        _ when HasFailedDrive(voter.Node, now) => "a drive has failed",
        _ when now.View.Nodes.GetValueOrDefault(voter.Node) is { Votes: false } => "its Raft log does not work",
        _ => null,
    };

    private static bool HasFailedDrive(NodeId node, CatalogSnapshot now) => FailedDrives.FaultOf(node, now) is not null;
}
