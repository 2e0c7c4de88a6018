using Kcore.Client;
using Kcore.Tofu.Resources;
using Kcore.Tofu.Resources.Vms;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Plugin;

/// <summary>The types of resources, by their names in a configuration. tofu needs the schemas before it names a cluster.</summary>
internal sealed class ResourceTypes
{
    private const string Vm = "kcore_vm", Network = "kcore_network", Group = "kcore_firewall_group", Schedule = "kcore_backup_schedule";

    private readonly Dictionary<string, Lifecycle> _lifecycles = [];

    /// <param name="origin">See <see cref="Origin"/>.</param>
    public ResourceTypes(Cluster cluster, string origin)
    {
        Client = cluster.Client;
        Add(Network, new NetworkResource(cluster));
        Add(Vm, new VmResource(cluster, this[Network].PlannedNames, origin));
        Add(Group, new FirewallGroupResource(cluster));
        Add(Schedule, new BackupScheduleResource(cluster));

        void Add(string type, IResource resource) => _lifecycles.Add(type, new Lifecycle(Schemas[type], resource));
    }

    public static IReadOnlyDictionary<string, Block> Schemas { get; } = new Dictionary<string, Block>
    {
        [Vm] = VmSchema.Vm,
        [Network] = NetworkSchema.Network,
        [Group] = FirewallGroupResource.Schema,
        [Schedule] = BackupScheduleResource.Schema,
    };

    public KcoreClient Client { get; }

    public Lifecycle this[string type] => _lifecycles[type];
}
