using System.Net;

namespace Kcore.Daemon.Cluster;

/// <summary>What a node must know of the mesh before it has a catalog. <see cref="NodeIdentity"/> describes the members.</summary>
internal sealed record StoredMesh(IPAddress? Address, ValueList<IPEndPoint> TokenEndpoints)
{
    /// <param name="endpoints">Separated by commas.</param>
    public static StoredMesh Parse(string? address, string? endpoints) => new(
        IPAddress.TryParse(address, out IPAddress? own) ? own : null,
        [.. (endpoints ?? "").Split(',').Select(text => IPEndPoint.TryParse(text, out IPEndPoint? at) ? at : null).OfType<IPEndPoint>()]);
}
