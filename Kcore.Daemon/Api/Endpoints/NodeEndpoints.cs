using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Dataplane.HostBridges;
using Kcore.Daemon.Operations.Departures;
using Kcore.Daemon.Operations.Drains;
using Kcore.Daemon.Operations.Networks;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of nodes.</summary>
internal sealed class NodeEndpoints(
    NodeReports reports, NodeRemovals removals, NodeDepartures departures, DrainTasks drains, MeshReports mesh, HostBridgeLoop bridges,
    LanBridgeRecords lanBridges, TargetNode target)
    : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<ImmutableArray<NodeSummary>>(Viewer, "/v1/nodes", "listNodes", "Lists the nodes.")
            .Answers(_ => reports.List()).Shows(Shown.All),
        Get<NodeDetail>(Viewer, "/v1/nodes/{name}", "getNode", "Describes the node with this name or id.")
            .Answers(call => reports.Describe(call.Name)).Shows(Shown.Node),
        Delete<ChangeReceipt>(Admin, "/v1/nodes/{name}?force!", "removeNode", "Removes another node permanently.")
            .Answers(call => removals.RemoveAsync(call.Name, call.Flag("force"), call.Token)),
        Post<DrainRequest, ChangeReceipt>(Admin, "/v1/node/drain?targetNode&dryRun!", "drainNode",
            "Makes a node refuse new NICs and pass on its vote. `undo` reverts this. With `move`, the `task` in the receipt moves its "
            + "VMs away or back. The warnings of a dry run name the VMs that cannot fail over while the node is off.")
            .Answers((call, request) =>
                drains.DrainAsync(call.Query["targetNode"], request, call.Flag("dryRun"), call.Caller, call.Token)),
        Post<LeaveRequest, ChangeReceipt>(Admin, "/v1/node/leave?targetNode", "leaveCluster", "Makes a node leave its cluster. `force` detaches its NICs.")
            .Answers((call, request) => departures.LeaveAsync(request, call.Token)).Through(target.Named("this command")),
        Post<ResetRequest, ChangeReceipt>(Admin, "/v1/node/reset", "resetNode", "Makes this node forget its cluster, and restarts its daemon.")
            .Answers((call, request) => departures.ResetAsync(request, call.Token)),
        Post<ChangeReceipt>(Admin, "/v1/node/confirm", "confirmNode", "Confirms that this node can still be reached after `moveHostIp`.")
            .Answers(call => bridges.ConfirmAsync(call.Token)),
        Post<ChangeReceipt>(Admin, "/v1/node/retry-bridge", "retryBridge", "Makes this node try again to move its address to the bridge of a LAN.")
            .Answers(_ => lanBridges.Retry()),
        Post<ChangeReceipt>(Admin, "/v1/node/wireguard-key", "rotateWireguardKey", "Replaces the WireGuard key of this node. `name` is the new public key.")
            .Answers(_ => mesh.Rotate()),
    ];
}
