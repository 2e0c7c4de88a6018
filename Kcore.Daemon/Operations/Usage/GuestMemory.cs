using System.Collections.Concurrent;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>Asks QEMU how much memory each running guest uses. It is a loop of its own, so that a slow hypervisor delays no measurement.</summary>
internal sealed class GuestMemory(VmTable vms, LocalVms locals, TimeProvider time, ILogger logger) : HostReconciler("the memory of the guests", time, logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(15);

    /// <summary>The pause after a failure. Commands would otherwise fill the queue of a QEMU that hangs, and it would not read urgent ones.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMinutes(10);

    /// <summary>The key is the connection, so that a restarted VM does not inherit a figure or a pause.</summary>
    private readonly ConcurrentDictionary<IVmMonitor, Reading> _readings = new();

    /// <returns>Null if the guest reports no figure.</returns>
    public long? UsedBy(LocalVm vm) => vm.Monitor is { } monitor ? _readings.GetValueOrDefault(monitor)?.UsedBytes : null;

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        HashSet<QmpMonitor> running =
        [
            .. vms.Current.Current.Records.Values.Where(vm => vm is { IsHere: true, Identity: not null }).Select(locals.Of)
                .Where(vm => vm.Status.Current.State == VmState.Running).Select(vm => vm.Monitor).OfType<QmpMonitor>(),
        ];
        foreach (IVmMonitor ended in _readings.Keys.Except(running))
        {
            _readings.TryRemove(ended, out _);
        }

        await Task.WhenAll(running.Where(IsDue).Select(monitor => ReadAsync(monitor, token)));
        read.Within(Interval);
    }

    private bool IsDue(QmpMonitor monitor) => _readings.GetValueOrDefault(monitor)?.FailedAt is not { } failed || Time.GetElapsedTime(failed) > Pause;

    private async Task ReadAsync(QmpMonitor monitor, CancellationToken token)
    {
        try
        {
            _readings[monitor] = new Reading(await BalloonStatistics.ReadUsedAsync(monitor, Time, token), FailedAt: null);
        }
        catch (IOException)
        {
            _readings[monitor] = new Reading(UsedBytes: null, Time.GetTimestamp());
        }
    }

    private sealed record Reading(long? UsedBytes, long? FailedAt);
}
