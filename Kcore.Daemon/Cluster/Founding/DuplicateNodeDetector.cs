using System.Net;
using System.Threading.Channels;
using Kcore.Daemon.Events;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>This start of the node must end and a new one begin, either as another node or as the same node with a later boot counter.</summary>
internal sealed class StartAgainException(string message) : Exception(message);

/// <summary>
/// Resolves the conflict between two daemons with the same node uid, which exist if a disk was copied together with its machine id. Both prove the
/// uid over TLS and report their start, so the conflict is certain. One of them becomes a new node and joins again; the other keeps its identity.
/// Neither is shut down. The node whose name belongs to the identity keeps it, because the cluster knows the identity under that name. If that does
/// not decide, the node with the smaller boot nonce keeps it, because the copy usually started later.
/// </summary>
internal sealed partial class DuplicateNodeDetector(NodeIdentity identity, string name, EventLog events, ILogger logger)
{
    private readonly Channel<(NodeId Node, IPEndPoint Other)> _suspects = Channel.CreateBounded<(NodeId, IPEndPoint)>(
        new BoundedChannelOptions(64) { FullMode = BoundedChannelFullMode.DropOldest });

    private ulong _told;
    private bool _yields;
    private bool _isOvertaken;
    private bool _isSilenced;

    /// <summary>
    /// Nodes for which gossip has detected a second running start, with the address of that start. This is unverified. The two copies cannot detect
    /// each other by gossip, because other nodes treat them as one node.
    /// </summary>
    public ChannelReader<(NodeId Node, IPEndPoint Other)> Suspects => _suspects.Reader;

    public void Suspect(NodeId node, IPEndPoint other) => _suspects.Writer.TryWrite((node, other));

    /// <summary>This node has contacted its copy and must become a new node.</summary>
    public bool Yields => Volatile.Read(ref _yields);

    /// <summary>
    /// This node keeps its identity, but its copy started later. Until this node starts again, other nodes treat its messages as replays from an
    /// earlier start.
    /// </summary>
    public bool IsOvertaken => Volatile.Read(ref _isOvertaken);

    /// <summary>
    /// Gossip has stopped sending for this node in favour of the copy, based only on the boot nonce, until this node starts again. Once
    /// <see cref="HasMet"/> is true, it is decided which node changes its identity. If it is the other one, this node only starts again.
    /// </summary>
    public bool IsSilenced => Volatile.Read(ref _isSilenced);

    /// <summary>This node has contacted its copy, so it is decided which of them changes.</summary>
    public bool HasMet => Volatile.Read(ref _told) != 0;

    public void Silenced() => Volatile.Write(ref _isSilenced, true);

    /// <summary>Called when a node has proved this node's uid on a stream and reported its start. It may be this process itself.</summary>
    public void Met(IPEndPoint endpoint, string otherName, ulong bootNonce)
    {
        if (bootNonce == 0 || bootNonce == identity.BootNonce || Interlocked.Exchange(ref _told, bootNonce) == bootNonce)
        {
            return;
        }

        bool isOurs = identity.FirstName == name, isTheirs = identity.FirstName == otherName;
        bool yields = isOurs == isTheirs ? identity.BootNonce > bootNonce : isTheirs;
        Log.Twin(logger, endpoint, yields ? "this one becomes a new node" : "that one becomes a new node");
        events.Add(
            EventTypes.Conflict,
            $"another node runs with this node's identity at {endpoint}, a copied disk: {(yields ? "this one becomes a new node and joins again" : "that one becomes a new node")}",
            identity.Id.ToString());
        if (yields)
        {
            Volatile.Write(ref _yields, true);
        }
        else if (bootNonce > identity.BootNonce)
        {
            Volatile.Write(ref _isOvertaken, true);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1190, LogLevel.Error, "Another node runs with this node's identity at {Endpoint}, one of the two disks is a copy: {Verdict}")]
        public static partial void Twin(ILogger logger, IPEndPoint endpoint, string verdict);
    }
}
