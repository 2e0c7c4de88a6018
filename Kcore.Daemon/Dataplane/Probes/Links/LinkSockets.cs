using System.Collections.Frozen;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>
/// Sends probes through chosen devices, and answers those of the peers. A probe goes from the advertised address to the gossip port,
/// so firewalls treat it like the traffic that the link is to carry. <see cref="Receive"/> may run beside the other methods.
/// </summary>
/// <param name="received">Gets each authenticated question and answer.</param>
internal sealed class LinkSockets(NodeId self, KeyRing ring, ClusterRef cluster, Action<PathMessageKind, LinkProbe> received) : IDisposable
{
    private const int IpAndUdpHeader = 28;

    // asm-generic/socket.h and linux/in.h.
    private const int SolSocket = 1, SoDontRoute = 5, SoPriority = 12, SoBindToIndex = 62, InteractivePriority = 6;
    private const int SolIp = 0, IpMtuDiscover = 10, IpFreeBind = 15, NeverFragment = 3;

    /// <summary>Probes for a dead peer wait for ARP in this buffer, and must not block those for the others.</summary>
    private const int SendBufferBytes = 16 << 20;

    private readonly PathTalk _asking = new(self, ring), _answering = new(self, ring);
    private readonly byte[] _question = new byte[PathPacket.BytesMax], _answer = new byte[PathMessage.Size];
    private readonly Dictionary<Origin, Socket> _sockets = [];
    private volatile FrozenDictionary<(NodeId, IPNetwork), Target> _targets = FrozenDictionary<(NodeId, IPNetwork), Target>.Empty;

    /// <exception cref="SocketException">A socket cannot be opened.</exception>
    public void Connect(LinkHost host, ValueList<LinkPeer> peers)
    {
        Dictionary<(NodeId, IPNetwork), Target> targets = [];
        foreach (LinkPeer peer in peers)
        {
            foreach (LinkPath path in peer.Paths.Where(p => p.IsUsable && host.DeviceOf(p) is not null && !host.Blocks(p)))
            {
                var origin = new Origin(host.Address, host.DeviceOf(path)!.Index, path.IsAdvertised);
                Socket socket = _sockets.GetValueOrDefault(origin) ?? (_sockets[origin] = Open(origin));

                // A link that loses large packets must not be used. The advertised network has to serve in any case.
                int bytes = Math.Max(PathMessage.Size, path.IsAdvertised ? 0 : path.Mtu - IpAndUdpHeader);
                targets[(peer.Node, path.Link)] = new Target(socket, new IPEndPoint(path.Far.Address, peer.Port).Serialize(), bytes);
            }
        }

        _targets = targets.ToFrozenDictionary();
        foreach ((Origin origin, Socket unused) in _sockets.ExceptBy(targets.Values.Select(t => t.Socket), s => s.Value).ToArray())
        {
            _sockets.Remove(origin);
            unused.Dispose();
        }
    }

    public void Ask(LinkProbe probe)
    {
        if (_targets.TryGetValue((probe.Peer, probe.Link), out Target? to)
            && _asking.TrySign(new(PathMessageKind.Question, 0, ring.Active.KeyId, self, probe.Peer, probe.Nonce), cluster, _question))
        {
            to.Send(_question.AsSpan(0, to.QuestionBytes));
        }
    }

    /// <summary>The answer goes to the address in the catalog, so a replayed question cannot direct it to another host.</summary>
    /// <returns>False unless a member has sent the datagram as a probe for this node.</returns>
    public bool Receive(ReadOnlySpan<byte> datagram)
    {
        if (_answering.Verify(datagram, cluster) is not { Bytes: 0 } message)
        {
            return false;
        }

        var probe = LinkProbe.Of(message.From, message.Nonce);
        if (message.Kind == PathMessageKind.Question && _targets.TryGetValue((probe.Peer, probe.Link), out Target? to)
            && _answering.TrySign(message with { Kind = PathMessageKind.Answer, From = self, To = message.From }, cluster, _answer))
        {
            to.Send(_answer);
        }

        received(message.Kind, probe);
        return true;
    }

    public void Dispose() => Connect(LinkHost.None, []);

    private static Socket Open(Origin origin)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp) { Blocking = false };
        try
        {
            socket.SetOption(SolSocket, SoBindToIndex, origin.Device);
            socket.SetOption(SolSocket, SoDontRoute, origin.MayUseRouter ? 0 : 1);
            socket.SetOption(SolSocket, SoPriority, InteractivePriority);
            socket.SetOption(SolIp, IpMtuDiscover, NeverFragment);
            socket.SetOption(SolIp, IpFreeBind, 1);
            socket.SetSendBuffer(SendBufferBytes);
            socket.Bind(new IPEndPoint(origin.Address, 0));
            return socket;
        }
        catch (SocketException)
        {
            socket.Dispose();
            throw;
        }
    }

    private sealed record Origin(IPAddress Address, int Device, bool MayUseRouter);

    private sealed record Target(Socket Socket, SocketAddress Address, int QuestionBytes)
    {
        public void Send(ReadOnlySpan<byte> datagram)
        {
            try
            {
                Socket.SendTo(datagram, SocketFlags.None, Address);
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                // The probe counts as lost, as other packets on this link would be.
            }
        }
    }
}
