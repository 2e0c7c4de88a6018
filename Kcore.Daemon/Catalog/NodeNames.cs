using Kcore.Contracts;
using Kcore.Daemon.Cluster.Members;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>
/// Finds the node that a user refers to by name or id. A node whose name is taken is not admitted, but admitted nodes can be renamed. Several nodes may
/// therefore have the same name. An ambiguous name is an error, because a guess could remove the wrong node.
/// </summary>
internal static class NodeNames
{
    /// <summary>Number of digits of an id that lists show.</summary>
    private const int ShortDigits = 8;

    /// <param name="nameOrId">A name, an id, or the beginning of an id with at least as many digits as lists show.</param>
    /// <returns>Null if there is no such node.</returns>
    /// <exception cref="RefusedException">InvalidArgument: several nodes match.</exception>
    public static NodeId? Meant(string nameOrId, IEnumerable<(NodeId Id, string Name)> nodes, GossipView gossip)
    {
        (NodeId Id, string Name)[] known = [.. nodes.DistinctBy(n => n.Id)];
        if (NodeId.TryParse(nameOrId, out NodeId whole))
        {
            return Array.Exists(known, n => n.Id == whole) ? whole : null;
        }

        NodeId[] found = Found(n => string.Equals(n.Name, nameOrId, StringComparison.Ordinal));
        if (found.Length == 0 && nameOrId.Length >= ShortDigits)
        {
            found = Found(n => n.Id.ToString().StartsWith(nameOrId, StringComparison.OrdinalIgnoreCase));
        }

        if (found.Length > 1)
        {
            // Ignore nodes that have left, because a new node may have taken the name.
            found = Array.FindAll(found, id => gossip.Members.Find(id)?.Status != MemberStatus.Left);
        }

        return found switch
        {
            [] => null,
            [var only] => only,
            _ => throw Errors.Invalid(
                $"{found.Length} nodes are called '{nameOrId}'",
                Remedy.ListNodes,
                [
                    .. found.Order().Select(id => TextOf(id, gossip)),
                    "every command accepts the id instead of the name",
                    "the member node.name in /etc/kcore/kcored.yaml gives a node another name",
                ]),
        };

        NodeId[] Found(Predicate<(NodeId Id, string Name)> isMeant) => [.. Array.FindAll(known, isMeant).Select(n => n.Id)];
    }

    /// <summary>An id with the details that distinguish its node from others of the same name.</summary>
    public static string TextOf(NodeId id, GossipView gossip) => gossip.Members.Find(id) is { } member
        ? $"{id.Short}: {member.Status.ToString().ToLowerInvariant()}, {member.Endpoint.Address}"
        : $"{id.Short}: not seen since this node started";
}
