using System.Collections.Immutable;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Streams;

/// <param name="Relay">The node through which the last stream was opened.</param>
/// <param name="IsCut">Whether a probe has confirmed that no direct connection exists. Lost packets can cause a detour too.</param>
internal sealed record Detour(NodeId Relay, bool IsCut);

/// <summary>The nodes that this node reaches through a <see cref="PeerRelay"/>. Thread-safe.</summary>
internal sealed class Detours
{
    /// <summary>The number of relays that are tried after the voters.</summary>
    private const int OthersMax = 2;

    private readonly Lock _turn = new();
    private volatile ImmutableHashSet<NodeId> _unreachable = [];

    public Published<ImmutableDictionary<NodeId, Detour>> All { get; } = new(ImmutableDictionary<NodeId, Detour>.Empty);

    /// <summary>The nodes that <see cref="DetourLoop"/> should probe once, although they have no detour.</summary>
    public Published<ImmutableHashSet<NodeId>> Requested { get; } = new([]);

    /// <summary>Whether the last probe has reached a living node neither directly nor through a relay.</summary>
    public bool IsUnreachable(NodeId node) => _unreachable.Contains(node);

    public void RequestProbes(IEnumerable<NodeId> nodes)
    {
        lock (_turn)
        {
            Requested.Replace(Requested.Current.Union(nodes));
        }
    }

    /// <param name="relay">Null if the direct way works, or none.</param>
    public void NoteProbe(NodeId node, NodeId? relay, bool isUnreachable)
    {
        lock (_turn)
        {
            Note(node, relay, isCut: true);
            _unreachable = isUnreachable ? _unreachable.Add(node) : _unreachable.Remove(node);
            Requested.Replace(Requested.Current.Remove(node));
        }
    }

    public bool IsCut(NodeId node) => All.Current.GetValueOrDefault(node) is { IsCut: true };

    public NodeId? RelayOf(NodeId node) => All.Current.GetValueOrDefault(node)?.Relay;

    /// <summary>Whether a long-lived stream should be opened again, because the direct way is back or its relay has failed.</summary>
    public bool IsOutdated(NodeId node, NodeId? relay) => relay is not null && relay != RelayOf(node);

    /// <summary>
    /// Returns the relays to try, in order. All voters are among them: if this node and the leader each reach a majority, one voter
    /// reaches both. Gossip probes through other nodes too, so no relay reaches a target that it has declared dead.
    /// </summary>
    public IEnumerable<Member> RelaysTo(NodeId target, MembershipView members, ImmutableArray<NodeId> voters) =>
        members.Find(target) is not { IsActive: true } ? [] : members.Members
            .Where(m => m.IsActive && m.Id != target && m.Id != members.Self)
            .OrderBy(m => (m.Id != RelayOf(target), !voters.Contains(m.Id), m.Status, m.Id.Value ^ members.Self.Value))
            .Take(voters.Length + OthersMax);

    /// <param name="relay">Null ends the detour.</param>
    /// <param name="isCut">As <see cref="Detour.IsCut"/>, which lasts until the detour ends.</param>
    public void Note(NodeId node, NodeId? relay, bool isCut = false)
    {
        lock (_turn)
        {
            Detour? detour = relay is { } through ? new Detour(through, isCut || IsCut(node)) : null;
            if (detour != All.Current.GetValueOrDefault(node))
            {
                All.Replace(detour is null ? All.Current.Remove(node) : All.Current.SetItem(node, detour));
            }
        }
    }
}
