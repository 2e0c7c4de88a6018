using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Kcore.Daemon.Vms.Drivers;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>
/// Plugs and unplugs the cables of a guest. The command names the backend: it then drops all frames, whatever the model of the NIC does, and the NIC loses its
/// carrier. QEMU has no option for this, and does not migrate the state of a backend.
/// </summary>
internal static class GuestLinks
{
    private const string IdOption = "id=";

    /// <summary>Idempotent. Skips the NICs that the guest does not have.</summary>
    /// <param name="arguments">The command line of the hypervisor. Null if it has ended.</param>
    public static async Task SetAsync(QmpMonitor guest, IReadOnlyList<string>? arguments, IEnumerable<VmLaunchNic> nics, CancellationToken token)
    {
        ImmutableHashSet<string>? devices = null;
        foreach (VmLaunchNic nic in nics.Where(n => n.IsLinkDown is not null))
        {
            devices ??= await GuestDevices.ListAsync(guest, token);
            string? backend = nic.Port is null ? BackendIn(arguments ?? throw new IOException("its hypervisor has ended"), nic)
                : devices.Contains(nic.Id) ? nic.Id
                : null;
            if (backend is not null)
            {
                await SetAsync(guest, backend, isUp: nic.IsLinkDown == false, token);
            }
        }
    }

    public static Task SetAsync(QmpMonitor guest, string backend, bool isUp, CancellationToken token) =>
        guest.ExecuteAsync("set_link", new JsonObject { ["name"] = backend, ["up"] = isUp }, token);

    /// <summary>A NIC without a port is named after its position at the start, which a later change of the record does not affect.</summary>
    private static string? BackendIn(IReadOnlyList<string> arguments, VmLaunchNic nic) => arguments
        .Select(argument => argument.Split(','))
        .FirstOrDefault(options => options is ["tap", ..] && options.Contains($"ifname={nic.Device}", StringComparer.Ordinal))
        ?.First(option => option.StartsWith(IdOption, StringComparison.Ordinal))[IdOption.Length..];
}
