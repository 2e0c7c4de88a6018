using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus.Recovery;

/// <summary>The way out of a lost quorum. All refusals and reports take it from here.</summary>
/// <param name="Condition">When a recovery is right.</param>
/// <param name="Text">The command with its condition.</param>
/// <param name="Next">The command, which only shows what a recovery would do. Null if no node to run it is known.</param>
internal sealed record RecoveryAdvice(string Condition, string Text, Remedy? Next)
{
    /// <summary>A node that the command calls lost is only suspect.</summary>
    public bool HasSuspects { get; init; }

    /// <param name="learners">The learners that this node knows.</param>
    /// <returns>Null if a majority of the voters is alive, because a recovery would not help then.</returns>
    public static RecoveryAdvice? Of(CatalogSnapshot now, ImmutableArray<NodeId> voters, ImmutableArray<NodeId> learners)
    {
        if (voters.IsEmpty || voters.Count(IsAlive) > voters.Length / 2)
        {
            return null;
        }

        NodeId[] holders = [.. voters.Union(learners)], lost = [.. holders.Where(n => !IsAlive(n))];
        string[] names = [.. lost.Select(now.NameOf).Order(StringComparer.Ordinal)];
        string condition = $"if {string.Join(" and ", names)} {(names.Length == 1 ? "is" : "are")} lost for good";
        string flags = string.Join(' ', names.Select(name => $"--lost {name}"));
        bool isHere = holders.Contains(now.Gossip.Members.Self);
        Member? other = holders.Where(IsAlive).Select(now.MemberOf).FirstOrDefault();
        if (!isHere && other is null)
        {
            return new RecoveryAdvice(condition, $"{condition}, on a node that has the Raft log: kcored recover {flags}", null);
        }

        Remedy next =
            isHere ? Remedy.Run($"kcored recover {flags}") : Remedy.Run($"ssh root@{now.HostAddressOf(other!)} kcored recover {flags}");
        return new RecoveryAdvice(condition, $"{condition}: {next.Command}", next)
        {
            HasSuspects = lost.Any(n => now.MemberOf(n) is { Status: MemberStatus.Suspect }),
        };

        bool IsAlive(NodeId node) => now.MemberOf(node) is { Status: MemberStatus.Alive };
    }
}
