using System.Collections.Immutable;
using System.Security.Cryptography;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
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
    OwnKeys keys, PeerKeys peers, NodeIdentity identity, ClusterLoop cluster, IClusterConsensus consensus, HeldToken held,
    Published<Roster> roster, EventLog events, ILogger logger)
{
    private readonly Lock _discarding = new();

    /// <summary>Starts a rotation. Creates a new key on this node, and the other members fetch it. Returns null on success, otherwise the reason.</summary>
    public KeyRefusal? Rotate(TimeSpan overlap)
    {
        RingContent own = keys.Content;
        Roster known = roster.Current;
        if (Obstacle(own, known) is { } refusal)
        {
            return refusal;
        }

        uint generation = KeyRotation.NextGeneration(own.Holding, peers.Stated);
        var key = new RingKey(generation, ClusterKeyFile.NewSecret(), overlap, null) { After = known.Mark };
        if (!keys.TryChange(own, own.With(key)))
        {
            return NotStored();
        }

        Log.Staged(logger, key.Name.Text);
        events.Add(EventTypes.KeyStaged, $"a rotation to cluster key {key.Name.Text} begins", identity.Id.ToString());
        return null;
    }

    /// <summary>
    /// Accepts a token of another cluster, or one of this node's cluster after a change of the key that the node missed. With the key, a
    /// node that is alone and has allocated nothing finds the other cluster and dissolves its own.
    /// </summary>
    /// <returns>Null on success, otherwise the reason.</returns>
    public KeyRefusal? Join(JoinToken joining)
    {
        if (!TryDiscard())
        {
            return NotStored();
        }

        RingContent own = keys.Content;
        ClusterRef? here = cluster.State.Current.Cluster;
        bool isOwnCluster = here?.Id == joining.Cluster;
        if (!isOwnCluster && here is not null && joining.Key?.Name.Id != own.Active && ReasonToStay(here.Value) is { } stay)
        {
            return stay;
        }

        if (isOwnCluster && joining.Key is { } older && older.Name.Id != own.Active && older.Name < own.Holding.Newest)
        {
            return new KeyRefusal(
                "the token is older than the key this node holds", [$"token: key {older.Name.Text}, generation {older.Generation}"]);
        }

        // Store the move before the other cluster can recognise the key. Otherwise that cluster might dissolve for this one.
        UInt128? before = identity.TokenCluster;
        identity.TokenCluster = isOwnCluster ? null : joining.Cluster;
        if (joining.Key is not null && !keys.TryAdopt(present => KeyAdoption.ByToken(present, [joining.Key])))
        {
            identity.TokenCluster = before;
            return NotStored();
        }

        identity.TokenEndpoints = joining.Endpoints;
        held.Hold(joining.Invitation is null || joining.Invitation.Issuer == identity.KeyPair.Public ? null : joining);
        return null;
    }

    /// <summary>Replaces the keys with a random one if this node is no longer in its cluster. Idempotent.</summary>
    /// <returns>False if the new key could not be stored.</returns>
    public bool TryDiscard()
    {
        using Lock.Scope one = _discarding.EnterScope();
        if (identity.Departure == Departure.None || identity.HasDiscardedKeys)
        {
            return true;
        }

        if (!keys.TryAdopt(_ => RingContent.Of(ClusterKeyFile.NewSecret())))
        {
            return false;
        }

        identity.NoteDiscardedKeys();
        events.Add(EventTypes.KeyRetired, "this node has deleted the key of its former cluster", identity.Id.ToString());
        return true;
    }

    /// <summary>
    /// Answers requests of the kind <see cref="StreamKind.Keys"/>, which a cluster needs while it has a node of 0.4.0. Only members
    /// receive a key, over a stream on which they proved that they have one.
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
            : !roster.Current.Keys.IsEmpty || keys.Content.Keys.Any(k => k.After is not null) ? "keys are sealed to recorded nodes"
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

    /// <summary>Returns null if this node may give up its cluster.</summary>
    private KeyRefusal? ReasonToStay(ClusterRef here)
    {
        ImmutableArray<string> others =
        [
            .. cluster.View.Current.Members.Members.Where(m => m.Id != identity.Id && m.Status != MemberStatus.Left)
                .Select(m => $"member {m.Name}"),
        ];
        others = others.IsEmpty && consensus.HasOtherNodes ? ["members that do not answer"] : others;
        return others.IsEmpty && consensus.HasNeverAllocated ? null : new KeyRefusal(
            $"this node is at home in cluster {here.Id:x32}", others.IsEmpty ? ["networks with addresses"] : others, IsAtHome: true);
    }

    private KeyRefusal NotStored() => new("the key could not be stored", [keys.Status.Current.Fault ?? "the keys have just changed"]);

    private KeyRefusal? Obstacle(RingContent own, Roster known)
    {
        if (cluster.State.Current.Phase != ClusterPhase.Member)
        {
            return new KeyRefusal("this node is in no cluster yet", []);
        }

        if (known.IsBehind(own.NewestKey))
        {
            return new KeyRefusal("this node has not received the latest removal of a node yet", []);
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
