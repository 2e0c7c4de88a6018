using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Bench.Bystander;

/// <summary>Answers the real node's probes of the tunnel paths for all simulated nodes, and sends it their probes.</summary>
internal sealed class PathProbes : IDisposable
{
    private const int DestinationOffset = 16, AddressBytes = 4;

    private readonly Socket _raw = new(AddressFamily.InterNetwork, SocketType.Raw, ProtocolType.Udp);

    /// <summary>Without a socket at the tunnel port, the kernel would answer each tunnel packet with an ICMP error.</summary>
    private readonly Socket _tunnelPort = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);

    private readonly ImmutableArray<SimulatedHost> _hosts;
    private readonly KeyRing _ring;
    private readonly ClusterRef _cluster;

    /// <summary>Opens the sockets in the network namespace of the calling thread.</summary>
    public PathProbes(ImmutableArray<SimulatedHost> hosts, KeyRing ring, ClusterRef cluster)
    {
        _hosts = hosts;
        _ring = ring;
        _cluster = cluster;
        _raw.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.HeaderIncluded, true);
        _raw.Bind(new IPEndPoint(IPAddress.Any, 0));
        _tunnelPort.Bind(new IPEndPoint(IPAddress.Any, PathPacket.Port));
    }

    public async Task AnswerAsync(CancellationToken token)
    {
        Dictionary<IPAddress, PathTalk> talks = _hosts.ToDictionary(host => host.Address, host => new PathTalk(host.Id, _ring));
        byte[] packet = new byte[PathPacket.BytesMax];
        while (true)
        {
            int length = await _raw.ReceiveAsync(packet, token);
            var local = new IPAddress(packet.AsSpan(DestinationOffset, AddressBytes));
            PathTalk? talk = talks.GetValueOrDefault(local);
            if (talk is null)
            {
                continue;
            }

            PathMessage? message = talk.Read(packet.AsSpan(0, length), _cluster, out IPAddress from);
            if (message is { Kind: PathMessageKind.Question } question)
            {
                Send(local, from, talk.Answer(question, local, from, _cluster));
            }
        }
    }

    /// <summary>On average, a node receives as many routine probes as it sends.</summary>
    public async Task AskAsync(NodeId real, IPAddress address, CancellationToken token)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1.0 / new PathRules().RoutinePerSecond));
        for (int turn = 0; await timer.WaitForNextTickAsync(token); turn++)
        {
            SimulatedHost host = _hosts[turn % _hosts.Length];
            var question = new PathQuestion(real, address, (UInt128)turn, PathPacket.BytesMin);
            Send(host.Address, address, new PathTalk(host.Id, _ring).Question(question, host.Address, _cluster));
        }
    }

    public void Dispose()
    {
        _raw.Dispose();
        _tunnelPort.Dispose();
    }

    /// <summary>The kernel fills in the length and the checksum of the IPv4 header (raw(7)).</summary>
    private void Send(IPAddress from, IPAddress to, byte[] datagram)
    {
        const byte VersionAndLength = 0x45, TimeToLive = 64, Udp = 17;
        byte[] header = [VersionAndLength, 0, 0, 0, 0, 0, 0, 0, TimeToLive, Udp, 0, 0];
        byte[] packet = [.. header, .. from.GetAddressBytes(), .. to.GetAddressBytes(), .. datagram];
        _raw.SendTo(packet, new IPEndPoint(to, 0));
    }
}
