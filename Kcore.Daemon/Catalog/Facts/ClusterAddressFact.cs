using System.Net;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>Whether a node has the address of the cluster, or could have it. Servers publish it while the cluster has an address.</summary>
/// <param name="Term">Higher than all terms that the node knew when it last took the address. If two nodes hold the address, the higher term wins.</param>
/// <param name="Obstacle">Why the node cannot have the address. Null if it can.</param>
internal sealed record ClusterAddressFact(IPAddress Address, ulong Term, bool Holds, string? Obstacle);
