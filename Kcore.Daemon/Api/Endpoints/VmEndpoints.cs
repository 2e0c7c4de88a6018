using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Operations.Diagnosis;
using Kcore.Daemon.Operations.Placement;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using Microsoft.AspNetCore.Http;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes that create, show, change and delete VMs.</summary>
internal sealed class VmEndpoints(
    VmRoutes vmRoutes, VmCreation creation, VmService vms, LocalVms locals, VmReports reports, VmChanges settings, VmRename rename,
    VmNicService nics, VmDoctor doctor, BackupReports backups, SpecLists specs, CatalogHub catalog) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<ImmutableArray<VmSummary>>(Viewer, "/v1/vms", "listVms",
            "Lists the VMs of the cluster by name. `untilRestart` has the size of a running guest if that of the VM was changed. `protected` is false if "
            + "the VM should be protected, but is not now.")
            .Answers(_ => List()).Shows(Shown.Guests),
        Get<VmSpecReport>(Viewer, "/v1/vm-specs?local!", "listVmSpecs",
            "Lists the `spec` of all VMs, as `getVm` has it, with one request to each node.")
            .Answers(call => specs.ListAsync(call.Flag("local"), call.Caller, call.Token)).Shows(Shown.Specs),
        Post<CreateVmRequest, VmProgress>(Operator,
            "/v1/vms?dryRun!&update!&pull!&replaces&plannedNetwork*&plannedDisk!&plannedAddresses!&plannedBytes", "createVm",
            "Creates a VM. `update` changes an existing VM to match, and moves it if `targetNode` is another node. With `anyNode`, Kcore chooses the "
            + "node. A `password` is stored as `passwordHash`. A dry run does not check NICs on a `plannedNetwork`, nor the image with `plannedDisk`. "
            + "It then checks addresses only with `plannedAddresses`. `plannedBytes` lists the data on each disk, separated by commas. "
            + "With `pull`, a dry run downloads the image and the ISO files of a new VM into the cache. With `replaces`, it counts "
            + "the memory of that VM as free, and refuses a VM that could not start.")
            .Writes(CreateAsync)
            .OnlyWith("dryRun", "pull", "replaces", "plannedNetwork", "plannedDisk", "plannedAddresses", "plannedBytes").Shows(Shown.All),
        Get<VmDetail>(Viewer, "/v1/vms/{name}", "getVm",
            "Describes a VM. `NAME@NODE` selects one of two VMs with the same name. Viewers get no `userData` and no `passwordHash`.")
            .Answers(call => reports.Describe(locals.Find(call.Name))).Through(vmRoutes.OwnerAsync).Shows(Shown.Vm),
        Patch<SetVmRequest, VmReceipt>(Operator, "/v1/vms/{name}?dryRun!", "setVm",
            "Changes the given settings of a VM. `isos` sets the content of the CD drives. `allowSpoofing` changes all NICs, or with `network` one. "
            + "`vlans` changes the NIC on `network`, or the only one that can be a trunk. `link` changes at once. "
            + "`ip` changes the address of the NIC on `network`, or of the only one, from the next start. "
            + "`controller`, `bootDisk`, `nicModel` and `tpm` need a stopped imported VM. "
            + "`labels` adds or changes labels. `sshKeys` and `password` count from the next start. An empty `description` or `password` removes it.")
            .Answers((call, request) => settings.SetAsync(call.Name, request, call.Caller?.ForPaths, call.Token, call.Flag("dryRun")))
            .Through(vmRoutes.OwnerAsync),
        Delete<VmReceipt>(Operator, "/v1/vms/{name}?force!&keepDisk!", "deleteVm", "Deletes a VM. `force` also deletes a running one.")
            .Answers(call => vms.DeleteAsync(call.Name, call.Flag("force"), call.Flag("keepDisk"), call.Token))
            .Through(vmRoutes.OwnerAsync).Causes(EventTypes.VmDeleted),
        Post<RenameVmRequest, VmReceipt>(Operator, "/v1/vms/{name}/rename", "renameVm", "Renames a stopped VM.")
            .Answers((call, request) => rename.RunAsync(call.Name, request, call.Token))
            .Through(vmRoutes.OwnerAsync).Causes(EventTypes.VmRenamed),
        Get<VmPing>(Viewer, "/v1/vms/{name}/ping", "pingVm", "Tells whether the guest answers at its address within 1 s.")
            .Answers(call => reports.PingAsync(locals.Find(call.Name), call.Token)).Through(vmRoutes.OwnerAsync),
        Get<VmDiagnosis>(Viewer, "/v1/vms/{name}/doctor", "diagnoseVm", "Checks why a VM is unreachable or slow, within some seconds.")
            .Answers(call => doctor.RunAsync(locals.Find(call.Name), call.Token))
            .Through(ServeDoctorAsync).Shows(Shown.All),
        Post<VmNicRequest, NicInfo>(Operator, "/v1/vms/{name}/nics", "attachVmNic",
            "Attaches a NIC to a VM. Its state is `Waiting` while the guest does not have it. A repeated request returns the same NIC. "
            + "A new `macAddress` gives the VM a further NIC on a network.")
            .Answers((call, request) => nics.AttachAsync(call.Name, request, call.Token))
            .Through(vmRoutes.OwnerAsync).Causes(EventTypes.VmNicAttached),
        Delete<NicInfo>(Operator, "/v1/vms/{name}/nics/{nic}", "detachVmNic",
            "Detaches the NIC with this network, MAC, address or device. Its state is `Detaching` while the guest still has it.")
            .Answers(call => nics.DetachAsync(call.Name, call.Value("nic"), call.Token))
            .Through(vmRoutes.OwnerAsync).Causes(EventTypes.VmNicDetached),
    ];

    private ImmutableArray<VmSummary> List()
    {
        BackupCoverage coverage = backups.Coverage();
        return [.. reports.List().Select(vm => vm with { Backup = coverage.Of(vm.Name) })];
    }

    private Task ServeDoctorAsync(HttpContext context, RequestDelegate serve)
    {
        CatalogSnapshot now = catalog.Current.Current;
        (string name, NodeId node) = reports.Locate(ApiMessage.Value(context, "name"));
        return now.MemberOf(node)?.Status == MemberStatus.Dead
            ? ApiMessage.Reply(context, VmCheckRules.OfDeadNode(name, now.NameOf(node)), ApiJson.Default.VmDiagnosis)
            : vmRoutes.OwnerAsync(context, serve);
    }

    private Task CreateAsync(ApiCall call, CreateVmRequest request) => creation.ServeAsync(call, request, new ApplyOptions
    {
        IsDryRun = call.Flag("dryRun"),
        Updates = call.Flag("update"),
        Replaces = call.Text("replaces"),
        Pulls = call.Flag("pull"),
        IsDiskPlanned = call.Flag("plannedDisk"),
        AreAddressesPlanned = call.Flag("plannedAddresses"),
        PlannedNetworks = [.. call.Query["plannedNetwork"].OfType<string>()],
        PlannedBytes = [.. (call.Text("plannedBytes") ?? "").Split(',').Select(text => ApiQuery.Bytes("plannedBytes", text))],
    });
}
