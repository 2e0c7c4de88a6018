using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Finds the VMs that QEMU emulates, because the host has no usable KVM.</summary>
internal sealed class KvmCheck(VmTable table) : IFindingSource
{
    private const string Cause = "the VMs are emulated, so they run 10 to 30 times slower";
    private const string Advice = "Enable virtualization in the firmware of the host, and restart them";

    public IEnumerable<Finding> Findings =>
        table.Current.Current.Records.Values.Where(v => v is { IsHere: true, Hypervisor: HypervisorKind.QemuTcg }).Select(v => v.Name).ToArray() is [_, ..] vms
            ? [FindingKinds.VmsEmulated.For(Cause, Remedy.Run("lscpu")).WithAdvice(Advice, '.') with { Vms = vms }]
            : [];
}
