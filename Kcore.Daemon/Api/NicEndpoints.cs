using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Vms;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using static Kcore.Daemon.Api.ApiMessage;

namespace Kcore.Daemon.Api;

/// <summary>Serves the routes of NICs.</summary>
internal sealed class NicEndpoints(NicService nics, MoveService moves, AddressReservations reservations, VmAdmission vms, TargetNode target, NodeProxy proxy, LocalNode self) : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Nics, context => Reply(
            context,
            context.Request.Query["owner"] is [{ Length: > 0 } owner]
                ? [.. nics.OwnedBy(owner).Where(n => context.Request.Query["network"] is not [{ } network] || n.Network == network)]
                : nics.List(context.Request.Query["network"]),
            ApiJson.Default.ImmutableArrayNicInfo));
        routes.MapPost(Routes.Nics, target.Serve("this NIC", Serve(ApiJson.Default.AttachNicRequest, ApiJson.Default.NicInfo, (_, request, token) => nics.AttachAsync(request, token))));
        routes.MapDelete(Routes.Nics + "/{network}/{name}", async context =>
        {
            string network = Value(context, "network"), name = Value(context, "name");
            vms.CheckFree(network, name, "detach");
            if (target.Other(NodeOf(network, name)) is { } other)
            {
                await proxy.ForwardAsync(context, other, $"NIC '{name}'");
                return;
            }

            await Reply(context, await nics.DetachAsync(network, name, context.Flag("keep"), context.RequestAborted), ApiJson.Default.ChangeReceipt);
        });
        routes.MapPatch(Routes.Nics + "/{network}/{name}", async context =>
        {
            string network = Value(context, "network"), name = Value(context, "name");
            SetNicRequest request = await Body(context, ApiJson.Default.SetNicRequest);
            vms.CheckFree(network, name, "set", $"kctl set vm {name} --vlans {TrunkRules.Read(request.Vlans)} --network {network}");
            await (target.Other(NodeOf(network, name)) is { } other
                ? proxy.ForwardAsync(context, other, $"NIC '{name}'", request, ApiJson.Default.SetNicRequest)
                : Reply(context, await nics.SetAsync(network, name, request, context.RequestAborted), ApiJson.Default.NicInfo));
        });
        routes.MapPost(Routes.Reservations, Serve(ApiJson.Default.ReserveNicRequest, ApiJson.Default.NicReservation, (_, request, token) => reservations.ReserveAsync(request, token)));
        routes.MapDelete(Routes.Reservations + "/{network}/{name}", Serve(
            ApiJson.Default.ChangeReceipt, (context, token) => reservations.EndAsync(Value(context, "network"), Value(context, "name"), token)));
        routes.MapPost(Routes.Nics + "/{network}/{name}" + Routes.Move, Serve(ApiJson.Default.MoveNicRequest, ApiJson.Default.MovedNic, (context, request, token) =>
        {
            vms.CheckFree(Value(context, "network"), Value(context, "name"), "move");
            return moves.MoveAsync(Value(context, "network"), Value(context, "name"), request, token);
        }));
    }

    /// <summary>Returns the node of a NIC. Null if this node has it, or if it is not clear which one is meant.</summary>
    private string? NodeOf(string network, string name)
    {
        string[] places = [.. nics.List(network).Where(n => n.Name == name).Select(n => n.Node)];
        return places is [var only] && only != self.Name ? only : null;
    }
}
