using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>Reports the paths of this node through the mesh. Pure.</summary>
internal static class MeshPathReports
{
    /// <summary>The web UI collects the paths of all nodes, and 500 nodes have 249,500 of them.</summary>
    public const int ListedMax = 12;

    /// <summary>Returns the path to each member. A node that is still joining has none.</summary>
    public static Dictionary<NodeId, MeshPath> Of(IReadOnlyList<MeshSight> sights, CatalogSnapshot now)
    {
        Dictionary<NodeId, MeshSight> byNode = sights.ToDictionary(sight => sight.Node);
        return sights.Where(sight => now.MemberOf(sight.Node) is not null)
            .ToDictionary(sight => sight.Node, sight => PathOf(sight, byNode, now));
    }

    /// <returns>Null without paths.</returns>
    public static MeshPathReport? Summarise(IReadOnlyCollection<MeshPath> paths)
    {
        if (paths.Count == 0)
        {
            return null;
        }

        int direct = paths.Count(IsDirect);
        int unanswered = paths.Count(path => !path.Answers);
        ImmutableArray<MeshPath> listed =
        [
            .. paths.Where(path => paths.Count <= ListedMax || !IsDirect(path))
                .OrderBy(path => path.Answers).ThenBy(path => path.To, StringComparer.Ordinal).Take(ListedMax),
        ];
        return new MeshPathReport(direct, paths.Count - direct - unanswered, unanswered, listed);

        static bool IsDirect(MeshPath path) => path is { Kind: MeshPath.Direct, Answers: true };
    }

    private static MeshPath PathOf(MeshSight sight, Dictionary<NodeId, MeshSight> all, CatalogSnapshot now)
    {
        string name = now.NameOf(sight.Node);
        if (sight.Endpoint is null)
        {
            return new MeshPath(name, MeshPath.None, Answers: false);
        }

        var path = new MeshPath(name, MeshPath.Direct, sight.Answers)
        {
            Endpoint = sight.Endpoint.ToString(),
            RoundTripSeconds = sight.Answers ? sight.RoundTrip?.TotalSeconds : null,
        };
        if (!MeshAddresses.IsRelayed(sight.Endpoint.Address))
        {
            return path;
        }

        // WireGuard's endpoint is an address inside the mesh, which no firewall and no packet capture of the user shows.
        MeshSight? relay = sight.Relay is null ? null : all.GetValueOrDefault(sight.Relay.Value);
        return path with
        {
            Kind = MeshPath.Relayed,
            Relay = relay is null ? null : now.NameOf(relay.Node),
            Endpoint = relay?.Endpoint?.ToString(),
        };
    }
}
