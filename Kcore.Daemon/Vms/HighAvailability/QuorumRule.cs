using System.Collections.Immutable;
using Kcore.Daemon.Consensus;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Decides whether the voters could fail a VM over without its owner. Pure.</summary>
internal static class QuorumRule
{
    /// <summary>Lists the voters with their faults if no quorum would be left. Null if one would.</summary>
    /// <param name="faultOf">Returns why a voter would not help. Null if it would.</param>
    public static string? LackWithout(NodeId owner, ImmutableArray<VoterView> voters, Func<VoterView, string?> faultOf)
    {
        int left = voters.Count(voter => voter.Node != owner && faultOf(voter) is null);
        return left > voters.Length / 2 ? null : string.Join(", ", voters.Select(v => $"{v.Name} ({faultOf(v) ?? v.Status})"));
    }
}
