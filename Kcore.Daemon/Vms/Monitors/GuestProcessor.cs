using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>Asks a hypervisor which features of the processor its guest gets. They depend on the processor, the kernel, QEMU and the machine type.</summary>
internal static class GuestProcessor
{
    /// <returns>The names that QEMU uses. Null if QEMU does not list them, as on arm64.</returns>
    public static async Task<ImmutableArray<string>?> FeaturesAsync(QmpMonitor guest, CancellationToken token)
    {
        try
        {
            JsonObject arguments = new() { ["type"] = "static", ["model"] = new JsonObject { ["name"] = "host" } };
            JsonElement features = (await guest.ExecuteAsync("query-cpu-model-expansion", arguments, token)).GetProperty("model").GetProperty("props");

            // The names with "vmx-" are details of nested virtualisation, which KVM emulates differently in each version. The feature "vmx" itself is
            // compared.
            return
            [
                .. features.EnumerateObject().Where(f => f.Value.ValueKind == JsonValueKind.True && !f.Name.StartsWith("vmx-", StringComparison.Ordinal))
                    .Select(f => f.Name).Order(StringComparer.Ordinal),
            ];
        }
        catch (MonitorRefusedException)
        {
            return null;
        }
    }
}
