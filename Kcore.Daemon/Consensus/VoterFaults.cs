using Kcore.Daemon.Catalog;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus;

/// <summary>Decides whether a voter would help to elect a leader and to commit an entry now. Being alive is not enough. Pure.</summary>
internal static class VoterFaults
{
    /// <returns>Null if the voter works, as far as the catalog shows.</returns>
    public static string? Of(VoterView voter, CatalogSnapshot now) => voter switch
    {
        { IsSeen: false } => voter.Status,
        _ when FailedDrives.Of(voter.Node, now) is { SystemDriveWorks: false } => "a drive has failed",
        _ when now.View.Nodes.GetValueOrDefault(voter.Node) is { Votes: false } => "its Raft log does not work",
        _ => null,
    };

    /// <summary>Returns <see cref="Of"/> for the time after the failure of a node, which may be a relay between the voters.</summary>
    public static Func<VoterView, string?> After(NodeId failed, IReadOnlyCollection<VoterView> voters, CatalogSnapshot now)
    {
        NodeId[] cutOff = [.. VoterPaths.Of(voters, now).CutOffWithout(failed)];
        return voter => cutOff.Contains(voter.Node) ? $"reached only through the relay {now.NameOf(failed)}" : Of(voter, now);
    }
}
