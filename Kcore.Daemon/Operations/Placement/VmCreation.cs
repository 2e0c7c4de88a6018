using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Seed;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Placement;

/// <summary>Leads a request for a VM to the node that has the VM or gets it. Moves a VM whose manifest names another node.</summary>
internal sealed class VmCreation(
    LocalNode self, CatalogHub catalog, TargetNode target, TargetChoice choice, VmApply apply, MoveTasks moves, VmReports reports,
    NodeProxy proxy, VmDirectories directories)
{
    public async Task ServeAsync(ApiCall call, CreateVmRequest asked, ApplyOptions options)
    {
        using Reservation reservation = choice.Reservations.Begin(options.IsDryRun);
        CreateVmRequest body = await PlacedAsync(call, GuestPassword.Hashed(asked), options, reservation);
        NodeId? wanted = target.Other(body.TargetNode) ?? (string.IsNullOrWhiteSpace(body.TargetNode) ? null : self.Id);
        NodeId? present = options.Updates ? reports.PlaceOf(body.Name, wanted) : null;

        // A VM that moves gets its changes on the new node, so both nodes read the request.
        VmSetting.CheckKnown(body, present ?? self.Id, catalog.Current.Current);
        VmSetting.CheckKnown(body, wanted ?? self.Id, catalog.Current.Current);
        if ((present ?? wanted ?? self.Id) is var node && node != self.Id)
        {
            await proxy.ForwardAsync(call.Http, node, $"VM '{body.Name}'", body, ApiJson.Default.CreateVmRequest);
            return;
        }

        var request = VmRequest.Check(body, call.Caller?.ForPaths);
        NodeId? destination = present == self.Id && wanted != self.Id ? wanted : null;
        VmReceipt? changes = options.Updates
            ? await apply.UpdateAsync(body, request, options with { IsDryRun = options.IsDryRun || destination is not null }, call.Token)
            : null;
        await ProgressLines.ServeAsync(call.Http, async lines => await (changes is null
            ? apply.CreateAsync(body, request, options, lines.WriteAsync, call.Token)
            : lines.WriteAsync(new VmProgress { Vm = destination is { } to ? await MoveAsync(call, body, to, changes, options.IsDryRun, lines) : changes })));
    }

    /// <summary>Returns a request that names the node instead of <see cref="CreateVmRequest.AnyNode"/>. A VM that exists stays where it is.</summary>
    private async Task<CreateVmRequest> PlacedAsync(ApiCall call, CreateVmRequest body, ApplyOptions options, Reservation reservation)
    {
        CreateVmRequest plain = body with { AnyNode = null };

        // A witness, and a VM that is kept apart, need a choice in any case, unless the caller is going to send the disks to this node.
        bool isOpen = string.IsNullOrWhiteSpace(body.TargetNode) && call.Caller?.ForwardedBy is null && !options.IsDiskPlanned;
        bool isPassedOn = isOpen && self.IsWitness, takesAny = isPassedOn || body.AnyNode == true;
        if (!takesAny && !(isOpen && !string.IsNullOrWhiteSpace(body.Apart)))
        {
            return plain;
        }

        var request = VmRequest.Check(body, call.Caller?.ForPaths);
        if (reports.PlaceOf(request.Name, preferred: null) is { } place)
        {
            return isPassedOn && !options.Updates ? plain with { TargetNode = place.ToString() } : plain;
        }

        // A VM continues with the disk that this node has for it. The address of a device means another device on another host.
        if (!takesAny && (body.Devices is { IsDefaultOrEmpty: false } || OwnFiles.HasData(directories.Of(request.Name))))
        {
            return plain;
        }

        string dryRun = Routes.Vms + (options.IsDryRun ? call.Http.Request.QueryString.Value : "?dryRun=true");
        Task CheckAsync(NodeId node) => node == self.Id
            ? apply.CreateAsync(plain, request, options with { IsDryRun = true }, _ => Task.CompletedTask, call.Token)
            : proxy.SendAsync(node, HttpMethod.Post, dryRun, plain, ApiJson.Default.CreateVmRequest, ApiJson.Default.VmProgress, call.Caller, call.Token);

        NodeId id = await choice.ChooseForNewAsync(request, takesAny ? null : self.Id, reservation, CheckAsync, call.Caller, call.Token);
        return plain with { TargetNode = id.ToString() };
    }

    /// <summary>All other changes are made on the new node, because a change may start or stop the VM.</summary>
    /// <param name="changes">The result of a dry run of these changes.</param>
    private async Task<VmReceipt> MoveAsync(ApiCall call, CreateVmRequest body, NodeId to, VmReceipt changes, bool dryRun, ProgressLines lines)
    {
        (string vm, MoveVmRequest move) = ($"{changes.Vm.Name}@{self.Id}", new MoveVmRequest { To = to.ToString() });
        VmReceipt? moved = null;
        if (dryRun)
        {
            await moves.TryAsync(vm, move, call.Caller, call.Token);
        }
        else
        {
            await moves.MoveAsync(vm, move, call.Caller, p => (moved = p.Vm ?? moved) is null ? lines.WriteAsync(p) : Task.CompletedTask, call.Token);
            if (!changes.Fields.IsEmpty)
            {
                ApiJson json = ApiJson.Default;
                string update = $"{Routes.Vms}?update=true";
                moved = (await proxy.SendAsync(to, HttpMethod.Post, update, body, json.CreateVmRequest, json.VmProgress, call.Caller, call.Token)).Vm;
            }
        }

        return (moved ?? changes) with { Verb = "updated", Fields = [.. changes.Fields, "targetNode"] };
    }
}
