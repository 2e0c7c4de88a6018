using System.Text.Json.Nodes;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Monitors;

namespace Kcore.Daemon.Vms.Moves;

/// <summary>
/// Limits how often QEMU sends the memory of a running guest. Without KVM, versions before 9.0 miss writes to pages that a second pass has sent, and the guest crashes on its
/// new node. The source is the commit "physmem: Fix migration dirty bitmap coherency with TCG memory access" of QEMU.
/// </summary>
internal static class MemoryPasses
{
    /// <summary>The largest value of <c>downtime-limit</c>, in milliseconds.</summary>
    private const int LongestDowntime = 2_000_000;

    /// <summary>Call this before the command <c>migrate</c>.</summary>
    public static Task LimitAsync(QmpMonitor guest, HypervisorKind hypervisor, CancellationToken token) => DowntimeLimit(hypervisor, guest.Version) is { } milliseconds
        ? guest.ExecuteAsync("migrate-set-parameters", new JsonObject { ["downtime-limit"] = milliseconds }, token)
        : Task.CompletedTask;

    /// <returns>Null if QEMU may make as many passes as it needs.</returns>
    public static int? DowntimeLimit(HypervisorKind hypervisor, Version qemu) => (hypervisor, qemu.Major) switch
    {
        // These versions begin another pass when the rest could be sent within the limit, which never happens with 0. They pause the guest after the first pass.
        (HypervisorKind.QemuTcg, < 8) => 0,

        // With 0, this version would make passes until the guest changes nothing. With the largest limit, it pauses the guest during the first pass.
        (HypervisorKind.QemuTcg, 8) => LongestDowntime,
        _ => null,
    };
}
