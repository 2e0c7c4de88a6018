using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Dataplane.Floating;

/// <summary>A floating address of an overlay.</summary>
/// <param name="Holder">The name of the NIC that has the address.</param>
/// <param name="Vtep">The tunnel address of the node of this NIC. Null if it is on this node.</param>
internal sealed record FloatingIntent(IPAddress Address, string Holder, IPAddress? Vtep)
{
    /// <summary>Returns the ports of a guest to which published ports lead because the guest has floating addresses at the moment.</summary>
    public static IEnumerable<PortRange> OpenAt(AttachmentRecord nic, Network network, CatalogView view) => !nic.AllowSpoofing
        ? []
        : view.FloatingOf(network.Uid).Where(f => f.Claim.Nic == nic.Id).SelectMany(f => PublishedPort.OpenAt(f.Address.ToString(), network.Spec.Ports));
}
