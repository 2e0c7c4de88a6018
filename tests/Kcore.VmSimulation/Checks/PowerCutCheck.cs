using Kcore.Daemon.Vms.Records;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Checks;

/// <summary>
/// Checks the status "protected" by its meaning. If a VM has had it for 15 s without a new fault, its host loses the power. The VM must
/// then run on another node, without a command and with every flushed write.
/// </summary>
internal sealed class PowerCutCheck(SimulatedCluster cluster, Promises promises)
{
    private const int SecondsToWaitForStatus = 35;

    /// <summary>Includes an election that an older fault has begun.</summary>
    private const int SecondsToFailOver = 75;

    /// <summary>The time for which a confirmation counts. An older fault must show in the status by then.</summary>
    private static readonly TimeSpan Quiet = TimeSpan.FromSeconds(15);

    /// <summary>Completes when no check is in progress. Faults wait for this before their repair.</summary>
    public Task Ended { get; private set; } = Task.CompletedTask;

    public bool HasRun { get; private set; }

    public bool IsAnyProtected => Protected.Any();

    private Scheduler Scheduler => cluster.Scheduler;

    private IEnumerable<(SimulatedNode Owner, VmRecord Vm)> Protected =>
        from node in cluster.Nodes
        where node.Hears(node) && !promises.IsRewound
        from vm in node.Records
        where Promises.IsProtected(node, vm)
        select (node, vm);

    /// <summary>Each flush of a failing drive is a new fault, because it fails by chance. A cut is new until it is detected.</summary>
    private bool IsFaultInProgress =>
        cluster.Nodes.Exists(node => cluster.Wiring.HasNewCut(node) || node.Machine.Volumes.Any(volume => volume.IsFailing));

    /// <summary>
    /// Does nothing if no VM is called protected for long enough. The caller gives no commands and causes no faults meanwhile.
    /// </summary>
    public Task TryAsync() => Ended = RunAsync();

    private async Task RunAsync()
    {
        TimeSpan needed = Quiet + Scheduler.Between(0.1, 5);
        Dictionary<(SimulatedNode Owner, UInt128 Vm), TimeSpan> since = [];
        (SimulatedNode Owner, VmRecord Vm)[] due = [];
        if (await Scheduler.UntilAsync(IsDue, SecondsToWaitForStatus))
        {
            (SimulatedNode owner, VmRecord vm) = Scheduler.Pick(due);
            await CutPowerAsync(owner, vm);
        }

        bool IsDue()
        {
            (SimulatedNode Owner, VmRecord Vm)[] all = IsFaultInProgress ? [] : [.. Protected];
            since = all.ToDictionary(p => (p.Owner, p.Vm.Id), p => since.GetValueOrDefault((p.Owner, p.Vm.Id), Scheduler.Now));
            bool isQuiet = Scheduler.Now - cluster.LastFaultAt >= needed;
            due = Array.FindAll(all, p => isQuiet && Scheduler.Now - since[(p.Owner, p.Vm.Id)] >= needed);
            return due.Length > 0;
        }
    }

    private async Task CutPowerAsync(SimulatedNode owner, VmRecord vm)
    {
        bool hasLastingFault = cluster.Wiring.HasCuts || cluster.Nodes.Exists(HasFault);
        owner.Machine.Note($"loses its power, because {vm.Name} is called protected");
        owner.Machine.PowerOff(isOrderly: false);
        promises.NoteHarm(owner);
        owner.IsKeptOff = true;
        HasRun = true;

        // A later step of an older fault is a second failure, which HA does not promise to survive.
        TimeSpan cutAt = Scheduler.Now;
        bool IsVoid() => cluster.LastFaultAt > cutAt || IsFaultInProgress || promises.IsRewound;
        bool IsTakenOver() => cluster.Nodes.Exists(node => node != owner && HasTakenOver(node, vm));
        if (!await Scheduler.UntilAsync(() => IsTakenOver() || IsVoid(), SecondsToFailOver))
        {
            Scheduler.Fail($"a VM was called protected, but does not survive a power cut of its host ({vm.Name} on {owner.Name})");
        }

        cluster.Coverage.Note(Situation.ProtectedVmSurvivesPowerCut, IsTakenOver());
        cluster.Coverage.Note(Situation.PowerCutFollowsLastingFault, IsTakenOver() && hasLastingFault);
        owner.IsKeptOff = false;
        owner.Start();
    }

    private static bool HasFault(SimulatedNode node) =>
        !node.Hears(node) || node.Side != 0 || node.IsFull || !node.CanStore || node.Machine.Mounts.Exists(volume => volume.IsFaulty);

    /// <summary>A VM that was off stays off.</summary>
    private bool HasTakenOver(SimulatedNode node, VmRecord vm) => promises.HasAllWrites(node.Id, vm.Id)
        && (!vm.IsWanted || node.Machine.Hypervisors.Exists(qemu => qemu.Vm == vm.Name && qemu.Runs));
}
