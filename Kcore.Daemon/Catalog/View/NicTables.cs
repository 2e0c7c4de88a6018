using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>Orders NICs by network, and by name without regard to case.</summary>
internal readonly record struct NicKey(NetworkUid Network, string Name, AttachmentId Attachment, NodeId Node) : IComparable<NicKey>
{
    public static NicKey Of(HostedNic nic) => new(nic.Fact.Network, nic.Fact.Name, nic.Fact.AttachmentId, nic.Node);

    /// <summary>Compares the network and the name, as the DNS does.</summary>
    public int CompareTo(NetworkUid network, string name) =>
        Network == network ? string.Compare(Name, name, StringComparison.OrdinalIgnoreCase) : Network.CompareTo(network);

    public int CompareTo(NicKey other)
    {
        int order = CompareTo(other.Network, other.Name);
        order = order == 0 ? string.CompareOrdinal(Name, other.Name) : order;
        return order == 0 ? (Attachment, Node).CompareTo((other.Attachment, other.Node)) : order;
    }
}

/// <summary>The NICs of all nodes.</summary>
/// <param name="ByName">If several nodes publish the same MAC, only the winner is included.</param>
/// <param name="ByAttachment">All published NICs.</param>
/// <param name="Macs">The number of published NICs for each MAC.</param>
/// <param name="Arriving">See <see cref="CatalogView.Arriving"/>.</param>
internal sealed record NicTables(
    KeyedTable<NicKey, HostedNic> ByName,
    KeyedTable<(AttachmentId Attachment, NodeId Node), HostedNic> ByAttachment,
    ImmutableDictionary<(NetworkUid, PhysicalAddress), int> Macs,
    FrozenDictionary<AttachmentId, HostedNic> Arriving)
{
    public static NicTables None { get; } = new(
        KeyedTable<NicKey, HostedNic>.Empty,
        KeyedTable<(AttachmentId, NodeId), HostedNic>.Empty,
        [],
        FrozenDictionary<AttachmentId, HostedNic>.Empty);

    public IEnumerable<HostedNic> Of(NetworkUid network) => ByName.Range(key => key.Network.CompareTo(network));

    /// <summary>Returns what each node publishes about an attachment. During a move, there are two.</summary>
    public IEnumerable<HostedNic> Of(AttachmentId attachment) => ByAttachment.Range(key => key.Attachment.CompareTo(attachment));
}
