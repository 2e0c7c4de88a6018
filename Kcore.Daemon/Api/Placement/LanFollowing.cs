using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Protection;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Api.Placement;

/// <summary>Live-migrates the protected VMs that have lost their LAN, one at a time. <see cref="LanRule"/> decides.</summary>
internal sealed class LanFollowing(
    LocalNode self, ICatalog catalog, VmTable table, LocalVms locals, AutomaticSteps steps, VmMoves moves, IVmMover mover,
    TimeProvider time, ILogger logger)
    : Upkeep<LanMove>("the LANs of protected VMs", time, logger)
{
    private static readonly TimeSpan Look = TimeSpan.FromSeconds(1);

    private readonly LanRule _rule = new(self.Id);

    protected override object KeyOf(LanMove step) => step.Vm.Id;

    protected override IEnumerable<LanMove> Due(Watch read)
    {
        CatalogSnapshot now = read.Read(catalog.Current, _rule.HasFailedNetwork);
        if (_rule.HasFailedNetwork(now))
        {
            read.Within(Look);
        }

        return _rule.Next(table.Current.Current.Records.Values, now, Now).Where(move =>
            locals.Of(move.Vm).Status.Current.State == VmState.Running && steps.WaitOf(move.Vm.Id, StepReason.LanLost) == TimeSpan.Zero);
    }

    protected override async Task<StepFailure?> DoAsync(LanMove step, CancellationToken token)
    {
        var request = new MoveVmRequest { To = step.To.Id.ToString() };
        string message = $"VM {step.Vm.Name} migrates to node {step.To.Name}, because {step.Cause}";
        Lazy<Task> recorded = new(() => steps.RecordAsync(step.Vm, StepReason.LanLost, message, token));
        try
        {
            // A move interrupts the replica. So the dry run comes first, and the step counts from its first progress, also if it fails.
            await moves.TryAsync(step.Vm, step.To.Id, request, token);
            await mover.MoveAsync(step.Vm.Name, request, caller: null, _ => recorded.Value, token);
            return null;
        }
        catch (RefusedException e)
        {
            return new StepFailure($"VM {step.Vm.Name} cannot follow its LAN to node {step.To.Name}: {e.Message}");
        }
    }
}
