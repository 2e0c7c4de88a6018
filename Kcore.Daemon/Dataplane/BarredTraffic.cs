using System.Globalization;
using System.Net;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Dataplane;

/// <summary>Packets that a <see cref="BarrierKind"/> has stopped.</summary>
/// <param name="Protocol">As nft lists it, for example <c>tcp</c>.</param>
/// <param name="Port">Has no meaning for protocols without ports.</param>
internal sealed record BarredPackets(
    BarrierKind Barrier, IPAddress Source, IPAddress Destination, string Protocol, int Port, FrameCount Count)
{
    /// <param name="tables">The tables with their present counters. Null if they cannot be read.</param>
    public static IEnumerable<BarredPackets> In(NftTables? tables) =>
        from count in tables?.Counts ?? []
        let barrier = Barriers.Of(count.Key.Set)
        where barrier is not null
        orderby count.Key.Element
        let parts = count.Key.Element.Split(" . ")
        select new BarredPackets(
            barrier.Value, IPAddress.Parse(parts[0]), IPAddress.Parse(parts[1]), parts[2],
            int.Parse(parts[3], CultureInfo.InvariantCulture),
            count.Value);
}

/// <summary>A guest has sent frames into a VLAN that its NIC does not have.</summary>
internal sealed record BarredVlan(string Network, string Nic, int Vlan);

/// <summary>
/// What the limits for all guests have stopped on this node. It has no counters, so it changes only with a new sender or target.
/// </summary>
internal sealed record BarredTraffic(ValueList<BarredPackets> Packets, ValueList<BarredVlan> Vlans)
{
    public static BarredTraffic None { get; } = new([], []);

    public static BarredTraffic Of(DataplaneIntent intent, NftTables? tables)
    {
        IEnumerable<BarredVlan> vlans =
            from count in tables?.Counts ?? []
            where count.Key.Set == TrunkFilter.Refused
            orderby count.Key.Element
            let parts = count.Key.Element.Split(" . ")
            from here in intent.Locals.SelectMany(network => network.LocalNics, (network, nic) => (Network: network.Name, Nic: nic))
            where here.Nic.Device == parts[0]
            select new BarredVlan(here.Network, here.Nic.Name, int.Parse(parts[1], CultureInfo.InvariantCulture));
        IEnumerable<BarredPackets> packets = BarredPackets.In(tables).Where(each => each.Barrier != BarrierKind.ForwardedPort);
        return new BarredTraffic([.. packets.Select(each => each with { Count = default })], [.. vlans]);
    }
}
