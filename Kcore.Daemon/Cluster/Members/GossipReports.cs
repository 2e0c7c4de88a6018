using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>Converts effects of the gossip core into events and log lines. Also records which peers have a different catalog.</summary>
internal sealed partial class GossipReports(EventLog events, Action<NodeId, IPEndPoint> onTwin, Action onYielded, TimeProvider time, ILogger logger) : IGossipObserver
{
    private readonly StormLog _storm = new("changes of members (kctl events lists them)", shown: 10, logger);
    private readonly long _started = time.GetTimestamp();
    private ImmutableDictionary<NodeId, DateTimeOffset> _differing = ImmutableDictionary<NodeId, DateTimeOffset>.Empty;
    private string? _storageFault;

    /// <summary>The active peers whose catalog differs from this node's, with the time since when.</summary>
    public ImmutableDictionary<NodeId, DateTimeOffset> Differing => Volatile.Read(ref _differing);

    /// <summary>Why the last write of the catalog failed. Null if it succeeded.</summary>
    public string? StorageFault => Volatile.Read(ref _storageFault);

    /// <summary>No other member answers this node.</summary>
    public bool IsIsolated { get; private set; }

    public void Observe(GossipEffect effect)
    {
        switch (effect)
        {
            case GossipEffect.MemberChanged change:
                if (!change.After.IsActive)
                {
                    Volatile.Write(ref _differing, _differing.Remove(change.After.Id));
                }

                Report(change);
                break;
            case GossipEffect.MemberForgotten forgotten:
                Volatile.Write(ref _differing, _differing.Remove(forgotten.Member.Id));
                events.Add(EventTypes.MemberRemoved, $"node {forgotten.Member.Name} was removed", forgotten.Member.Id.ToString());
                break;
            case GossipEffect.DigestDiverged diverged:
                Volatile.Write(ref _differing, _differing.SetItem(diverged.Peer, time.GetUtcNow()));
                events.AddRoutine(
                    EventTypes.DigestDiverged,
                    $"node {diverged.Peer.Short} knows other facts about the cluster; the nodes compare and repair them",
                    diverged.Peer.ToString());
                break;
            case GossipEffect.DigestAgreed agreed:
                Volatile.Write(ref _differing, _differing.Remove(agreed.Peer));
                events.AddRoutine(
                    EventTypes.DigestAgreed, $"node {agreed.Peer.Short} and this node have exchanged the facts that differed",
                    agreed.Peer.ToString());
                break;
            case GossipEffect.ContentDiverged content:
                Log.ContentDiverged(logger, content.Peer.Short, content.Origin.Short);
                events.Add(
                    EventTypes.CatalogDamaged,
                    $"facts of node {content.Origin.Short} differ on node {content.Peer.Short} at the same version",
                    content.Origin.ToString());
                break;
            case GossipEffect.NameConflict conflict:
                Log.NameConflict(logger, conflict.Name, conflict.First.Short, conflict.Second.Short);
                events.Add(EventTypes.Conflict, $"two nodes are named {conflict.Name}: {conflict.First} and {conflict.Second}");
                break;
            case GossipEffect.CloneDetected clone:
                Log.Clone(logger, clone.Id.ToString(), clone.Other.ToString());
                events.Add(
                    EventTypes.Conflict, $"node {clone.Id.Short} seems to run twice, the second time at {clone.Other}: a copied disk",
                    clone.Id.ToString());
                onTwin(clone.Id, clone.Other);
                break;
            case GossipEffect.Yielded:
                onYielded();
                break;
            case GossipEffect.Isolated isolated:
                IsIsolated = isolated.IsIsolated;
                events.Add(
                    isolated.IsIsolated ? EventTypes.Isolated : EventTypes.Reconnected,
                    isolated.IsIsolated ? "no other member answers this node" : "other members answer again");
                break;
            default:
                // Catalog changes are visible in the published view.
                break;
        }
    }

    public void Turned() => _storm.Check(time.GetElapsedTime(_started));

