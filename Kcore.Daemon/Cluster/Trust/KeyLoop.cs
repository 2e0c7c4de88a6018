using System.Security.Cryptography;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>Reads which keys the other members have, executes the step that <see cref="KeyRotation"/> returns, and publishes which keys this node has.</summary>
internal sealed partial class KeyLoop(
    OwnKeys keys, PeerKeys peers, KeyRequests requests, Published<Roster> roster, NodeIdentity identity, ClusterLoop cluster,
    PeerConnector connector, EventLog events, TimeProvider time, ILogger logger)
    : Reconciler<(KeyStep Step, RingContent Own)>("the cluster keys", time, logger, longestPause: TimeSpan.FromSeconds(10))
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long all members must have used the same key before the others are removed. By then, all messages encrypted with the others have arrived.
    /// </summary>
    private static readonly TimeSpan Settle = TimeSpan.FromSeconds(5);

    private TimeSpan? _settledSince;

    protected override IEnumerable<(KeyStep Step, RingContent Own)> Plan(Watch read)
    {
        GossipView view = read.Read(cluster.View, PeerKeys.Changes);
        RingContent own = read.Read(keys.Status).Content;
        peers.Read(view);
        ClusterPhase phase = read.Read(cluster.State).Phase;
        if (phase is ClusterPhase.Left or ClusterPhase.Removed && !identity.HasDiscardedKeys)
        {
            yield return (new KeyStep.Discard(), own);
        }

        if (phase != ClusterPhase.Member)
        {
            yield break;
        }

        IEnumerable<NodeId> live = view.Members.Members.Where(m => m.IsActive && m.Id != identity.Id).Select(m => m.Id);
        KeyStep? step = KeyRotation.Next(own, read.Read(roster), live, peers.Stated);
        _settledSince = step is KeyStep.Retire ? _settledSince ?? Now : null;
        if (step is KeyStep.Retire && !IsOverlapOver(own))
        {
            read.Within(PollInterval);
        }
        else if (step is not null)
        {
            yield return (step, own);
        }

        if (view.Members.Self != identity.Id || !HoldingOf(own).Equals(peers.Stated.GetValueOrDefault(identity.Id)))
        {
            yield return (new KeyStep.Publish(), own);
        }
    }

    protected override object KeyOf((KeyStep Step, RingContent Own) due) => due.Step is KeyStep.Fetch fetch ? fetch.Key : due.Step.GetType();

    protected override async Task<StepFailure?> DoAsync((KeyStep Step, RingContent Own) due, CancellationToken token)
    {
        RingContent own = due.Own;
        switch (due.Step)
        {
            case KeyStep.Discard:
                return requests.TryDiscard() ? null : new StepFailure("");
            case KeyStep.Replace replace:
                var made = new RingKey(replace.Generation, ClusterKeyFile.NewSecret(), TimeSpan.Zero, null) { After = replace.After };
                string text = $"a rotation to cluster key {made.Name.Text} begins, because a node was removed";
                return Change(own, own.Without(replace.Drop).With(made), () => events.Add(EventTypes.KeyStaged, text, $"{identity.Id}"));
            case KeyStep.Fetch fetch:
                return await FetchAsync(fetch, own, token);
            case KeyStep.Renumber renumber:
                return Change(own, own with
                {
                    Keys = [.. own.Keys.Select(k => k.Name == renumber.From ? k with { Generation = renumber.To.Generation } : k).OrderBy(k => k.Name)],
                });
            case KeyStep.Use { Key: var key }:
                DateTimeOffset now = Time.GetUtcNow();
                return Change(own, own with { Active = key.Id, Keys = [.. own.Keys.Select(k => k.Name == key ? k with { ActiveSince = now } : k)] }, () =>
                {
                    Log.Used(Logger, key.Text);
                    events.Add(EventTypes.KeyActivated, $"this node encrypts with cluster key {key.Text}", identity.Id.ToString());
                });
            case KeyStep.Retire when own.ActiveKey is { ActiveSince: null } active:
                // The key file was created elsewhere and has no activation time, so the overlap starts now.
                return Change(own, own with { Keys = own.Keys.Replace(active, active with { ActiveSince = Time.GetUtcNow() }) });
            case KeyStep.Retire retire:
                return Change(own, own with { Keys = [own.ActiveKey] }, () =>
                {
                    foreach (KeyName key in retire.Keys)
                    {
                        Log.Retired(Logger, key.Text);
                        events.Add(EventTypes.KeyRetired, $"cluster key {key.Text} is no longer accepted", identity.Id.ToString());
                    }
                });
            default:
                await cluster.PutAsync([new LocalWrite(KeyHolding.Key, KeyHolding.Kind, HoldingOf(own).Encode())], token);
                return null;
        }
    }

    private KeyHolding HoldingOf(RingContent own) => own.Holding with { NodeKey = identity.KeyPair.Public };

    private bool IsOverlapOver(RingContent own) => own.ActiveKey.ActiveSince is not { } since
        || (Now - _settledSince >= Settle && (own.SpansRemoval || Time.GetUtcNow() >= since + own.ActiveKey.Overlap));

    /// <returns>A failure without a cause if the keys were not stored. <see cref="OwnKeys"/> reports the cause.</returns>
    private StepFailure? Change(RingContent from, RingContent to, Action? then = null)
    {
        if (!keys.TryChange(from, to))
        {
            return new StepFailure("");
        }

        then?.Invoke();
        return null;
    }

    private async Task<StepFailure?> FetchAsync(KeyStep.Fetch fetch, RingContent own, CancellationToken token)
    {
        string cause = "";
        foreach (NodeId holder in fetch.From.OrderBy(_ => RandomNumberGenerator.GetInt32(int.MaxValue)))
        {
            if (cluster.View.Current.Members.Find(holder) is not { } member)
            {
                continue;
            }

            (RingKey? key, cause) = await AskAsync(fetch.Key, member, token);
            if (key is not null)
            {
                return Change(own, own.Without(fetch.Drop).With(key), () => Log.Received(Logger, key.Name.Text, member.Name));
            }
        }

        return new StepFailure(cause);
    }

    private async Task<(RingKey? Key, string Cause)> AskAsync(KeyName wanted, Member holder, CancellationToken token)
    {
        string cause;
        try
        {
            PublicNodeKey? recorded = roster.Current.Keys.GetValueOrDefault(holder.Id);
            KeyReply reply = await (recorded is null ? AskByOldKeyAsync(wanted, holder, token) : AskAsync(wanted, holder, recorded, token));
            if (reply.Key is { } key && key.Secret.KeyId == wanted.Id)
            {
                return (key with { Generation = Math.Max(key.Generation, wanted.Generation) }, "");
            }

            cause = reply.Refusal ?? "it sent another key";
        }
        catch (Exception e) when (e is IOException or WireFormatException)
        {
            cause = e.Message;
        }

        return (null, $"cluster key {wanted.Text} was not received from node {holder.Name}: {cause}");
    }

    private async Task<KeyReply> AskAsync(KeyName wanted, Member holder, PublicNodeKey receiver, CancellationToken token)
    {
        SealedQuestion asked = KeyEnvelope.Seal(KeyQuestion.Of(identity.Id, "", identity.KeyPair.Public), receiver);
        (_, ReadOnlyMemory<byte> body) = await connector.CallAsync(holder.Endpoint, StreamKind.SealedKeys, asked.Datagram, token);
        KeyAnswer? answer = KeyEnvelope.OpenAnswer(body.Span, asked, identity.KeyPair);
        return new KeyReply(answer?.Keys.FirstOrDefault(key => key.Name.Id == wanted.Id), answer?.Verdict switch
        {
            null => "it has another key pair than the Raft log has recorded",
            KeyVerdict.NotRecorded => "the Raft log has not recorded the key pair of this node; if that lasts, join it again with a token",
            KeyVerdict.Removed => "this node was removed",
            _ => "it does not hand out this key yet",
        });
    }

    /// <summary>The request of 0.4.0. It is answered only until the Raft log has recorded the key of a node.</summary>
    private async Task<KeyReply> AskByOldKeyAsync(KeyName wanted, Member holder, CancellationToken token)
    {
        var request = new KeyRequest(cluster.State.Current.Cluster?.Id ?? default, wanted.Id);
        return KeyReply.Decode((await connector.CallAsync(holder.Endpoint, StreamKind.Keys, request.Encode(), token)).Body);
    }

    private static partial class Log
    {
        [LoggerMessage(1181, LogLevel.Information, "Got cluster key {Key} from {Node}")]
        public static partial void Received(ILogger logger, string key, string node);

        [LoggerMessage(1183, LogLevel.Information, "Every member has cluster key {Key}, so this node encrypts with it from now on")]
        public static partial void Used(ILogger logger, string key);

        [LoggerMessage(1184, LogLevel.Information, "Every member uses the newer cluster key, so {Key} is no longer accepted")]
        public static partial void Retired(ILogger logger, string key);
    }
}
