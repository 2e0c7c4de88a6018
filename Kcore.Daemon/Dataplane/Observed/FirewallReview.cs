using System.Collections.Frozen;
using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Firewalls;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>What the firewalls of other programs do to the packets that Kcore needs.</summary>
/// <param name="Blocks">The rules that drop such packets.</param>
/// <param name="Permits">The rules that Kcore would add if all of these packets were dropped. Null if there is no firewall.</param>
internal sealed record FirewallReview(ImmutableArray<FirewallBlock> Blocks, FrozenSet<FirewallPermit>? Permits)
{
    public static FirewallReview None { get; } = new([], null);

    /// <summary>The rules that match all bridges of Kcore (<see cref="DockerRules.AsWildcard"/>).</summary>
    public ImmutableArray<FirewallPermit> Wildcards { get; init; } = [];

    /// <summary>The rules that would drop packets too if the <see cref="Wildcards"/> were removed.</summary>
    public ImmutableArray<FirewallBlock> BehindWildcards { get; init; } = [];

    /// <summary>The devices of further links that drop packets between the nodes which the advertised device accepts.</summary>
    public ValueList<string> BlockedLinks { get; init; } = [];

    /// <summary>The rules that were reviewed.</summary>
    public ForeignRuleset Ruleset { get; init; } = ForeignRuleset.Empty;

    /// <summary>The ports of the tunnels that this node needs.</summary>
    public ValueList<NodePort> TunnelPorts { get; init; } = [];

    /// <summary>Pairs of a rule for a whole port, as earlier versions added it, and a narrower rule that replaces it.</summary>
    public ImmutableArray<(FirewallPermit Wide, AddedPermit Narrow)> Successors { get; init; } = [];

    /// <summary>Adds the result for further packets. The needed rules stay unknown unless both results have them.</summary>
    public FirewallReview With(FirewallReview other) => this with
    {
        Blocks = [.. other.Blocks, .. Blocks],
        Permits = Permits is null || other.Permits is null ? null : [.. Permits, .. other.Permits],
        Successors = [.. Successors, .. other.Successors],
    };
}
