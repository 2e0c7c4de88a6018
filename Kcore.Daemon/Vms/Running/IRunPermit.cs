using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>Keeps a guest off or paused while another node may run its VM.</summary>
internal interface IRunPermit
{
    /// <summary>Finds the VMs that another cluster runs.</summary>
    LanTwins Twins { get; }

    /// <summary>Returns why the guest may not run at the moment. Null if no other node can have started the VM.</summary>
    /// <param name="hypervisor">The process that has the guest.</param>
    string? Obstacle(VmRecord vm, RunningProcess? hypervisor);

    /// <summary>Whether a start must wait, because the daemon has not read the log yet. The end of the wait wakes the VM.</summary>
    bool IsWaiting(VmRecord vm);

    /// <summary>Returns why a VM that the cluster has given up must be off. Null for all other VMs.</summary>
    /// <param name="read">Is notified when this node learns that the cluster has gone on without it.</param>
    string? WhyGivenUp(VmRecord vm, Watch? read = null);

    /// <summary>Returns the name of the node that has taken over a protected VM, or null.</summary>
    string? NewOwnerOf(VmRecord vm);
}
