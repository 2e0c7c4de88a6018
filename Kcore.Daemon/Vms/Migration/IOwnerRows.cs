using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>The rows in the log that name the owners of VMs which are or were protected. A move must keep them true.</summary>
internal interface IOwnerRows
{
    /// <inheritdoc cref="HighAvailability.VmOwnership.MayHaveRow"/>
    bool MayHaveRow(VmRecord vm);

    /// <inheritdoc cref="HighAvailability.VmOwnership.CheckMoveAsync"/>
    Task CheckMoveAsync(VmRecord vm, CancellationToken token);

    /// <inheritdoc cref="HighAvailability.VmOwnership.HandOverAsync"/>
    Task HandOverAsync(VmRecord vm, NodeId from, NodeId to, CancellationToken token);
}
