using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Nics;

internal sealed partial class NicService
{
    private static readonly TimeSpan MeshTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Returns the catalog when the network does not wait for the mesh on this node. Other nodes would send frames to a NIC as soon as
    /// it is published, even without a device.
    /// </summary>
    /// <exception cref="RefusedException">Unavailable: the mesh is not on in time.</exception>
    private async Task<CatalogSnapshot> WithMeshAsync(string name, CancellationToken token)
    {
        CatalogSnapshot now = await catalog.Current.WhenAsync(s => !Waits(s), MeshTimeout, time, token);
        return Waits(now)
            ? throw Errors.Unavailable($"network '{name}' is not ready on node {self.Name} until the mesh is on", Remedy.ShowStatus)
            : now;

        bool Waits(CatalogSnapshot facts)
        {
            Network? network = facts.View.Networks.GetValueOrDefault(name);
            return network is not null && facts.View.PartOf(network.Uid, self.Id) is null
                && MeshNeed.ClosedToNewNodes(facts).Contains(network.Uid);
        }
    }
}
