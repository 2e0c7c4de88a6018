using System.Net;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>Encodes probes and authenticates received ones with the keys of the cluster. It uses neither a socket nor a clock.</summary>
internal sealed class PathTalk(NodeId self, KeyRing ring)
{
    private readonly DerivedKeys _keys = new(ring, "kcore-path-probe-v1");

    /// <summary>Returns the packet without its IPv4 header. Returns an empty array if the key was retired at this moment.</summary>
    public byte[] Question(PathQuestion question, IPAddress local, ClusterRef cluster) =>
        Packet(new PathMessage(PathMessageKind.Question, question.Bytes, ring.Active.KeyId, self, question.Node, question.Nonce), question.Bytes, local, question.Address, cluster);

    /// <summary>Returns the answer to a question. An answer always has the smallest size and uses the key of the question.</summary>
    public byte[] Answer(PathMessage question, IPAddress local, IPAddress to, ClusterRef cluster) =>
        Packet(question with { Kind = PathMessageKind.Answer, From = self, To = question.From }, PathPacket.BytesMin, local, to, cluster);

    /// <summary>Returns the notice that a question has arrived from another address than that of its sender.</summary>
    /// <param name="to">The address of the sender in the catalog.</param>
    public byte[] Translated(PathMessage question, IPAddress from, IPAddress local, IPAddress to, ClusterRef cluster) => Packet(
        new PathMessage(PathMessageKind.Translated, PathPacket.BytesMin, question.KeyId, self, question.From, Ipv4.ToNumber(from)),
        PathPacket.BytesMin, local, to, cluster);

    /// <summary>
    /// Returns the message of a packet. Returns null unless a member of this cluster sent it to this node and it arrived complete. The input is untrusted.
    /// </summary>
    /// <param name="cluster">Null before the node is in a cluster.</param>
    public PathMessage? Read(ReadOnlySpan<byte> packet, ClusterRef? cluster, out IPAddress from)
    {
        if (!PathPacket.TryRead(packet, out ReadOnlySpan<byte> bytes, out from)
            || cluster is not { } scope
            || Verify(bytes, scope) is not { Bytes: <= PathPacket.BytesMax } message)
        {
            return null;
        }

        return message.Kind == PathMessageKind.Answer || message.Bytes == packet.Length ? message : null;
    }

    /// <summary>Returns the message at the start of untrusted bytes, if a member of the cluster has sent it to this node.</summary>
    public PathMessage? Verify(ReadOnlySpan<byte> bytes, ClusterRef cluster) =>
        PathMessage.Read(bytes) is { } message && message.To == self && message.From != self
        && _keys.Of(message.KeyId) is { } key && PathMessage.IsGenuine(bytes, key, cluster)
            ? message
            : null;

    /// <summary>Writes a message with its tag. Returns false if its key was retired at this moment.</summary>
    public bool TrySign(PathMessage message, ClusterRef cluster, Span<byte> destination)
    {
        if (_keys.Of(message.KeyId) is not { } key)
        {
            return false;
        }

        message.Write(destination, key, cluster);
        return true;
    }

    private byte[] Packet(PathMessage message, int bytes, IPAddress from, IPAddress to, ClusterRef cluster)
    {
        if (_keys.Of(message.KeyId) is not { } key)
        {
            return [];
        }

        byte[] datagram = new byte[bytes - PathPacket.IpHeader];
        PathPacket.Write(datagram, from, to, message.Nonce, room => message.Write(room, key, cluster));
        return datagram;
    }
}
