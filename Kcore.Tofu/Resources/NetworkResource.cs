using System.Collections.Immutable;
using System.Net;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Resources;

/// <summary>
/// The resource <c>kcore_network</c>. The daemon stores all forwarded ports in the network. Those that lead to a VM belong to the resource of this VM, so
/// this one neither shows nor changes them.
/// </summary>
internal sealed class NetworkResource(Cluster cluster)
    : SpecResource<CreateNetworkRequest>(cluster, "network", NetworkSchema.Network, ApiJson.Default.CreateNetworkRequest)
{
    /// <summary>Returns a request of the daemon in the form of the attributes, which have the netmask in the gateway.</summary>
    public static CreateNetworkRequest InAttributes(CreateNetworkRequest spec) => spec with
    {
        GatewayIp = spec is { GatewayIp: { } gateway, InternalNetmask: { } netmask } ? $"{gateway}/{PrefixLengthOf(netmask)}" : null,
    };

    /// <summary>Completes the request of a plan, because some missing members have another meaning for the daemon.</summary>
    public static CreateNetworkRequest ForDaemon(CreateNetworkRequest request, Value planned)
    {
        bool translates = planned["enable_outbound_nat"] is Value.Flag { Content: true };
        return request with
        {
            EnableOutboundNat = translates,
            NoOutboundNat = !translates,

            // Null would keep the present uplinks.
            NodeUplinks = request.NodeUplinks ?? (request.AllNodes == true ? ImmutableSortedDictionary<string, string>.Empty : null),
        };
    }

    public override Value Find(Value planned)
    {
        if (SpecOf(planned) is not { } spec)
        {
            return Value.Null;
        }

        return StateOf(
            InAttributes(spec) with { Publish = [.. (spec.Publish ?? []).Except(PortsOfVms(spec.Publish))] },
            NetworkSpecs.HomeOf(spec) is { } home ? $"{spec.Name}@{home}" : spec.Name);
    }

    public override Value Import(string id) =>
        id.Split('@', 2) is [var name, var node] ? Find(Value.Null.With("name", name).With("target_node", node)) : base.Import(id);

    /// <summary>Waits for the nodes, because one that lacks the network refuses a VM on it.</summary>
    public override Value Complete(Value planned, Warn warn)
    {
        Value found = base.Complete(planned, warn);
        NetworkNode[] behind = Cluster.Poll<NetworkNode[]>(
            () => [.. Client.GetNetwork(found["name"].AsText!, HomeOf(found)).Value.Nodes.Where(node => node is { Health: "alive", State: not "Ready" })],
            nodes => nodes.All(node => node.State == "Failed"));
        foreach (NetworkNode node in behind)
        {
            warn($"network '{found["name"].AsText}' is not ready on node {node.Node}: {node.Reason ?? node.State}");
        }

        return found;
    }

    protected override CreateNetworkRequest RequestFor(Value planned)
    {
        CreateNetworkRequest request = base.RequestFor(planned);
        if (PortsOfVms(request.Publish) is [var rule, ..])
        {
            throw ProblemException.Invalid(
                $"the port rule '{rule}' of network '{request.Name}' leads to a VM",
                null,
                $"add \"{PortRule.ForNic(rule)}\" to publish in the nics of this VM");
        }

        ImmutableArray<string> ports = [.. request.Publish ?? [], .. PortsOfVms(SpecOf(planned)?.Publish)];
        return ForDaemon(request, planned) with { Publish = ports.IsEmpty ? null : ports };
    }

    protected override ChangeReceipt Send(CreateNetworkRequest request, bool update, bool dryRun) => Client.CreateNetwork(request, update, dryRun).Value;

    protected override void Remove(Value found) => Client.DeleteNetwork(found["name"].AsText!, HomeOf(found));

    private static string? HomeOf(Value found) => found["id"].AsText!.Split('@').ElementAtOrDefault(1);

    private static int PrefixLengthOf(string netmask) => IPAddress.Parse(netmask).GetAddressBytes().Sum(part => byte.PopCount(part));

    private CreateNetworkRequest? SpecOf(Value planned) =>
        NetworkSpecs.Read(Client).Find(planned["name"].AsText, planned["target_node"].AsText ?? Client.GetVersion().Value.Node);

    private string[] PortsOfVms(ImmutableArray<string>? rules)
    {
        ImmutableArray<VmSummary> vms = rules is { IsEmpty: false } ? Client.ListVms().Value : [];
        return [.. (rules ?? []).Where(rule => vms.Any(vm => GuestPattern.IsNicOf(PortRule.TargetOf(rule), vm.Name)))];
    }
}