    public void Ended()
    {
        Volatile.Write(ref _differing, _differing.Clear());
        IsIsolated = false;
    }

    public void StorageFailed(string cause)
    {
        // Log each cause once, because the write is repeated every second.
        if (cause != Interlocked.Exchange(ref _storageFault, cause))
        {
            Log.StorageFailed(logger, cause);
        }
    }

    public void StorageWorked() => Volatile.Write(ref _storageFault, null);

    private void Report(GossipEffect.MemberChanged change)
    {
        Member member = change.After;
        string id = member.Id.ToString();
        if (change.Before is { } before && !before.Endpoint.Equals(member.Endpoint))
        {
            events.Add(EventTypes.AddressChanged, $"node {member.Name} moved from {before.Endpoint} to {member.Endpoint}", id);
        }

        if (change.Before?.Status == member.Status)
        {
            return;
        }

        if (_storm.Admits(member.Status.ToString().ToLowerInvariant(), time.GetElapsedTime(_started)))
        {
            LogStatus(member, change.Accuser);
        }

        switch (member.Status)
        {
            case MemberStatus.Alive:
                events.AddRoutine(
                    change.Before is null or { Status: MemberStatus.Left } ? EventTypes.MemberJoined : EventTypes.MemberAlive,
                    $"node {member.Name} is alive at {member.Endpoint}",
                    id);
                break;
            case MemberStatus.Suspect:
                events.AddRoutine(
                    EventTypes.MemberSuspected, $"node {member.Name} does not answer", id, network: null,
                    ("accuser", change.Accuser?.ToString() ?? ""));
                break;
            case MemberStatus.Dead:
                events.Add(
                    EventTypes.MemberDead, $"node {member.Name} is considered dead; its VMs and networks stay listed", id, null,
                    ("accuser", change.Accuser?.ToString() ?? ""));
                break;
            case MemberStatus.Left:
                events.Add(EventTypes.MemberLeft, $"node {member.Name} left", id);
                break;
            default:
                break;
        }
    }

    private void LogStatus(Member member, NodeId? accuser)
    {
        switch (member.Status)
        {
            case MemberStatus.Alive:
                Log.Alive(logger, member.Name, member.Endpoint.ToString());
                break;
            case MemberStatus.Suspect:
                Log.Suspect(logger, member.Name, accuser?.Short ?? "");
                break;
            case MemberStatus.Dead:
                Log.Dead(logger, member.Name);
                break;
            default:
                Log.Left(logger, member.Name);
                break;
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1160, LogLevel.Information, "Member {Node} is alive at {Endpoint}")]
        public static partial void Alive(ILogger logger, string node, string endpoint);

        [LoggerMessage(1161, LogLevel.Warning, "Member {Node} suspected by {Accuser}")]
        public static partial void Suspect(ILogger logger, string node, string accuser);

        [LoggerMessage(1162, LogLevel.Warning, "Member {Node} is considered dead; its forwarding entries stay")]
        public static partial void Dead(ILogger logger, string node);

        [LoggerMessage(1163, LogLevel.Information, "Member {Node} left")]
        public static partial void Left(ILogger logger, string node);

        [LoggerMessage(1164, LogLevel.Error, "The catalog could not be stored: {Cause}")]
        public static partial void StorageFailed(ILogger logger, string cause);

        [LoggerMessage(1165, LogLevel.Error, "Node {Peer} holds other facts of node {Origin} at the same version")]
        public static partial void ContentDiverged(ILogger logger, string peer, string origin);

        [LoggerMessage(1166, LogLevel.Warning, "Two nodes are named {Name}: {First} and {Second}; give one of them another --node-name")]
        public static partial void NameConflict(ILogger logger, string name, string first, string second);

        [LoggerMessage(1167, LogLevel.Warning, "Node {Node} seems to run twice, the second time at {Endpoint}: a copied disk")]
        public static partial void Clone(ILogger logger, string node, string endpoint);
    }
}
