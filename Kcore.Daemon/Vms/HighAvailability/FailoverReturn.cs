using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Undoes a failover whose replica was damaged before it could become the disk. No guest has run since, so the former owner still has
/// every write.
/// </summary>
internal sealed class FailoverReturn(LocalNode self, VmOwnership ownership, VmNics own, MoveService nics)
{
    /// <summary>Idempotent. The former owner then finds its name in the row, and goes on with its own disks.</summary>
    /// <param name="row">From a confirmed read of the Raft log. It names this node as the owner.</param>
    /// <returns>False if the former owner does not answer, or has no files of the VM any more.</returns>
    /// <exception cref="RefusedException">The call must be repeated.</exception>
    public async Task<bool> TryAsync(VmRecord vm, ProtectionFact row, CancellationToken token)
    {
        if (row.IsComplete || await ownership.AskAsync(row.Copy, vm.Id, token) is not { Phase: VmPhase.Standby })
        {
            return false;
        }

        foreach (NicInfo nic in own.Of(vm).OfType<NicInfo>())
        {
            await nics.MoveAsync(nic.Network, nic.Name, new MoveNicRequest { To = row.Copy.ToString() }, token);
        }

        ProtectionFact returned = row with { Owner = row.Copy, Copy = self.Id };
        await ownership.ProposeAsync(new ConsensusCommand.PutProtection(returned, row.ChangedIndex), token);
        return true;
    }
}
