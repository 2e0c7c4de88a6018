using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Cluster.Streams;

/// <summary>The first frame of a <see cref="StreamKind.Relay"/> stream.</summary>
/// <param name="SilenceLimit">As for <see cref="PeerStream.LimitSilence"/>. The kernel of the caller sees only the first leg.</param>
internal sealed record RelayRequest(NodeId Target, TimeSpan SilenceLimit)
{
    private const ulong SecondsMin = 2, SecondsMax = 3600;

    public ReadOnlyMemory<byte> Encode() => MapFields.Write(this, Fields);

    /// <exception cref="WireFormatException">The bytes are not a valid request.</exception>
    public static RelayRequest Decode(ReadOnlyMemory<byte> bytes) => MapFields.ReadMessage<RelayRequest>(bytes, Fields);

    private static RelayRequest Fields(ref MapFields f, RelayRequest? v) => new(
        new NodeId(f.Id(1, v?.Target.Value)),
        TimeSpan.FromSeconds((long)Math.Max(SecondsMin, f.Number(2, (ulong?)v?.SilenceLimit.TotalSeconds, SecondsMax))));
}

/// <summary>
/// Connects a node with the Raft port of a member that it cannot reach. The two nodes make their own TLS handshake, so the target serves
/// the stream like any other. The relay never uses another relay, which rules out loops. It refuses by closing.
/// </summary>
internal sealed class PeerRelay(Func<NodeId, Member?> find, TimeProvider time)
{
    private const int StreamsMax = 512;

    private int _streams;

    /// <summary>Serves <see cref="StreamKind.Relay"/>.</summary>
    public async Task ServeAsync(NodeId peer, ReadOnlyMemory<byte> first, PeerStream stream, CancellationToken token)
    {
        RelayRequest request = RelayRequest.Decode(first);
        try
        {
            if (Interlocked.Increment(ref _streams) > StreamsMax || find(request.Target) is not { } target)
            {
                throw new IOException($"node {peer.Short} gets no relay to node {request.Target.Short}");
            }

            using var limit = new TimeLimit(PeerConnector.ConnectLimit, time, token);
            await using EagerSocket onward = await PeerConnector.DialAsync(target.RaftEndpoint, silenceLimit: null, limit.Token);
            onward.LimitSilence(request.SilenceLimit);
            stream.LimitSilence(request.SilenceLimit);

            // The caller waits for this frame, and the target waits for the caller. So no TLS layer has read ahead when it is left.
            await StreamFrame.WriteAsync(stream, new StreamFrame(StreamKind.Relay, Last: true, default), limit.Token);
            await Splice.RunAsync(stream.Connection, onward, token);
        }
        finally
        {
            Interlocked.Decrement(ref _streams);
        }
    }
}
