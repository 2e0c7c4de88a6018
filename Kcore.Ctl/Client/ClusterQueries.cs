using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Ctl.Client;

/// <summary>Reads reports for commands that combine several of them.</summary>
internal static class ClusterQueries
{
    /// <summary>Returns the nodes that have not left the cluster.</summary>
    public static ImmutableArray<NodeSummary> Nodes(this DaemonClient client) =>
        [.. Replies.ReadList(client.Get(Routes.Nodes), Replies.Json.ImmutableArrayNodeSummary).Where(n => n.Status != "left")];

    public static ImmutableArray<VmSummary> Vms(this DaemonClient client) => Replies.ReadList(client.Get(Routes.Vms), Replies.Json.ImmutableArrayVmSummary);

    /// <summary>Asks the node of the VM, whose answer is newer than the list.</summary>
    public static VmDetail DetailOf(this DaemonClient client, VmSummary vm) =>
        Replies.Read(client.Get(Paths.Vm($"{vm.Name}@{vm.Node}")), Replies.Json.VmDetail);

    public static ImmutableArray<string> NatNetworks(this DaemonClient client) =>
        [.. Replies.ReadList(client.Get(Routes.Networks), Replies.Json.ImmutableArrayNetworkSummary).Where(n => n.Type == "nat").Select(n => n.Name)];

    public static UsageReport Usage(this DaemonClient client) => Replies.Read(client.Get(Paths.With(Routes.Usage, "all", "true")), Replies.Json.UsageReport);
}
