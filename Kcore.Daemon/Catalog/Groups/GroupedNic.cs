using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Catalog.Groups;

/// <summary>What decides which firewall groups limit a NIC (<see cref="Group.Limits"/>).</summary>
internal sealed record GroupedNic(string Name)
{
    /// <inheritdoc cref="NicFact.InheritedGroups"/>
    public ValueList<string> Inherited { get; init; } = [];

    public static GroupedNic Of(NicFact nic) => new(nic.Name) { Inherited = nic.InheritedGroups };

    /// <summary>Finds the inherited groups in the catalog. All NICs of a VM have the same ones.</summary>
    public static GroupedNic Named(string name, CatalogView view)
    {
        HostedNic? known = view.Groups.IsEmpty ? null : view.AllNetworks.SelectMany(n => view.Named(n.Uid, name)).FirstOrDefault();
        return known is null ? new(name) : Of(known.Fact);
    }
}
