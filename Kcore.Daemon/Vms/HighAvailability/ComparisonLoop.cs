using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <param name="Interval">From the end of one comparison of a VM to the next one.</param>
/// <param name="BytesPerSecond">The rate at which both nodes read.</param>
internal sealed record ComparisonRules(TimeSpan Interval, long BytesPerSecond)
{
    public static ComparisonRules Usual { get; } = new(TimeSpan.FromDays(7), 32 * ByteSize.MiB);
}

/// <summary>Compares the replicas of this node's VMs with their disks, slowly and one VM at a time. It finds damage that no label shows.</summary>
internal sealed class ComparisonLoop(
    VmTable table, LocalVms locals, ProtectedVms vms, ReplicaComparisons comparisons, ComparisonRules rules, ICatalog catalog,
    TimeProvider time, ILogger logger)
    : Reconciler<VmRecord>("the comparison of replicas", time, logger)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMinutes(1);

    protected override object KeyOf(VmRecord step) => step.Id;

    protected override IEnumerable<VmRecord> Plan(Watch read)
    {
        read.Within(rules.Interval < PollInterval ? rules.Interval : PollInterval);
        return table.Current.Current.Records.Values.Where(vm => vm is { Phase: VmPhase.Ready, Protection: { IsDegraded: false, Peer: not null } }
            && vms.Of(vm) is { Loss: null, DiskFault: null } known && Host.Uptime - known.Confirmation.At < ProtectionVerdict.Recent
            && locals.Of(vm) is { DiskMark.Error: null, Status.Current.State: not VmState.Paused }
            && known.SinceComparison(Time.GetUtcNow(), Host.Uptime) >= rules.Interval
            && !ReplicaSuccession.IsWanted(vm, catalog.Current.Current));
    }

    protected override async Task<StepFailure?> DoAsync(VmRecord step, CancellationToken token)
    {
        await comparisons.RunAsync(step, rules.BytesPerSecond, report: null, token);
        return null;
    }
}
