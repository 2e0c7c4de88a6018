using System.Security.Cryptography;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Keys;

/// <summary>Answers the questions for the cluster key, and passes those for other members on.</summary>
internal sealed class KeyDesk(
    LocalNode self, NodeIdentity identity, ClusterLoop cluster, CatalogHub catalog, OwnKeys keys, Invitations invitations, KeyMail mail,
    PeerConnector connector)
{
    /// <summary>A member that does not answer must not delay the questions for the others.</summary>
    private const int AtOnce = 16;

    public Task RunAsync(CancellationToken stoppingToken) => Parallel.ForEachAsync(
        mail.Questions.ReadAllAsync(stoppingToken),
        new ParallelOptions { MaxDegreeOfParallelism = AtOnce, CancellationToken = stoppingToken },
        async (letter, token) =>
        {
            byte[] answer = await (letter.Receiver == self.Id ? AnswerAsync(letter.Datagram, token) : PassOnAsync(letter, token));
            if (KeyEnvelope.IsAnswer(answer))
            {
                letter.Reply(answer);
            }
        });

    /// <summary>Answers requests of the kind <see cref="StreamKind.SealedKeys"/>.</summary>
    public async Task HandleAsync(ReadOnlyMemory<byte> body, Func<ReadOnlyMemory<byte>, bool, ValueTask> reply, CancellationToken token) =>
        await reply(await AnswerAsync(body.ToArray(), token), true);

    /// <returns>Empty if the sender gets no answer.</returns>
    private async Task<byte[]> AnswerAsync(byte[] datagram, CancellationToken token)
    {
        // Until the stored catalog is loaded, this node would know no token and no member.
        CatalogSnapshot now = catalog.Current.Current;
        bool isReady = cluster.State.Current.Phase == ClusterPhase.Member && now.View.Admissions.Any(node => node.Node == self.Id);
        SealedQuestion? asked = isReady ? KeyEnvelope.OpenQuestion(datagram, identity.KeyPair) : null;
        if (asked is null)
        {
            return [];
        }

        try
        {
            Roster roster = Rosters.Of(now, identity.Cluster);
            KeyAnswer answer = asked.Question.Secret is { } secret
                ? await invitations.UseAsync(asked.Question, secret, token)
                : roster.Answer(roster.Judge(asked.Question), self.Name, keys.Content);
            return KeyEnvelope.Seal(answer, asked);
        }
        catch (Exception e) when (e is CryptographicException or ObjectDisposedException or ObstacleException or RefusedException)
        {
            // The key of the sender is no valid point, a key was retired at this moment, or the use cannot be stored.
            return [];
        }
    }

    private async Task<byte[]> PassOnAsync(KeyLetter letter, CancellationToken token)
    {
        Member? receiver = cluster.View.Current.Members.Find(letter.Receiver);
        if (receiver is not { IsActive: true })
        {
            return [];
        }

        try
        {
            return (await connector.CallAsync(receiver.Endpoint, StreamKind.SealedKeys, letter.Datagram, token)).Body.ToArray();
        }
        catch (IOException)
        {
            return [];
        }
    }
}
