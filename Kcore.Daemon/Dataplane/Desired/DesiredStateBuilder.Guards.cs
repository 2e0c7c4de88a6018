using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Entries;

namespace Kcore.Daemon.Dataplane.Desired;

internal sealed partial class DesiredStateBuilder
{
    /// <summary>
    /// Returns the routes that keep tunnel packets from leaving without WireGuard, or nothing. The range of the relays needs none, because
    /// only encrypted packets go there. It also contains 255.255.255.255, which the host must still reach.
    /// </summary>
    private WantedNetwork[] AddUnreachableRoutes(DataplaneIntent intent)
    {
        List<IPNetwork> ranges = [];
        if (_self.Mesh is not null)
        {
            ranges.Add(MeshAddresses.RangeOf(_self.Mesh.Address));
        }

        if (_self.Mesh?.OtherRange is not null)
        {
            ranges.Add(_self.Mesh.OtherRange.Value);
        }

        // An encrypted network keeps its tunnel if the node loses its key. A host whose own address is in the range has no such tunnel.
        if ((_mesh is not null || intent.Overlays.Any(o => o.Encrypted)) && !MeshPool.Contains(Plain(_self.Vtep)))
        {
            ranges.Add(MeshPool.Network);
        }

        Origin origin = new("", null, "tunnel packets must not leave in clear text");
        _entries.AddRange(ranges.Select(range => new Wanted<KernelEntry>(new UnreachableRoute(range), origin)));
        return ranges is [] ? [] : [Take()];
    }
}
