using System.Net;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Streams;

/// <summary>The node that has opened a stream, and the addresses of the connection as this host sees them.</summary>
/// <param name="Source">Behind NAT, this is the address of the router.</param>
/// <param name="Destination">The address of this host at which the connection has arrived.</param>
internal readonly record struct StreamOrigin(NodeId Node, IPAddress Source, IPAddress Destination)
{
    /// <summary>Returns whether NAT has changed the source address.</summary>
    /// <param name="sentFrom">The source address according to the sender. Null if its version does not report it.</param>
    public bool IsTranslated(IPAddress? sentFrom) => sentFrom is not null && !sentFrom.Equals(Source);
}
