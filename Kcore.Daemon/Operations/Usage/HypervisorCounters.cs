using System.Collections.Immutable;
using System.Text.Json;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>What QEMU has counted for a guest since its start.</summary>
/// <param name="At">As <see cref="UsageReading.At"/>.</param>
/// <param name="Threads">The threads of the vCPUs.</param>
internal sealed record QemuCounters(TimeSpan At, ImmutableArray<DriveCounters> Drives, ImmutableArray<int> Threads);

/// <summary>Asks the hypervisors for their counters. One that hangs gets no further question, and delays a caller only briefly.</summary>
internal sealed class HypervisorCounters(VmTable vms, LocalVms locals, TimeProvider time)
{
    private static readonly TimeSpan Wait = TimeSpan.FromMilliseconds(500);

    /// <summary>The pause after a failure. Commands would otherwise fill the queue of a QEMU that hangs.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMinutes(2);

    private readonly Lock _turn = new();

    /// <summary>The key is the connection, so that a restarted VM inherits nothing.</summary>
    private ImmutableDictionary<IVmMonitor, Question> _questions = [];

    /// <summary>Returns null if the hypervisor has not answered, or is not QEMU.</summary>
    public QemuCounters? Of(LocalVm vm) => vm.Monitor is null ? null : _questions.GetValueOrDefault(vm.Monitor)?.Latest;

    public async Task RefreshAsync(CancellationToken token)
    {
        IEnumerable<QmpMonitor> running = vms.Current.Current.Records.Values.Where(vm => vm.IsHere)
            .Select(vm => locals.Of(vm).Monitor).OfType<QmpMonitor>();
        lock (_turn)
        {
            _questions = running.ToImmutableDictionary(monitor => (IVmMonitor)monitor, Renewed);
        }

        await TimeLimit.TryAsync(Task.WhenAll(_questions.Values.Select(question => question.Answer)).WaitAsync, Wait, time, token);
    }

    private Question Renewed(QmpMonitor monitor)
    {
        Question? last = _questions.GetValueOrDefault(monitor);
        bool isDue = last is null || (last.Answer.IsCompleted && (last.Latest is not null || time.GetElapsedTime(last.AskedAt) > Pause));
        return isDue ? new Question(AskAsync(monitor, last?.Latest?.Threads), last?.Latest, time.GetTimestamp()) : last!;
    }

    private async Task<QemuCounters?> AskAsync(QmpMonitor monitor, ImmutableArray<int>? threads)
    {
        try
        {
            threads ??= ThreadsIn(await monitor.ExecuteAsync("query-cpus-fast", null, CancellationToken.None));
            DriveCounters[] drives = await monitor.Blocks.CountersAsync(CancellationToken.None);
            return new QemuCounters(time.GetElapsedTime(0), [.. drives], threads.Value);
        }
        catch (Exception e) when (e is IOException or InvalidOperationException or KeyNotFoundException or FormatException)
        {
            // The last three mean an answer of another form. A guest that has taken over its hypervisor can send one.
            return null;
        }
    }

    private static ImmutableArray<int> ThreadsIn(JsonElement cpus) =>
        [.. cpus.EnumerateArray().Select(cpu => cpu.GetProperty("thread-id").GetInt32()).Distinct()];

    private sealed record Question(Task<QemuCounters?> Answer, QemuCounters? Before, long AskedAt)
    {
        public QemuCounters? Latest => Answer.IsCompletedSuccessfully ? Answer.Result : Before;
    }
}
