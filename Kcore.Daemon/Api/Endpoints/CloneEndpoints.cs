using Kcore.Contracts;
using Kcore.Daemon.Api.Access;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Events;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Seed;
using Kcore.Gossip;
using Kcore.Transfers.Clones;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>Clones a VM, in a task of the node that gets the clone.</summary>
internal sealed class CloneEndpoints(
    LocalNode self, CatalogHub catalog, VmReports reports, TargetNode target, NodeProxy proxy, TaskBoard tasks,
    TransferWorkers workers, NamedObjects objects) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Post<CopyVmRequest, VmProgress>(Operator, "/v1/vms/{name}/copy", "copyVm",
            "Clones a VM in a task, by default on its node. `settings` has what differs from the original.")
            .Writes(CloneAsync),
    ];

    /// <exception cref="RefusedException">InvalidArgument or PermissionDenied.</exception>
    private static CreateVmRequest SettingsOf(CopyVmRequest request, string name, PathCaller? caller)
    {
        CreateVmRequest settings = request.Settings ?? new CreateVmRequest { Name = name };
        if (settings.Name?.Trim() != name || settings is not { TargetNode: null, AnyNode: null, Disks: null })
        {
            throw Errors.Invalid("the settings of a clone must have its name, and neither a node nor disks");
        }

        // The worker of such a caller runs as root.
        if (caller is null && (settings.Isos ?? []).Any(iso => iso.Image?.StartsWith('/') == true))
        {
            throw Errors.Denied("only root can use a file of another node as the ISO file of a clone");
        }

        return GuestPassword.Hashed(settings) with { Name = name, DesiredState = request.Stopped == true ? "stopped" : settings.DesiredState };
    }

    /// <summary>An older node would ignore the settings of the original that it does not know, and its firewall groups.</summary>
    private async Task CheckKeepsSettingsAsync(NodeId node, string original, string name, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        if (VmSetting.All.Any(row => row.Needs is { } feature && now.Lacks(node, feature))
            && await objects.FindVmAsync(original, token) is { Spec: { } settings })
        {
            settings = settings with { InheritedGroups = CloneGroups.For([.. now.View.Groups.Select(g => g.Spec)], settings, name) };
            foreach (Feature feature in VmSetting.FeaturesFor(VmSetting.Wanted(VmSpec.Default, settings)))
            {
                now.Require(feature, $"a clone of VM '{original}' would lose a setting", node);
            }
        }
    }

    private async Task CloneAsync(ApiCall call, CopyVmRequest request)
    {
        string original = call.Name, name = ObjectName.Check(request.Name, "VM");
        string source = string.IsNullOrWhiteSpace(request.Snapshot) ? original : $"{original}/{ObjectName.Check(request.Snapshot, "snapshot")}";
        NodeId home = reports.Locate(original).Node;
        NodeId node = string.IsNullOrWhiteSpace(request.TargetNode) ? home : target.Other(request.TargetNode) ?? self.Id;

        // Unless the user has named a node, the job may choose another one to keep the clone apart.
        string? named = string.IsNullOrWhiteSpace(request.TargetNode) ? null : node.ToString();
        if (node != self.Id)
        {
            VmSetting.CheckKnown(request.Settings ?? new CreateVmRequest { Name = name }, node, catalog.Current.Current);
            await CheckKeepsSettingsAsync(node, original, name, call.Token);
            await proxy.ForwardAsync(call.Http, node, $"VM '{name}'", request with { TargetNode = named }, ApiJson.Default.CopyVmRequest);
            return;
        }

        PathCaller? caller = call.Caller?.ForPaths;
        CreateVmRequest settings = SettingsOf(request, name, caller) with { TargetNode = named };
        var order = new WorkerOrder { Cloning = new CloneJob(source, settings) { AllowSpoofing = request.AllowSpoofing } };
        var grant = new JobGrant(EventActors.Current, [original, name])
        {
            Owner = caller is var (user, group) ? (user, group) : default,
            ChangesNetworks = request.Settings?.Nics is not null,
        };
        await call.FollowAsync(tasks.Start(new TaskPlan("copy", name, $"clone VM {source} to {name}", async (task, token) =>
        {
            task.Report(new VmProgress { State = "Copying" });
            task.Keep(new VmProgress { Vm = (await workers.RunAsync(order, grant, task, token)).Vm });
        })));
    }
}
