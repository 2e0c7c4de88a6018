using System.Collections.Concurrent;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Placement;

/// <summary>
/// Live-migrates the protected VMs that have lost their LAN, one at a time. Those that cannot migrate fail over, all at once.
/// <see cref="LanRule"/> decides.
/// </summary>
internal sealed class LanFollowing(
    LocalNode self, ICatalog catalog, Detours detours, VmTable table, LocalVms locals, AutomaticSteps steps, VmMigrations moves, IVmMover mover,
    ProtectionService protection, VmFailover failover, TimeProvider time, ILogger logger)
    : Reconciler<LanMove>("the LANs of protected VMs", time, logger), IDisposable
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly LanRule _rule = new(self.Id, detours.IsCut);
    private readonly SemaphoreSlim _migrating = new(1);

    /// <summary>
    /// The migrations that have begun and failed. The failover completes such a step, so it does not wait for the pause.
    /// </summary>
    private readonly ConcurrentDictionary<UInt128, (string Cause, TimeSpan At)> _failed = [];

    /// <summary>The result of the last turn.</summary>
    private volatile LanMove[] _due = [];

    protected override int AtOnce => int.MaxValue;

    public void Dispose() => _migrating.Dispose();

    protected override object KeyOf(LanMove step) => step.Vm.Id;

    protected override IEnumerable<LanMove> Plan(Watch read)
    {
        foreach (UInt128 vm in _failed.Where(failure => Now - failure.Value.At >= StepRule.Pause).Select(failure => failure.Key))
        {
            _failed.TryRemove(vm, out _);
        }

        CatalogSnapshot now = read.Read(catalog.Current, _rule.HasFault);
        _due = [.. _rule.Next(table.Current.Current.Records.Values, now, Now).Where(move => MayMove(move.Vm))];
        if (_rule.IsWatching)
        {
            read.Within(PollInterval);
        }

        return _due;
    }

    protected override async Task<StepFailure?> DoAsync(LanMove step, CancellationToken token)
    {
        bool hasFailed = _failed.TryGetValue(step.Vm.Id, out (string Cause, TimeSpan At) failure);
        string? obstacle = hasFailed ? failure.Cause : await TryMigrateAsync(step, token);
        if (obstacle is null || !IsStillDue(step))
        {
            return null;
        }

        string? refusal = await TryFailOverAsync(step, obstacle, token);
        string stays = $"VM {step.Vm.Name} cannot follow its LAN to node {step.To.Name}";
        return refusal is null ? null : new StepFailure($"{stays}: {obstacle}; it cannot fail over: {refusal}");
    }

    private bool MayMove(VmRecord vm) => locals.Of(vm).Status.Current.State == VmState.Running
        && (_failed.ContainsKey(vm.Id) || steps.WaitOf(vm.Id, StepReason.LanLost) == TimeSpan.Zero);

    /// <summary>The LAN can return while a step waits for other migrations, or for an answer.</summary>
    private bool IsStillDue(LanMove step) => Array.Exists(_due, move => move.Vm.Id == step.Vm.Id && move.To.Id == step.To.Id);

    /// <returns>Why the VM cannot migrate. Null if it has migrated, need not any more, or a user has cancelled the migration.</returns>
    private async Task<string?> TryMigrateAsync(LanMove step, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_migrating, token);
        if (!IsStillDue(step))
        {
            return null;
        }

        var request = new MoveVmRequest { To = step.To.Id.ToString() };
        string message = $"VM {step.Vm.Name} migrates to node {step.To.Name}, because {step.Cause}";
        Lazy<Task> recorded = new(() => steps.RecordAsync(step.Vm, StepReason.LanLost, message, token));
        try
        {
            // A move interrupts the replica. So the dry run comes first, and the step counts from its first progress, also if it fails.
            await moves.TryAsync(locals.Find(step.Vm.Name), step.To.Id, request, token);
            await mover.MoveAsync(step.Vm.Name, request, caller: null, _ => recorded.Value, token);
            return null;
        }
        catch (RefusedException e) when (e.Problem.Reason == Reasons.Cancelled)
        {
            await recorded.Value;
            return null;
        }
        catch (RefusedException e)
        {
            if (recorded.IsValueCreated)
            {
                _failed[step.Vm.Id] = (e.Message, Now);
            }

            return e.Message;
        }
    }

    /// <param name="obstacle">Why the VM cannot migrate.</param>
    /// <returns>Why the VM cannot fail over. Null if it has.</returns>
    private async Task<string?> TryFailOverAsync(LanMove step, string obstacle, CancellationToken token)
    {
        try
        {
            // The failover ends the guest, so all that can be known about its successor must be right.
            VmRecord vm = locals.FindReady(step.Vm.Name);
            VmCopyInfo? replica = protection.Describe(vm);
            if (replica is not { IsComplete: true })
            {
                return replica?.Reason ?? "it is not protected";
            }

            await failover.RunAsStepAsync(vm, RecordAsync).WaitAsync(token);
            return null;
        }
        catch (RefusedException e)
        {
            return e.Message;
        }

        Task RecordAsync()
        {
            _failed.TryRemove(step.Vm.Id, out _);
            string message =
                $"VM {step.Vm.Name} fails over to node {step.To.Name}, because {step.Cause}. It could not migrate: {obstacle}";
            return steps.RecordAsync(step.Vm, StepReason.LanLost, message, token);
        }
    }
}
