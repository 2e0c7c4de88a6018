using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Drains;

/// <summary>Finds the effects of the maintenance of a node on the high availability of VMs. Pure.</summary>
internal static class DrainWarnings
{
    private const int NamesMax = 20;

    public static IEnumerable<string> Of(NodeId node, CatalogSnapshot now)
    {
        string[] vms =
        [
            .. from row in now.View.Protections.Values
               where row.Ending == ReplicationEnd.None && (row.Owner == node || row.Copy == node)
               orderby row.Name
               select row.Name,
        ];
        if (vms is [])
        {
            return [];
        }

        string names = string.Join(", ", vms.Take(NamesMax)) + (vms.Length > NamesMax ? $" and {vms.Length - NamesMax} more" : "");
        return [$"while node {now.NameOf(node)} is off, these VMs cannot fail over, because it has their disk or their replica: {names}"];
    }
}
