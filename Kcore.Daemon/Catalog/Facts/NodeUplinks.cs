using System.Collections.Immutable;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>The devices that single nodes use for a bridge network on all nodes, ordered by node.</summary>
internal sealed record NodeUplinks(ImmutableArray<(NodeId Node, string Device)> Entries)
{
    /// <summary>So many entries fit into a fact beside the rest of the network.</summary>
    public const int Max = 100;

    public static NodeUplinks None { get; } = new([]);

    /// <summary>Null without entries.</summary>
    public string? Text => Entries.IsEmpty ? null : string.Join(", ", Entries.Select(e => $"{e.Device} on node {e.Node.Short}"));

    public string? Of(NodeId node) => Entries.FirstOrDefault(e => e.Node == node).Device;

    /// <param name="device">Null removes the entry of the node.</param>
    public NodeUplinks With(NodeId node, string? device)
    {
        IEnumerable<(NodeId Node, string Device)> others = Entries.Where(e => e.Node != node);
        return new NodeUplinks([.. (device is null ? others : others.Append((Node: node, Device: device))).OrderBy(e => e.Node)]);
    }

    public bool Equals(NodeUplinks? other) => other is not null && Entries.SequenceEqual(other.Entries);

    public override int GetHashCode() => Entries.Length;
}
