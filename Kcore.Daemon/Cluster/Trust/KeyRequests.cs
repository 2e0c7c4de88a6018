using System.Collections.Immutable;
using System.Security.Cryptography;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Events;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>The reason why a rotation was not started or a key not accepted.</summary>
/// <param name="Text">The reason.</param>
/// <param name="Details">The nodes or keys that prevent it.</param>
/// <param name="IsAtHome">The node does not leave its own cluster, because that cluster has other members or has allocated addresses.</param>
internal sealed record KeyRefusal(string Text, ImmutableArray<string> Details, bool IsAtHome = false);

/// <summary>Requests that concern the keys of this node: an operator starts a rotation or brings a key, and other members fetch keys.</summary>
internal sealed partial class KeyRequests(
    OwnKeys keys, PeerKeys peers, NodeIdentity identity, ClusterLoop cluster, IClusterConsensus consensus, EventLog events,
    TimeProvider time, ILogger logger)
{
    /// <summary>Starts a rotation. Creates a new key on this node, and the other members fetch it. Returns null on success, otherwise the reason.</summary>
    public KeyRefusal? Rotate(TimeSpan overlap)
    {
        RingContent own = keys.Content;
        if (Obstacle(own) is { } refusal)
        {
            return refusal;
        }

        uint newest = peers.Stated.Values.SelectMany(h => h.Held).Concat(own.Holding.Held).Max().Generation;
        var key = new RingKey(newest + 1, ClusterKeyFile.NewSecret(), overlap, null);
        if (!keys.TryChange(own, own.With(key)))
        {
            return NotStored();
        }

        Log.Staged(logger, key.Name.Text);
        events.Add(EventTypes.KeyStaged, $"a rotation to cluster key {key.Name.Text} begins", identity.Id.ToString());
        return null;
    }

    /// <summary>
    /// Accepts the key of another cluster, or the new key of this node's cluster after a rotation that the node missed. A node that is alone and has
    /// allocated nothing then finds the other cluster and dissolves its own. Returns null on success, otherwise the reason.
    /// </summary>
    public KeyRefusal? Join(JoinToken joining)
    {
        RingContent own = keys.Content;
        RingKey key = joining.Key with { ActiveSince = time.GetUtcNow() };
        var next = new RingContent([key], key.Secret.KeyId);
        ClusterRef? here = cluster.State.Current.Cluster;
        if (own.Active == key.Secret.KeyId)
        {
            // With the same key, an empty cluster merges by itself. A lone node in use needs the token, which replaces an earlier one.
            if (identity.TokenCluster is not null || consensus is { IsInUse: true, HasNeverAllocated: true, HasOtherNodes: false })
            {
                identity.TokenCluster = here?.Id == joining.Cluster ? null : joining.Cluster;
            }

            return null;
        }

        if (here?.Id == joining.Cluster)
        {
            // The cluster has rotated its key. No member uses the older keys any more, so keep only the new one.
            return key.Name < own.Holding.Newest
                ? new KeyRefusal("the token is older than the key this node holds", [$"token: key {key.Name.Text}, generation {key.Generation}"])
                : keys.TryChange(own, next) ? null : NotStored();
        }

        ImmutableArray<string> others = [.. cluster.View.Current.Members.Members.Where(m => m.Id != identity.Id && m.Status != MemberStatus.Left).Select(m => $"member {m.Name}")];
        others = others.IsEmpty && consensus.HasOtherNodes ? ["members that do not answer"] : others;
        if (here is not null && (!others.IsEmpty || !consensus.HasNeverAllocated))
        {
            return new KeyRefusal($"this node is at home in cluster {here.Value.Id:x32}", others.IsEmpty ? ["networks with addresses"] : others, IsAtHome: true);
        }

        // Store the move before the other cluster can recognise the key. Otherwise that cluster might dissolve for this one.
        UInt128? before = identity.TokenCluster;
        identity.TokenCluster = joining.Cluster;
        if (keys.TryChange(own, next))
        {
            return null;
        }

        identity.TokenCluster = before;
        return NotStored();
    }

    /// <summary>
    /// Answers requests of the kind <see cref="StreamKind.Keys"/>. Only members of this cluster receive a key, over a stream on which they proved
    /// that they have one.
    /// </summary>
    public async Task HandleAsync(
        StreamOrigin origin, ReadOnlyMemory<byte> body, Func<ReadOnlyMemory<byte>, bool, ValueTask> reply, CancellationToken token)
    {
        byte[] answer = Answer(origin.Node, KeyRequest.Decode(body));
        try
        {
            await reply(answer, true);
        }
        finally
        {
            CryptographicOperations.ZeroMemory(answer);
        }
    }

    private byte[] Answer(NodeId peer, KeyRequest request)
    {
        string? refusal = cluster.State.Current.Cluster?.Id != request.Cluster ? "this node is in another cluster"
            : cluster.View.Current.Members.Find(peer) is not { IsActive: true } ? "the asking node is not a member"
            : null;
        RingKey? key = refusal is null ? keys.Content.Keys.FirstOrDefault(k => k.Secret.KeyId == request.KeyId) : null;
        try
        {
            return new KeyReply(key, refusal ?? "this node does not hold the key").Encode();
        }
        catch (ObjectDisposedException)
        {
            return new KeyReply(null, "the key has just been retired").Encode();
        }
    }

    private KeyRefusal NotStored() => new("the key could not be stored", [keys.Status.Current.Fault ?? "the keys have just changed"]);

    private KeyRefusal? Obstacle(RingContent own)
    {
        if (cluster.State.Current.Phase != ClusterPhase.Member)
        {
            return new KeyRefusal("this node is in no cluster yet", []);
        }

        if (own.Keys.Length > 1)
        {
            return new KeyRefusal("a rotation is under way", [.. own.Keys.Select(k => $"key {k.Name.Text}, generation {k.Generation}")]);
        }

        ImmutableArray<string> behind =
        [
            .. cluster.View.Current.Members.Members.Where(m => m.IsActive && m.Id != identity.Id)
                .Where(m => !peers.Stated.TryGetValue(m.Id, out KeyHolding? h) || h.Held.Length != 1 || h.Active.Id != own.Active)
                .Select(m => peers.Stated.ContainsKey(m.Id) ? $"node {m.Name}" : $"node {m.Name}: it has not said yet which keys it has"),
        ];
        return behind.IsEmpty ? null : new KeyRefusal("the previous key rotation has not finished on every member", behind);
    }

    private static partial class Log
    {
        [LoggerMessage(1180, LogLevel.Information, "A rotation to cluster key {Key} begins")]
        public static partial void Staged(ILogger logger, string key);
    }
}
