using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Drivers;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>Adds, operates and removes the devices of a running guest.</summary>
internal sealed class GuestDevices(TimeProvider time)
{
    // The devices that have a name, as children in QEMU's tree of objects.
    private const string List = "qom-list";

    /// <summary>A guest with an operating system releases a device within a second. While it boots, it does not react.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>The devices that the guest was asked to release.</summary>
    private readonly HashSet<string> _asked = new(StringComparer.Ordinal);

    /// <summary>Returns the names of the devices that a guest has.</summary>
    public static async Task<ImmutableHashSet<string>> ListAsync(QmpMonitor guest, CancellationToken token) => Names(await guest.ExecuteAsync(List, Arguments(), token));

    /// <returns>Why the guest does not have the disk. Null if it has.</returns>
    public static async Task<string?> PlugAsync(QmpMonitor guest, PluggedDisk disk, CancellationToken token)
    {
        try
        {
            // An earlier attempt may have been interrupted.
            await guest.Blocks.RemoveAsync(disk.Id, token);
            await guest.ExecuteAsync("blockdev-add", HotPlug.Node(disk), token);
            await guest.ExecuteAsync("device_add", HotPlug.Device(disk), token);
            return null;
        }
        catch (MonitorRefusedException e)
        {
            await guest.Blocks.TryRemoveAsync(disk.Id, token);
            return e.Message;
        }
    }

    /// <param name="hasVhost">As for <see cref="HotPlug.Backend"/>.</param>
    public static async Task PlugAsync(QmpMonitor guest, VmLaunchNic nic, bool hasVhost, CancellationToken token)
    {
        await guest.ExecuteAsync("netdev_add", HotPlug.Backend(nic, hasVhost), token);
        if (nic.IsLinkDown == true)
        {
            await GuestLinks.SetAsync(guest, nic.Id, isUp: false, token);
        }

        await guest.ExecuteAsync("device_add", HotPlug.Device(nic), token);
    }

    /// <summary>Makes the hypervisor close the device on the host. Does nothing if it is not open.</summary>
    public static Task CloseTapAsync(QmpMonitor guest, string id, CancellationToken token) =>
        guest.TryAsync("netdev_del", new JsonObject { ["id"] = id }, token);

    /// <summary>Replaces the content of a CD drive, even if the guest has locked it.</summary>
    /// <param name="path">Null leaves the drive empty.</param>
    public static async Task InsertAsync(QmpMonitor guest, int drive, string? path, CancellationToken token)
    {
        string id = GuestHardware.Drive(drive);
        await guest.ExecuteAsync("eject", new JsonObject { ["id"] = id, ["force"] = true }, token);
        if (path is not null)
        {
            await guest.ExecuteAsync(
                "blockdev-change-medium", new JsonObject { ["id"] = id, ["filename"] = path, ["format"] = "raw", ["read-only-mode"] = "read-only" }, token);
        }
    }

    /// <param name="key">A QKeyCode of qapi/ui.json.</param>
    public static Task PressAsync(QmpMonitor guest, string key, CancellationToken token) =>
        guest.ExecuteAsync("send-key", new JsonObject { ["keys"] = new JsonArray(new JsonObject { ["type"] = "qcode", ["data"] = key }) }, token);

    /// <summary>Asks the guest to release a device, and waits a moment. Later calls for the same device do not wait.</summary>
    /// <param name="isPresent">Whether the guest has the device.</param>
    /// <returns>Why the guest still has the device. Null if it is gone.</returns>
    public async Task<string?> ReleaseAsync(QmpMonitor guest, string id, bool isPresent, CancellationToken token)
    {
        if (isPresent)
        {
            // Refused while an earlier request is in progress.
            await guest.TryAsync("device_del", new JsonObject { ["id"] = id }, token);
            bool isReleased = _asked.Add(id)
                ? await TimeLimit.TryAsync(t => guest.UntilAsync(List, d => !Names(d).Contains(id), t, Arguments()), Timeout, time, token)
                : !(await ListAsync(guest, token)).Contains(id);
            if (!isReleased)
            {
                return "the guest has not released it yet; it does not react while it boots";
            }
        }

        _asked.Remove(id);
        return null;
    }

    private static JsonObject Arguments() => new() { ["path"] = "/machine/peripheral" };

    private static ImmutableHashSet<string> Names(JsonElement devices) => [.. devices.EnumerateArray().Select(d => d.GetProperty("name").ToString())];
}
