using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>The VMs of a cluster by name and by identity.</summary>
internal sealed class Machines(CatalogView view)
{
    private readonly Dictionary<string, VmFact> _byName =
        view.Vms.Select(v => v.Fact).OrderBy(v => v.CreatedAt).DistinctBy(v => v.Name).ToDictionary(v => v.Name, StringComparer.Ordinal);

    private readonly ILookup<string?, string> _byInstance = view.Vms.ToLookup(v => v.Fact.Instance, v => v.Fact.Name, StringComparer.Ordinal);

    private readonly ILookup<UInt128, HostedVm> _byId = view.Vms.ToLookup(v => v.Fact.Id);

    public IEnumerable<string> Names => _byName.Keys;

    /// <summary>If two nodes have a VM of this name, returns the older one.</summary>
    public VmFact? Find(string name) => _byName.GetValueOrDefault(name);

    /// <summary>Returns the id of the node that has a VM.</summary>
    public string HostOf(VmFact vm) => _byId[vm.Id].First().Node.ToString();

    /// <summary>Returns the present name of a machine. A deleted one keeps its name, unless another machine has taken it.</summary>
    /// <param name="name">The name that it had.</param>
    /// <param name="instance">Null if an older version has recorded the name.</param>
    /// <returns>Null if the machine is deleted, and its name is taken.</returns>
    public string? NameOf(string name, string? instance) => instance is null || Find(name)?.Instance == instance ? name
        : _byInstance[instance].FirstOrDefault() ?? (Find(name)?.Instance is null ? name : null);
}
