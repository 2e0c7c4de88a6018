using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus;

/// <summary>
/// Determines which failures end the quorum if voters reach each other only through relays of the mesh. A relay need not be a voter. Any
/// live node with a direct path to both ends can replace it. Pure.
/// </summary>
internal sealed class VoterPaths
{
    private readonly NodeId[] _working;
    private readonly int _majority;
    private readonly RelayedPair[] _pairs;

    private sealed record RelayedPair(NodeId One, NodeId Other, NodeId[] Relays);

    /// <param name="working">The voters that would help if they were reached.</param>
    /// <param name="voters">The number of all voters.</param>
    public VoterPaths(IEnumerable<NodeId> working, int voters, CatalogSnapshot now)
    {
        _working = [.. working];
        _majority = (voters / 2) + 1;

        // Further relays change no result, because only as many nodes fail as there are spare voters, or one.
        int enough = Math.Max(Spare, 1) + 1;
        _pairs =
        [
            .. from one in _working
               from other in _working
               where one < other && !IsDirect(one, other, now)
               select new RelayedPair(one, other, [.. RelaysBetween(one, other, now).Take(enough)]),
        ];
    }

    /// <summary>How many more nodes may fail, whichever they are.</summary>
    public int Margin => Enumerable.Range(1, Math.Max(Spare, 0)).TakeWhile(count => SurvivesAny(count, [])).Count();

    /// <summary>The relays whose failure alone ends the quorum, although enough voters would run.</summary>
    public IEnumerable<NodeId> NeededRelays =>
        Relays.Where(relay => _working.Count(voter => voter != relay) >= _majority && !HasQuorumWithout([relay]));

    private int Spare => _working.Length - _majority;

    private IEnumerable<NodeId> Relays => _pairs.SelectMany(pair => pair.Relays).Distinct();

    public static VoterPaths Of(IReadOnlyCollection<VoterView> voters, CatalogSnapshot now) =>
        new(voters.Where(voter => VoterFaults.Of(voter, now) is null).Select(voter => voter.Node), voters.Count, now);

    /// <summary>Returns the working voters that the best possible leader would not reach after the failure of a node.</summary>
    public IEnumerable<NodeId> CutOffWithout(NodeId failed) => _working.Except([failed, .. LargestGroup([failed])]);

    /// <summary>Returns whether a node, which need not vote, reaches a voter only through one relay.</summary>
    public static bool NeedsRelay(NodeId from, NodeId voter, NodeId relay, CatalogSnapshot now)
    {
        return !IsDirect(from, voter, now) && !RelaysBetween(from, voter, now).Any(other => other != relay && IsKnownToReach(other));

        // Nodes publish only their paths to voters. A public host is assumed to have a path to everybody.
        bool IsKnownToReach(NodeId other) => now.View.Voters.Contains(from) || now.View.Voters.Contains(other)
            || now.View.Nodes.GetValueOrDefault(other)?.Exposure.PublicNics.Count > 0;
    }

    private static bool IsDirect(NodeId one, NodeId other, CatalogSnapshot now) =>
        !IsRelayed(one, other, now) && !IsRelayed(other, one, now);

    private static bool IsRelayed(NodeId from, NodeId voter, CatalogSnapshot now) =>
        now.View.Origins.GetValueOrDefault(from)?.Others.OfType<MeshEndsFact>().FirstOrDefault()?.RelayedVoters.Contains(voter) == true;

    private static IEnumerable<NodeId> RelaysBetween(NodeId one, NodeId other, CatalogSnapshot now) =>
        from member in now.Gossip.Members.Members
        where member.IsActive && member.Id != one && member.Id != other && IsDirect(member.Id, one, now) && IsDirect(member.Id, other, now)
        select member.Id;

    private bool SurvivesAny(int count, NodeId[] failed) => count == 0
        ? HasQuorumWithout(failed)
        : _working.Union(Relays).Except(failed).All(next => SurvivesAny(count - 1, [.. failed, next]));

    private bool HasQuorumWithout(NodeId[] failed) => LargestGroup(failed).Length >= _majority;

    /// <summary>Followers need no path to each other, so a group is one voter with all that it reaches.</summary>
    private NodeId[] LargestGroup(NodeId[] failed)
    {
        NodeId[] left = [.. _working.Except(failed)];
        RelayedPair[] cut = [.. _pairs.Where(pair => pair.Relays.All(failed.Contains))];
        return left.Select(leader => left.Where(voter => !IsCut(leader, voter)).ToArray()).MaxBy(group => group.Length) ?? [];

        bool IsCut(NodeId a, NodeId b) => Array.Exists(cut, pair => (pair.One, pair.Other) == (a, b) || (pair.One, pair.Other) == (b, a));
    }
}
