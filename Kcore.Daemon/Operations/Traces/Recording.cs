using System.Collections.Immutable;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;
using Kcore.Netlink.Tap;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>The packets of one trace at all devices of this host. Thread-safe.</summary>
internal sealed class Recording(Probes probes, HomeNamespace home) : IDisposable
{
    private const int SightingsMax = 1024;

    private readonly PacketWatch _watch = home.Run(() => PacketWatch.Open(probes.Filter()));
    private readonly List<Sighting> _sightings = [];
    private readonly Lock _reading = new();
    private bool _hasEnded;

    public Probes Probes => probes;

    /// <summary>Returns all sightings so far, in their order.</summary>
    public ImmutableArray<Sighting> Read()
    {
        using Lock.Scope one = _reading.EnterScope();
        IReadOnlyList<WatchedPacket> packets = _hasEnded ? [] : _watch.Read();
        if (packets.Count > 0)
        {
            using RouteSocket route = home.OpenRoute();
            _sightings.AddRange(
                packets.Select(packet => SightingOf(packet, route)).OfType<Sighting>().Take(SightingsMax - _sightings.Count));
        }

        return [.. _sightings];
    }

    public void Dispose()
    {
        using Lock.Scope one = _reading.EnterScope();
        _hasEnded = true;
        _watch.Dispose();
    }

    private Sighting? SightingOf(WatchedPacket packet, RouteSocket route)
    {
        ProbeEcho? echo = probes.Read(packet.Bytes);
        LinkInfo? link = echo is null ? null : route.FindLink(packet.LinkIndex);
        if (link is null || link.Name.StartsWith(FrameInjector.Prefix, StringComparison.Ordinal))
        {
            return null;
        }

        DeviceKind kind = link switch
        {
            { Bridge: not null } => DeviceKind.Bridge,
            { Vxlan: not null } => DeviceKind.Tunnel,
            _ => DeviceKind.Other,
        };
        string? master = link.Master is null ? null : route.FindLink(link.Master.Value)?.Name;
        return new Sighting(link.Name, kind, master, packet.IsOutgoing, echo!);
    }
}
