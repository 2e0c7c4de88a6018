using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.HighAvailability;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>The risks of a failover that a user accepts.</summary>
/// <param name="Force">The replica may lack the latest writes.</param>
/// <param name="OwnerIsOff">The user has made sure that the silent node does not run the VM.</param>
internal sealed record FailoverConsent(bool Force, bool OwnerIsOff = false)
{
    /// <summary>Refuses a failover whose dry run has failed. No option ends a guest for a successor that may not start.</summary>
    /// <param name="obstacle">As <see cref="ReplicaAnswer.Obstacle"/>.</param>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckObstacle(string vm, string obstacle, bool isRunning)
    {
        if (isRunning || !Force)
        {
            throw Errors.Precondition(
                $"VM '{vm}' stays on its node, because {obstacle}", Remedy.ShowVm(vm), "if the VM is stopped, --force tries it anyway");
        }
    }

    /// <summary>Refuses a replica that does not count, unless the user accepts all risks.</summary>
    /// <param name="node">The node with the replica.</param>
    /// <param name="mayRunAlone">Whether the owner is silent, and needs no quorum to run the VM.</param>
    /// <param name="answering">The address of the owner, if its host answers pings. The error then suggests no failover.</param>
    /// <exception cref="RefusedException">The error names all missing options.</exception>
    public void Check(string vm, string node, ReplicaAge age, string owner, bool mayRunAlone, IPAddress? answering = null)
    {
        if (Force && (OwnerIsOff || !mayRunAlone))
        {
            return;
        }

        string?[] details =
        [
            mayRunAlone && answering is not null ? $"the host {owner} answers pings, so the VM probably runs there; start its kcored, or switch it off" : null,
            Force ? null : $"--force uses it nevertheless, and keeps what is left of the disk on node {owner}",
            OwnerIsOff || !mayRunAlone ? null : $"--owner-is-off confirms that the host {owner} is switched off; otherwise the VM would run twice",
        ];
        throw Errors.Precondition(
            age.Text(vm, node) + (mayRunAlone ? $", and node {owner} may still run the VM" : ""),
            (mayRunAlone, answering) switch
            {
                (false, _) => Remedy.Run($"kctl failover vm {vm} --force"),
                (_, null) => Remedy.Run($"kctl failover vm {vm} --force --owner-is-off"),
                _ => Remedy.Run($"ssh root@{answering} systemctl start kcored"),
            },
            [.. details.OfType<string>()]);
    }
}
