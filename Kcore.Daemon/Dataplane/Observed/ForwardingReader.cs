using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>
/// Reads the forwarding tables, which are the largest part of the kernel's state. If the kernel returns the same bytes for a device as before, they are not
/// parsed again.
/// </summary>
internal sealed class ForwardingReader(RouteSocket socket)
{
    private readonly Dictionary<int, Known> _known = [];
    private IReadOnlyDictionary<int, LinkEntries> _read = new Dictionary<int, LinkEntries>();

    /// <summary>The cached entries of a device. Their meaning depends on the device and on whether its bridge belongs to Kcore.</summary>
    private sealed record Known(Link Link, PhysicalAddress? Mac, int? Master, LinkEntries Read, DeviceForwarding Meaning);

    /// <summary>Reads the forwarding entries of all devices.</summary>
    public IReadOnlyDictionary<string, DeviceForwarding> Read(Dictionary<int, LinkInfo> byIndex, Dictionary<int, Link> owned)
    {
        _read = socket.DumpForwarding(_read);
        foreach (int gone in _known.Keys.Where(i => !owned.ContainsKey(i)).ToArray())
        {
            _known.Remove(gone);
        }

        foreach ((int index, Link link) in owned)
        {
            LinkInfo info = byIndex[index];
            int? master = info.Master is { } bridge && (owned.ContainsKey(bridge) || link is Link.Tap or Link.Veth) ? bridge : null;
            Learn(index, link, info.Mac, master, _read.GetValueOrDefault(index, LinkEntries.None));
        }

        return _known.Values.ToDictionary(k => k.Link.Name, k => k.Meaning, StringComparer.Ordinal);
    }

    /// <summary>Reads the forwarding entries of one port.</summary>
    /// <param name="only">Reads only the entry for this MAC. To list all entries of a port, the kernel goes through all devices of the host and all entries of the bridge.</param>
    public DeviceForwarding ReadPort(Link link, LinkInfo info, PhysicalAddress? only) => Meaning(
        link,
        info.Mac,
        info.Master,
        only is null || info.Master is not { } bridge ? socket.DumpFdb(info.Index)
            : socket.FindFdb(bridge, only) is { } entry && entry.LinkIndex == info.Index ? [entry]
            : []);

    /// <summary>
    /// Returns the source MACs of frames that a bridge has received from a port of another program, as of the last read. If the guest was on another node before,
    /// the bridge has moved the static entry for that node to this port.
    /// </summary>
    public IEnumerable<PhysicalAddress> HeardAt(int port, int bridge) => _read.GetValueOrDefault(port, LinkEntries.None).Entries()
        .Where(e => e.Master == bridge && e.Vlan is not > 0 && !e.State.HasFlag(NeighbourState.Permanent))
        .Select(e => e.Mac)
        .OfType<PhysicalAddress>();

    private void Learn(int index, Link link, PhysicalAddress? mac, int? master, LinkEntries read)
    {
        if (!_known.TryGetValue(index, out Known? known)
            || !ReferenceEquals(known.Read, read) || known.Master != master || !known.Link.Equals(link) || !Equals(known.Mac, mac))
        {
            _known[index] = new Known(link, mac, master, read, Meaning(link, mac, master, read.Entries()));
        }
    }

    private static DeviceForwarding Meaning(Link link, PhysicalAddress? own, int? master, IEnumerable<NeighbourInfo> entries)
    {
        List<TunnelEntry> tunnel = [];
        List<BridgeEntry> bridge = [];
        foreach (NeighbourInfo entry in entries)
        {
            // Kernels with VLAN filtering list bridge entries a second time for VLAN 1. Kcore sets and deletes only the entry without a VLAN.
            if (entry.Mac is not { } mac || entry.Vlan is > 0)
            {
                continue;
            }

            if (entry.Master is { } of)
            {
                if (of == master && link is not Link.Bridge && !mac.Equals(own))
                {
                    bridge.Add(new BridgeEntry(link.Name, mac,
                        entry.State.HasFlag(NeighbourState.Permanent) ? BridgeEntryKind.Local
                        : !entry.State.HasFlag(NeighbourState.NoArp) ? BridgeEntryKind.Dynamic
                        : entry.Flags.HasFlag(NeighbourFlags.Sticky) ? BridgeEntryKind.Sticky
                        : BridgeEntryKind.Static));
                }
            }
            else if (link is Link.Vxlan { Local: var local })
            {
                // The kernel does not list an unspecified destination.
                tunnel.Add(new TunnelEntry(link.Name, mac, entry.Destination ?? (local?.AddressFamily == AddressFamily.InterNetworkV6 ? IPAddress.IPv6Any : IPAddress.Any)));
            }
        }

        return DeviceForwarding.Of(tunnel, bridge);
    }
}
