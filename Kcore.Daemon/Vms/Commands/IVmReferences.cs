using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Changes the objects of the cluster that refer to a VM by its name.</summary>
internal interface IVmReferences
{
    /// <summary>
    /// Gives firewall groups, forwarded ports, schedules and start orders the new name, and waits until the catalog shows it. Idempotent. An object keeps the
    /// old name if its change is refused, or if its node does not answer in time.
    /// </summary>
    /// <param name="vm">A VM in the phase <see cref="VmPhase.Renaming"/>.</param>
    Task RenameAsync(VmRecord vm, CancellationToken token);
}
