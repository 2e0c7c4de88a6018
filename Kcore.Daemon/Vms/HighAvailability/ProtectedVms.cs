using System.Collections.Concurrent;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>The protected VMs of this node.</summary>
internal sealed class ProtectedVms
{
    /// <summary>
    /// While this host was off, a user may have failed a VM over although it was degraded. So such a guest starts only when the log has
    /// named this node, or when the log is still silent after this time. Without a limit, protection would keep a VM off that no replica
    /// can replace.
    /// </summary>
    private static readonly TimeSpan Doubt = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<UInt128, ProtectedVm> _vms = [];
    private readonly TaskCompletionSource _daemonStop = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _areLeasesRevoked;

    public ProtectedVms(VmTable table)
    {
        foreach (VmRecord vm in table.Current.Current.Records.Values
            .Where(v => v is { IsHere: true, Protection: { IsDegraded: true, Peer: not null } }))
        {
            _vms[vm.Id] = new ProtectedVm(inDoubtUntil: Host.Uptime + Doubt);
            _vms[vm.Id].NoteDegrading(HaCause.DaemonStarted);
        }
    }

    /// <summary>Completes when the daemon begins to stop. Running guests are then degraded, and no replica begins to count.</summary>
    public Task DaemonStop => _daemonStop.Task;

    /// <summary>Set by <see cref="Fencing.RevokeLeases"/>, at the end of the stop.</summary>
    public bool AreLeasesRevoked
    {
        get => _areLeasesRevoked;
        set => _areLeasesRevoked = value;
    }

    public void BeginDaemonStop() => _daemonStop.TrySetResult();

    public ProtectedVm Of(VmRecord vm) => _vms.GetOrAdd(vm.Id, _ => new ProtectedVm());

    /// <inheritdoc cref="IRunPermit.Obstacle"/>
    public string? Obstacle(VmRecord vm, RunningProcess? hypervisor) => vm.Protection is null || Of(vm).MayRun(vm.Protection, hypervisor)
        ? null
        : Of(vm).Recovery.NewerDisk?.Text
            ?? "a replica of its disk is on another node, and the Raft log has not confirmed yet that the VM may run here "
            + "(kctl cluster status)";

    /// <summary>Forgets the VMs that have left this node.</summary>
    public void ForgetExcept(VmSet present)
    {
        foreach (UInt128 gone in _vms.Keys.Except(present.Records.Values.Where(v => v.IsHere).Select(v => v.Id)))
        {
            _vms.TryRemove(gone, out _);
        }
    }
}
