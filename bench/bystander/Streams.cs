using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Threading.Channels;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Bystander;

/// <summary>The TLS streams between the simulated nodes and the real one: greetings, its join, gossip, the log and the API.</summary>
/// <param name="netns">The network namespace of the simulated hosts.</param>
internal sealed class Streams(string netns, Population population, SimulatedLog log, GossipSwarm swarm, KeyRing ring)
{
    private readonly Dictionary<IPAddress, SimulatedHost> _hosts = population.Hosts.ToDictionary(host => host.Address);
    private readonly ConcurrentDictionary<NodeId, ClusterTls> _certificates = [];
    private readonly TaskCompletionSource<(NodeId, NodeSoftware)> _joined = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ConcurrentDictionary<string, long> _counts = new(StringComparer.Ordinal);

    /// <summary>Completes when the real node has been admitted.</summary>
    public Task<(NodeId Id, NodeSoftware Software)> Joined => _joined.Task;

    /// <summary>The number of connections so far, by their purpose and direction.</summary>
    public Dictionary<string, long> Counts => new(_counts.ToArray(), StringComparer.Ordinal);

    /// <param name="watch">Takes the task of each connection.</param>
    public async Task ListenAsync(int port, Action<Task> watch, CancellationToken token)
    {
        using Socket listener = NewSocket(new IPEndPoint(IPAddress.Any, port));
        listener.Listen();
        while (true)
        {
            watch(ServeAsync(await listener.AcceptAsync(token), token));
        }
    }

    public async Task FetchAsync(SimulatedHost host, GossipEffect.OpenStream open, CancellationToken token)
    {
        // The caller is the thread of all cores.
        await Task.Yield();
        Count($"{StreamKind.Gossip} in");
        try
        {
            using Socket socket = NewSocket(new IPEndPoint(host.Address, 0));
            await socket.ConnectAsync(open.Endpoint, token);
            await using var tls = new SslStream(new NetworkStream(socket));
            await tls.AuthenticateAsClientAsync(OptionsOf(host).ForClient(open.To.Value), token);
            var request = new StreamFrame(StreamKind.Gossip, true, ScopedRequest.Encode(log.Cluster, open.Body));
            await StreamFrame.WriteAsync(tls, request, token);
            StreamFrame part;
            do
            {
                part = await StreamFrame.ReadAsync(tls, token) ?? throw new IOException("the stream has ended early");
                swarm.Post(host, new GossipInput.StreamReply(open.Stream, part.Body, part.Last));
            }
            while (!part.Last);
        }
        catch (Exception e) when (IsBrokenConnection(e))
        {
            swarm.Post(host, new GossipInput.StreamFailed(open.Stream));
        }
    }

    private static bool IsBrokenConnection(Exception e) => e is IOException or SocketException or AuthenticationException;

    private void Count(string purpose) => _counts.AddOrUpdate(purpose, 1, (_, count) => count + 1);

    private Socket NewSocket(IPEndPoint local)
    {
        Socket socket = Netns.Run(netns, () => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
        socket.NoDelay = true;
        socket.Bind(local);
        return socket;
    }

    private TlsOptions OptionsOf(SimulatedHost host) =>
        _certificates.GetOrAdd(host.Id, id => new ClusterTls(ring, id.Value, TimeProvider.System)).Current;

    private async Task ServeAsync(Socket socket, CancellationToken token)
    {
        // The handshake must not delay the next connection.
        await Task.Yield();
        try
        {
            await using var tls = new SslStream(new NetworkStream(socket, ownsSocket: true));
            SimulatedHost host = _hosts[((IPEndPoint)socket.LocalEndPoint!).Address];
            await tls.AuthenticateAsServerAsync(OptionsOf(host).ForServer(), token);
            var peer = new NodeId(TlsOptions.PeerOf(tls));
            StreamFrame? request = await StreamFrame.ReadAsync(tls, token);
            if (request is { Kind: StreamKind.Api })
            {
                Count(await ForwardedApi.AnswerAsync(tls, token));
                return;
            }

            Count($"{request?.Kind} out");
            while (request is not null)
            {
                await AnswerAsync(host, peer, request.Value, tls, token);
                request = await StreamFrame.ReadAsync(tls, token);
            }
        }
        catch (Exception e) when (IsBrokenConnection(e))
        {
            // The real node opens another connection if it still needs one.
        }
    }

    private async Task AnswerAsync(SimulatedHost host, NodeId peer, StreamFrame request, Stream tls, CancellationToken token)
    {
        if (request.Kind == StreamKind.Gossip)
        {
            await AnswerGossipAsync(host, peer, ScopedRequest.Decode(log.Cluster, request.Body), tls, token);
            return;
        }

        StreamFrame answer = request.Kind switch
        {
            StreamKind.Hello => new StreamFrame(request.Kind, true, Greeting(host).Encode()),
            StreamKind.Join => new StreamFrame(request.Kind, true, Admit(peer, JoinRequest.Decode(request.Body)).Encode()),
            StreamKind.Propose or StreamKind.Read => new StreamFrame(StreamKind.Propose, false, AskLog(request).Encode()),
            _ => throw new IOException($"simulated nodes do not serve {request.Kind}"),
        };
        await StreamFrame.WriteAsync(tls, answer, token);
    }

    private HelloMessage Greeting(SimulatedHost host) => new(host.Name, log.Cluster, Virgin: false, host.Endpoint)
    {
        Decides = true,
        Voters = SimulatedHost.Voters,
        LocalAddress = host.Address,
    };

    private JoinReply Admit(NodeId peer, JoinRequest request)
    {
        population.Admit(peer, request.Store, request.Name);
        _joined.TrySetResult((peer, request.Software));
        return new JoinReply(log.Cluster, [.. population.Hosts.Select(host => host.Endpoint.ToString())], null);
    }

    /// <summary>Every simulated node answers as the leader.</summary>
    private ConsensusReply AskLog(StreamFrame frame)
    {
        var request = ConsensusRequest.Decode(frame.Body);
        if (frame.Kind == StreamKind.Propose)
        {
            return new ConsensusReply(null, ResultCodec.Encode(log.Apply(request.Command)), null, Number: request.Number);
        }

        byte[] index = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(index, log.PublishedIndex);
        return new ConsensusReply(null, index, null, Number: request.Number);
    }

    private async Task AnswerGossipAsync(SimulatedHost host, NodeId peer, ReadOnlyMemory<byte> body, Stream tls, CancellationToken token)
    {
        var parts = Channel.CreateUnbounded<GossipEffect.Respond>();
        long stream = swarm.PostRequest(host, peer, body, part => parts.Writer.TryWrite(part));
        try
        {
            await foreach (GossipEffect.Respond part in parts.Reader.ReadAllAsync(token))
            {
                await StreamFrame.WriteAsync(tls, new StreamFrame(StreamKind.Gossip, part.Last, part.Body), token);
                if (part.Last)
                {
                    return;
                }

                swarm.Post(host, new GossipInput.StreamWritable(stream));
            }
        }
        catch (IOException)
        {
            swarm.Post(host, new GossipInput.StreamAborted(stream));
            throw;
        }
    }
}
