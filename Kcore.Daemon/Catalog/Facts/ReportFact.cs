using System.Collections.Immutable;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>
/// The networks that are ready on a node, without any remark. One report replaces a <see cref="ParticipationFact"/> for each of them,
/// of which 500 nodes with 50 networks would have 25,000.
/// </summary>
/// <param name="Tags">32 bits of the random uid of each network, in ascending order. Whole uids would not fit into a datagram.</param>
internal sealed record ReportFact(ImmutableArray<uint> Tags)
{
    /// <summary>With this many networks, a report still fits into a datagram. Each further one has a fact of its own.</summary>
    public const int NetworksMax = 192;

    /// <summary>Returns the facts that state the parts of a node in networks.</summary>
    /// <param name="networks">All networks of the cluster. The report leaves out those that it could not tell apart.</param>
    public static IEnumerable<object> Summarise(IReadOnlyCollection<ParticipationFact> parts, IEnumerable<NetworkUid> networks)
    {
        HashSet<uint> ambiguous = [.. networks.CountBy(TagOf).Where(tag => tag.Value > 1).Select(tag => tag.Key)];
        IEnumerable<uint> ready = parts.Where(part => part == Ready(part.Network)).Select(part => TagOf(part.Network));
        var report = new ReportFact([.. ready.Except(ambiguous).Order().Take(NetworksMax)]);
        IEnumerable<object> others = parts.Where(part => !report.Lists(part.Network));
        return report.Tags.IsEmpty ? others : others.Prepend(report);
    }

    /// <summary>What the report means for a network that it lists.</summary>
    public static ParticipationFact Ready(NetworkUid network) => new(network, ObjectState.Ready, null);

    public bool Lists(NetworkUid network) => Tags.BinarySearch(TagOf(network)) >= 0;

    public bool Equals(ReportFact? other) => other is not null && Tags.SequenceEqual(other.Tags);

    public override int GetHashCode() => Tags.Length;

    private static uint TagOf(NetworkUid network) => unchecked((uint)network.Value);
}
