using Kcore.Contracts;

namespace Kcore.Client;

// USB devices, PCI devices and whole disks of hosts.
public sealed partial class KcoreClient
{
    /// <param name="targetNode">Null lists the devices of all nodes.</param>
    public Reply<DeviceReport> ListDevices(string? targetNode = null) => Get(Routes.Devices.With("targetNode", targetNode), Json.DeviceReport);

    public Reply<DeviceInfo> AttachDevice(string vm, VmDeviceRequest request) =>
        Post(Paths.Vm(vm) + Routes.VmDevices, Body(request, Json.VmDeviceRequest), Json.DeviceInfo);

    /// <param name="device">As <see cref="VmDeviceRequest.Id"/>.</param>
    public Reply<DeviceInfo> DetachDevice(string vm, string device) => Delete((Paths.Vm(vm) + Routes.VmDevices).With("id", device), Json.DeviceInfo);
}
