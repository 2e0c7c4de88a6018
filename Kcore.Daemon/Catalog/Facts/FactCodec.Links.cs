using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Facts;

internal static partial class FactCodec
{
    private static LinksFact Links(ref MapFields f, LinksFact? v) => new(Maps(ref f, 1, v?.Links, LinkEnd.Max + 1, Use));

    private static AdvertisedFact Advertised(ref MapFields f, AdvertisedFact? v) => new(f.Flag(1, v?.IsIsolated), f.Flag(2, v?.IsLost));

    private static MeshEndsFact MeshEnds(ref MapFields f, MeshEndsFact? v) => new(EndpointList.Field(ref f, 1, v?.Candidates))
    {
        Relays = MeshNodes(ref f, 2, v?.Relays),
        RelayedVoters = MeshNodes(ref f, 3, v?.RelayedVoters),
    };

    private static ValueList<NodeId> MeshNodes(ref MapFields f, ulong key, ValueList<NodeId>? nodes) =>
    [
        .. f.List(
            key, nodes is [] ? null : nodes, MeshEndsFact.RelaysMax,
            static (ref writer, node) => MapFields.WriteId(ref writer, node.Value),
            static (ref reader) => new NodeId(MapFields.ReadId(ref reader))) ?? [],
    ];

    private static MeshTestFact MeshTest(ref MapFields f, MeshTestFact? v) => new(f.Number(1, v?.Step), f.OptionalText(2, v?.Obstacle))
    {
        IsRangeInUse = f.OptionalFlag(3, v?.IsRangeInUse),
    };

    private static LinkUse Use(ref MapFields f, LinkUse? v) => new(
        LinkSubnet(ref f, v?.Subnet),
        f.Flag(3, v?.IsInUse),
        f.Flag(4, v?.Works),
        (int)f.Number(5, (ulong?)v?.Dead, ushort.MaxValue),
        [.. f.List(
            6, v?.Unreached, LinkUse.UnreachedMax,
            static (ref writer, node) => MapFields.WriteId(ref writer, node.Value),
            static (ref reader) => new NodeId(MapFields.ReadId(ref reader))) ?? []]);

    private static LinkEnd End(ref MapFields f, LinkEnd? v) => new(
        LinkSubnet(ref f, v?.Subnet),
        Ipv4Number(ref f, 3, v?.Address),
        f.Text(4, v?.Device),
        (int)f.Number(5, (ulong?)v?.Mtu, int.MaxValue),
        (LinkFault)f.OptionalNumber(6, (ulong?)v?.Fault, byte.MaxValue));

    private static IPNetwork LinkSubnet(ref MapFields f, IPNetwork? v) =>
        Ipv4.Subnet(Ipv4Number(ref f, 1, v?.BaseAddress), (int)f.Number(2, (ulong?)v?.PrefixLength, 32));

    private static IPAddress Ipv4Number(ref MapFields f, ulong key, IPAddress? v) =>
        Ipv4.ToAddress((uint)f.Number(key, v is null ? null : Ipv4.ToNumber(v), uint.MaxValue));

    /// <summary>A list of small objects. An empty one is omitted.</summary>
    private static ValueList<T> Maps<T>(ref MapFields f, ulong key, ValueList<T>? values, int max, FieldList<T> fields)
        where T : class =>
    [
        .. f.List(
            key, values is [] ? null : values, max,
            (ref writer, value) => writer.WriteBinary(MapFields.Write(value, fields).Span),
            (ref reader) => MapFields.Read(reader.ReadBinary(byte.MaxValue).ToArray(), fields)) ?? [],
    ];
}
