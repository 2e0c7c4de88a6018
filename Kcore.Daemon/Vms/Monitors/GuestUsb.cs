using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Daemon.Vms.Drivers;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>Plugs USB devices of the host into a running guest. The daemon opens them, so the hypervisor needs no access to <c>/dev/bus/usb</c>.</summary>
internal static class GuestUsb
{
    /// <summary>Returns the name of a device in QMP. A device that is replugged or resets itself gets another node, and so another name.</summary>
    /// <param name="node">Such as <c>/dev/bus/usb/001/004</c>.</param>
    public static string IdOf(string node) => PassedDevices.UsbPrefix + string.Join('-', node.Split('/')[^2..]);

    /// <exception cref="IOException">QEMU refuses the controller, or does not answer.</exception>
    public static Task AddControllerAsync(QmpMonitor guest, int port, bool isImported, CancellationToken token) =>
        guest.ExecuteAsync("device_add", PassedDevices.Controller(port, isImported), token);

    /// <exception cref="IOException">The node cannot be opened, or QEMU refuses it.</exception>
    public static async Task PlugAsync(QmpMonitor guest, string node, CancellationToken token)
    {
        JsonElement added = await guest.ExecuteAsync("add-fd", new JsonObject(), token, file: node);
        long set = added.GetProperty("fdset-id").GetInt64();
        try
        {
            JsonObject device = new()
            {
                ["driver"] = "usb-host",
                ["id"] = IdOf(node),
                ["bus"] = $"{PassedDevices.UsbController}.0",
                ["hostdevice"] = $"/dev/fdset/{set}",
            };
            await guest.ExecuteAsync("device_add", device, token);
        }
        finally
        {
            // The device has a duplicate of the descriptor.
            await guest.TryAsync("remove-fd", new JsonObject { ["fdset-id"] = set }, token);
        }
    }

    /// <summary>Takes a device away at once, as pulling its cable does.</summary>
    public static Task UnplugAsync(QmpMonitor guest, string id, CancellationToken token) =>
        guest.ExecuteAsync("device_del", new JsonObject { ["id"] = id }, token);
}
