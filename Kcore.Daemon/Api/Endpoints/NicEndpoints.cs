using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of NICs.</summary>
internal sealed class NicEndpoints(NicService nics, MoveService moves, VmAdmission vms, TargetNode target, NodeProxy proxy, LocalNode self) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<ImmutableArray<NicInfo>>(Viewer, "/v1/nics?network&owner", "listNics",
            "Lists NICs. `owner` selects those of this node whose owner begins with the text. `state` is `Unknown` while a node does not answer.")
            .Answers(call => List(call.Query["network"], call.Text("owner"))).Shows(Shown.Guests),
        Post<AttachNicRequest, NicInfo>(Admin, "/v1/nics?targetNode", "attachNic", "Attaches a NIC, and answers when it is ready.")
            .Answers((call, request) => nics.AttachAsync(request, call.Token)).Through(target.Named("this NIC")),
        Patch<SetNicRequest,
        NicInfo>(Admin, "/v1/nics/{network}/{name}", "setNic", "Changes the VLANs or the owner of a NIC without a VM.")
            .Writes((call, request) => SetAsync(call, call.Value("network"), request)),
        Delete<ChangeReceipt>(Admin, "/v1/nics/{network}/{name}?keep!", "detachNic", "Detaches a NIC. `keep` reserves its address.")
            .Writes(call => DetachAsync(call, call.Value("network"))),
        Post<MoveNicRequest, MovedNic>(Admin, "/v1/nics/{network}/{name}/move", "moveNic", "Moves a NIC to another node.")
            .Answers((call, request) =>
            {
                vms.CheckFree(call.Value("network"), call.Name, "move");
                return moves.MoveAsync(call.Value("network"), call.Name, request, call.Token);
            }),
    ];

    private ImmutableArray<NicInfo> List(string? network, string? owner) =>
        owner is null ? nics.List(network) : [.. nics.OwnedBy(owner).Where(n => network is null || n.Network == network)];

    private async Task SetAsync(ApiCall call, string network, SetNicRequest request)
    {
        vms.CheckFree(network, call.Name, "set", request.Vlans is null ? null : TrunkRules.Read(request.Vlans));
        await (target.Other(NodeOf(network, call.Name)) is { } other
            ? proxy.ForwardAsync(call.Http, other, $"NIC '{call.Name}'", request, ApiJson.Default.SetNicRequest)
            : call.ReplyAsync(await nics.SetAsync(network, call.Name, request, call.Token)));
    }

    private async Task DetachAsync(ApiCall call, string network)
    {
        vms.CheckFree(network, call.Name, "detach");
        await (target.Other(NodeOf(network, call.Name)) is { } other
            ? proxy.ForwardAsync(call.Http, other, $"NIC '{call.Name}'")
            : call.ReplyAsync(await nics.DetachAsync(network, call.Name, call.Flag("keep"), call.Token)));
    }

    /// <summary>Returns the node of a NIC. Null if this node has it, or if it is not clear which one is meant.</summary>
    private string? NodeOf(string network, string name)
    {
        string[] places = [.. nics.List(network).Where(n => n.Name == name).Select(n => n.Node)];
        return places is [var only] && only != self.Name ? only : null;
    }
}
