using System.Text.Json;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Gossip;

namespace Kcore.Daemon.Peers;

/// <summary>
/// Serves streams of the kind <see cref="StreamKind.Replica"/>. They bypass the HTTP server, whose buffers would delay each write of a guest, and they take
/// no connection from forwarded requests.
/// </summary>
internal sealed class ReplicaStreams(ReplicaStore store, TimeProvider time)
{
    private const int MaxStreams = 4096;

    /// <summary>A disk has a second stream while it is compared, or while a broken one has not ended yet.</summary>
    private readonly Places<NodeId> _places = new(2 * ReplicaIntake.DisksOfOneNode, MaxStreams);

    /// <exception cref="InvalidDataException">The first frame is not a <see cref="ReplicaRequest"/>.</exception>
    public static ReplicaRequest Decode(ReadOnlySpan<byte> first)
    {
        try
        {
            return JsonSerializer.Deserialize(first, ReplicaJson.Default.ReplicaRequest) ?? throw new JsonException("it is empty");
        }
        catch (JsonException e)
        {
            throw new InvalidDataException($"the request for a replica cannot be read: {e.Message}", e);
        }
    }

    public async Task ServeAsync(NodeId peer, ReadOnlyMemory<byte> first, PeerStream stream, CancellationToken token)
    {
        ReplicaRequest request = Decode(first.Span);
        if (!_places.TryEnter(peer))
        {
            await AnswerAsync("it serves too many replicas already");
            return;
        }

        try
        {
            stream.LimitSilence(ForwardedRequests.SilenceLimit);
            await store.ServeAsync(request, () => AnswerAsync(refusal: null), token);
        }
        catch (RefusedException e)
        {
            await AnswerAsync(e.Message);
        }
        finally
        {
            _places.Leave(peer);
        }

        async Task<Stream> AnswerAsync(string? refusal)
        {
            var reply = new ForwardReply(refusal, IsPacked: request.CanPack);
            await StreamFrame.WriteAsync(stream, new StreamFrame(StreamKind.Replica, Last: true, reply.Encode()), token);
            return reply.IsPacked ? new PackedStream(stream, time) : stream;
        }
    }
}
