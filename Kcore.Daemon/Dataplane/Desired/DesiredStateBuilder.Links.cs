using System.Globalization;

namespace Kcore.Daemon.Dataplane.Desired;

internal sealed partial class DesiredStateBuilder
{
    /// <summary>The rules of a node in the mesh. <see cref="Mesh.MeshLoop"/> has the device.</summary>
    private WantedNetwork AddRelay()
    {
        _nft = RelayFilter.For(_self);
        return Take();
    }

    /// <summary>The settings of the devices between hosts. <see cref="Probes.Links.LinkLoop"/> has the routes.</summary>
    private WantedNetwork AddLinks()
    {
        const string Name = "(links)";
        _nft = _mesh is null && _self.Mesh is null
            ? null
            : new(Name, [(MeshRerouting.Ports, _self.WireguardPort.ToString(CultureInfo.InvariantCulture))]);
        foreach (string device in _self.PeerDevices.OfType<string>())
        {
            Set(device, "rp_filter", "2", "the packets of a node can arrive on any link");
            if (device != _self.UnderlayInterface)
            {
                Set(device, "ignore_routes_with_linkdown", "1", "a route must not outlive its cable");
                Set(device, "arp_announce", "2", "ARP on a link uses the address in that link");
            }
        }

        return Take();

        void Set(string device, string name, string value, string reason) =>
            _sysctls.Add(new(new Sysctl($"net/ipv4/conf/{device}/{name}", value, null), new Origin(Name, null, reason)));
    }
}
