using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.ClusterAddresses;

/// <summary>A node that has published whether it can have the address of the cluster.</summary>
internal sealed record AddressCandidate(NodeId Node, string Name, ClusterAddressFact Fact)
{
    public bool IsAlive { get; init; } = true;

    public bool IsDrained { get; init; }

    public bool Votes { get; init; }

    /// <summary>True if the address was set at another site. Two offices can have the same subnet.</summary>
    public bool IsAtOtherSite { get; init; }
}

/// <summary>
/// Decides which node should have the address of the cluster. Nodes with the same catalog and members get the same result. A node acts on it only with a
/// quorum, and only if no machine answers for the address (docs/decisions/cluster-address.md).
/// </summary>
internal sealed record AddressElection(IPAddress Address, ImmutableArray<AddressCandidate> Candidates)
{
    /// <summary>The node that took the address last, if it is alive.</summary>
    public AddressCandidate? Holder => Candidates.Where(c => c.Fact.Holds).MaxBy(c => (c.Fact.Term, c.Node)) is { IsAlive: true } holder ? holder : null;

    /// <summary>
    /// The node that should keep or take the address. The holder keeps it, because a move ends connections. Null while a holder in maintenance mode has to
    /// give it up, and if no node can have it.
    /// </summary>
    public NodeId? Chosen => (Holder, Successor) switch
    {
        ({ IsDrained: true }, { IsDrained: false }) => null,
        var (holder, successor) => (holder ?? successor)?.Node,
    };

    public ulong NextTerm => Candidates.Select(c => c.Fact.Term).DefaultIfEmpty().Max() + 1;

    /// <summary>Voters come first. With two hosts, the address then does not depend on the one without a vote.</summary>
    private AddressCandidate? Successor => Candidates
        .Where(c => c is { IsAlive: true, Fact.Obstacle: null })
        .OrderBy(c => (c.IsAtOtherSite, c.IsDrained, !c.Votes))
        .ThenBy(c => c.Name, StringComparer.Ordinal)
        .ThenBy(c => c.Node)
        .FirstOrDefault();

    /// <returns>Null if the cluster has no address.</returns>
    public static AddressElection? Of(CatalogSnapshot now)
    {
        IPAddress? address = ClusterAddress.Of(now.View);
        if (address is null)
        {
            return null;
        }

        // The setting is written by a node in the LAN of the address.
        NodeId writer = now.View.Settings[ClusterAddress.Setting].Stamp.Node;
        Sites? sites = now.View.Nodes.GetValueOrDefault(writer) is { IsInMesh: true } ? new Sites(now) : null;
        IEnumerable<AddressCandidate> candidates =
            from node in now.View.Nodes
            let fact = FactOf(node.Key, now)
            where fact is not null && fact.Address.Equals(address)
            select new AddressCandidate(node.Key, node.Value.Name, fact)
            {
                IsAlive = now.Gossip.Members.Find(node.Key) is { Status: MemberStatus.Alive },
                IsDrained = node.Value.Drained,
                Votes = node.Value.Votes,
                IsAtOtherSite = sites?.Between(writer, node.Key) == SiteDistance.Other,
            };
        return new AddressElection(address, [.. candidates]);
    }

    /// <summary>Returns the address of the cluster if a live node has it, for links that must work now.</summary>
    public static IPAddress? Answering(CatalogSnapshot now) => Of(now) is { Holder: not null } election ? election.Address : null;

    public static ClusterAddressFact? FactOf(NodeId node, CatalogSnapshot now) =>
        now.View.Origins.GetValueOrDefault(node)?.Others.OfType<ClusterAddressFact>().FirstOrDefault();

    /// <summary>Returns why no live node has the address, or null if one has it.</summary>
    public string? Vacancy()
    {
        const int Shown = 4;
        IEnumerable<string> obstacles = Candidates
            .Where(c => c is { IsAlive: true, Fact.Obstacle: not null })
            .OrderBy(c => c.Name, StringComparer.Ordinal)
            .Take(Shown)
            .Select(c => $"; {c.Name}: {c.Fact.Obstacle}");
        return Holder is null ? $"no live node has the address {Address} of the cluster{string.Concat(obstacles)}" : null;
    }
}
