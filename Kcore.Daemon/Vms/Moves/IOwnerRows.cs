using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Moves;

/// <summary>The rows in the log that name the owners of VMs which are or were protected. A move must keep them true.</summary>
internal interface IOwnerRows
{
    /// <inheritdoc cref="Protection.VmOwnership.MayHaveRow"/>
    bool MayHaveRow(VmRecord vm);

    /// <inheritdoc cref="Protection.VmOwnership.CheckMoveAsync"/>
    Task CheckMoveAsync(VmRecord vm, CancellationToken token);

    /// <inheritdoc cref="Protection.VmOwnership.HandOverAsync"/>
    Task HandOverAsync(VmRecord vm, NodeId from, NodeId to, CancellationToken token);
}
