using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;
using Kcore.Gossip;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of USB devices, PCI devices and whole disks.</summary>
internal sealed class DeviceEndpoints(VmRoutes vmRoutes, DeviceService devices, CatalogHub catalog, NodeSurvey survey, TargetNode target, LocalNode self)
    : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<DeviceReport>(Admin, "/v1/devices?targetNode&local!", "listDevices",
            "Lists the USB devices, PCI devices and whole disks of all nodes, or of one. `state` says whether a VM can get a device, and `reason` why not.")
            .Answers(ListAsync),
        Post<VmDeviceRequest, DeviceInfo>(Admin, "/v1/vms/{name}/devices", "attachDevice",
            "Gives a VM a device of its host. A running guest gets a USB device at once, and others at its next start.")
            .Answers((call, request) => devices.AttachAsync(call.Name, request, call.Token)).Through(vmRoutes.OwnerAsync),
        Delete<DeviceInfo>(Admin, "/v1/vms/{name}/devices?id", "detachDevice",
            "Returns a device to the host. Its state is `Detaching` while the guest has it.")
            .Answers(call => devices.DetachAsync(call.Name, call.Text("id"), call.Token))
            .Through(vmRoutes.OwnerAsync).Causes(EventTypes.VmDeviceDetached),
    ];

    private async Task<DeviceReport> ListAsync(ApiCall call)
    {
        string? node = call.Text("targetNode");
        NodeId? only = call.Flag("local") ? self.Id : string.IsNullOrWhiteSpace(node) ? null : target.Other(node) ?? self.Id;
        ImmutableArray<NodeReply<DeviceReport>> replies = await survey.AskAsync(
            catalog.Current.Current.Surveyed.Where(member => only is null || member.Id == only),
            Routes.Devices + "?local=true",
            ApiMessage.JsonOf<DeviceReport>(),
            _ => Task.FromResult(new DeviceReport(devices.List(), [])),
            call.Caller,
            call.Token);
        return new DeviceReport(
            [
                .. replies.SelectMany(reply => reply.Answer?.Devices ?? [])
                    .OrderBy(d => d.Node, StringComparer.Ordinal).ThenByDescending(d => d.Kind, StringComparer.Ordinal)
                    .ThenBy(d => d.Id, StringComparer.Ordinal),
            ],
            [.. replies.Select(reply => reply.Failure).OfType<string>()]);
    }
}
