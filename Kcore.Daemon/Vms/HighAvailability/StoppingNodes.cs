using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>The announcement of a daemon that it is about to stop in order.</summary>
/// <param name="At">As <see cref="Host.Uptime"/>.</param>
/// <param name="Epoch">The <see cref="Member.Epoch"/> of the node. Its next start makes the announcement void.</param>
internal sealed record StopNote(TimeSpan At, uint? Epoch);

/// <summary>Knows which other daemons stop in order, and what this means for protected VMs. Never stored.</summary>
internal sealed class StoppingNodes(ICatalog catalog, IQuorum quorum)
{
    /// <summary>How long the two nodes of a VM wait for each other after a stop in order. A reboot of a server is shorter.</summary>
    public static readonly TimeSpan Grace = TimeSpan.FromMinutes(5);

    /// <summary>After this time, gossip shows that the node is gone.</summary>
    private static readonly TimeSpan Stopping = TimeSpan.FromSeconds(20);

    private readonly Lock _turn = new();

    public Published<ImmutableDictionary<NodeId, StopNote>> Notes { get; } = new([]);

    public void Note(NodeId node)
    {
        lock (_turn)
        {
            Notes.Replace(Notes.Current.SetItem(node, new StopNote(Host.Uptime, EpochOf(node))));
        }
    }

    /// <summary>Whether a VM waits for an owner that has stopped in order. A failover leaves snapshots behind, and a VM that is off gains nothing.</summary>
    public bool Awaits(NodeId owner, VmRecord vm) => SinceStop(owner) is { } since && (!vm.IsWanted || since < Grace);

    /// <summary>Whether a running guest must go on without its replica now, because the replica or the quorum is about to disappear.</summary>
    /// <param name="replica">The node with the replica.</param>
    public bool Endanger(NodeId? replica)
    {
        if (Notes.Current.IsEmpty)
        {
            return false;
        }

        ImmutableArray<VoterView> voters = Notes.Current.Keys.Any(IsStopping) ? quorum.Current.Voters : [];
        return (replica is { } node && IsStopping(node))
            || (voters.Any(v => IsStopping(v.Node)) && voters.Count(v => v.IsSeen && !IsStopping(v.Node)) <= voters.Length / 2);
    }

    /// <summary>Whether a node has announced a stop before it went silent. It may have started again since.</summary>
    /// <param name="heardAt">When the node last answered, as <see cref="Host.Uptime"/>.</param>
    public bool HasStoppedInOrder(NodeId node, TimeSpan heardAt) => Notes.Current.GetValueOrDefault(node)?.At > heardAt - Stopping;

    public bool IsStopping(NodeId node) => SinceStop(node) < Stopping;

    private TimeSpan? SinceStop(NodeId node) =>
        Notes.Current.GetValueOrDefault(node) is { } note && note.Epoch == EpochOf(node) ? Host.Uptime - note.At : null;

    private uint? EpochOf(NodeId node) => catalog.Current.Current.Gossip.Members.Find(node)?.Epoch;
}
