using System.Net;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Cluster;

/// <summary>A field with the UDP endpoints at which a node may be reached.</summary>
internal static class EndpointList
{
    public const int Max = 8;

    private const int TextBytes = 64;

    /// <summary>An empty list is omitted.</summary>
    public static ValueList<IPEndPoint> Field(ref MapFields f, ulong key, ValueList<IPEndPoint>? endpoints) =>
    [
        .. f.List(
            key, endpoints is [] ? null : endpoints, Max,
            static (ref writer, endpoint) => writer.WriteString(endpoint.ToString()),
            static (ref reader) => Parse(reader.ReadString(TextBytes))) ?? [],
    ];

    private static IPEndPoint Parse(string text) =>
        IPEndPoint.TryParse(text, out IPEndPoint? endpoint) ? endpoint : throw new WireFormatException("not an address with a port");
}
