using System.Diagnostics.CodeAnalysis;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Replication.Transport;

/// <summary>
/// The first frame of a stream of Raft messages: the cluster, the sender and the receiver. The receiver checks it before it decodes any message. A
/// term of another cluster, epoch or wiped store therefore never reaches the Raft core.
/// </summary>
internal readonly record struct RaftGreeting(ClusterRef Cluster, MemberId From, MemberId To)
{
    private const byte Version = 1;

    public byte[] Encode()
    {
        var writer = new FieldWriter(128);
        writer.U8(Version);
        writer.Id(Cluster.Id);
        writer.U32(Cluster.Epoch);
        writer.Member(From);
        writer.Member(To);
        return writer.ToArray();
    }

    public static bool TryDecode(ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out RaftGreeting? greeting)
    {
        var reader = new FieldReader(bytes);
        byte version = reader.U8();
        var read = new RaftGreeting(new ClusterRef(reader.Id(), reader.U32()), reader.Member(), reader.Member());
        greeting = reader.IsAtValidEnd && version == Version ? read : null;
        return greeting is not null;
    }
}
