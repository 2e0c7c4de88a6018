using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>Keeps a guest paused while another node may run its VM.</summary>
internal interface IRunPermit
{
    /// <summary>Returns why the guest may not run at the moment. Null if no other node can have started the VM.</summary>
    /// <param name="hypervisor">The process that has the guest.</param>
    string? Obstacle(VmRecord vm, RunningProcess? hypervisor);
}
