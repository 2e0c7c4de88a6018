using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Operations.Keys;

/// <summary>The ports at which a member may take a question.</summary>
internal sealed record KeyPlaces(IEnumerable<IPEndPoint> Gossip, IEnumerable<IPEndPoint> Wireguard);

/// <summary>A question for one member.</summary>
/// <param name="Places">Is read again for each repetition, because addresses become known meanwhile.</param>
internal sealed record KeyInquiry(PublicNodeKey Receiver, KeyQuestion Question, Func<KeyPlaces> Places);

/// <summary>Sends questions for the cluster key as datagrams, and repeats them until they are answered. Not thread-safe.</summary>
internal sealed class KeyCourier(NodeIdentity identity, KeyMail mail, MeshPathLoop paths, TimeProvider time)
{
    private const int Repetitions = 4;

    private static readonly TimeSpan _pace = TimeSpan.FromSeconds(1);

    /// <summary>Returns after about four seconds, or when all members have answered.</summary>
    /// <param name="take">Gets each answer, and returns whether the others are no longer needed.</param>
    public async Task AskAsync(IEnumerable<KeyInquiry> inquiries, Func<KeyAnswer, bool> take, CancellationToken token)
    {
        List<(SealedQuestion Asked, Func<KeyPlaces> Places)> open =
            [.. inquiries.Select(inquiry => (KeyEnvelope.Seal(inquiry.Question, inquiry.Receiver), inquiry.Places))];
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        socket.Bind(new IPEndPoint(IPAddress.Any, 0));
        using CancellationTokenSource round = CancellationTokenSource.CreateLinkedTokenSource(token);
        mail.Expected = [.. open.Select(one => one.Asked.Id)];
        Task receiving = ReceiveAsync(socket, round.Token);
        try
        {
            for (int i = 0; i < Repetitions && open.Count > 0; i++)
            {
                IPEndPoint[] callers = [.. paths.TakeCallers()];
                open.ForEach(one => Send(socket, one.Asked.Datagram, one.Places(), callers));
                await TimeLimit.TryAsync(ReadAnswersAsync, _pace, time, token);
            }
        }
        finally
        {
            mail.Expected = [];
            await round.CancelAsync();
            await receiving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task ReadAnswersAsync(CancellationToken limit)
        {
            while (open.Count > 0)
            {
                byte[] datagram = await mail.Answers.ReadAsync(limit);
                int index = open.FindIndex(one => one.Asked.Id == KeyEnvelope.NumberOf(datagram));
                KeyAnswer? answer = index < 0 ? null : KeyEnvelope.OpenAnswer(datagram, open[index].Asked, identity.KeyPair);
                if (answer is not null)
                {
                    open.RemoveAt(index);
                    open = take(answer) ? [] : open;
                }
            }
        }
    }

    private void Send(Socket socket, byte[] datagram, KeyPlaces places, IPEndPoint[] callers)
    {
        HashSet<IPEndPoint> direct = [.. places.Gossip];
        foreach (IPEndPoint endpoint in places.Wireguard.Union(callers))
        {
            // Only the WireGuard port knows whether a private address is on the way to a provider.
            if (!paths.Post(endpoint, datagram) && AddressScope.IsPublic(endpoint.Address))
            {
                direct.Add(endpoint);
            }
        }

        foreach (IPEndPoint endpoint in direct.Where(one => one.AddressFamily == AddressFamily.InterNetwork))
        {
            try
            {
                socket.SendTo(datagram, endpoint);
            }
            catch (SocketException)
            {
                // The datagram counts as lost, as others to this endpoint would be.
            }
        }
    }

    private async Task ReceiveAsync(Socket socket, CancellationToken token)
    {
        byte[] buffer = new byte[KeyEnvelope.BytesMax + 1];
        while (true)
        {
            int length = await socket.ReceiveAsync(buffer, token);
            mail.Deliver(buffer.AsSpan(0, length), reply: null);
        }
    }
}
