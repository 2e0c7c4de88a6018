namespace Kcore.Daemon.Vms.Migration;

/// <summary>The connections on which other nodes write the copies of their VMs. A move to the node of a copy must end them.</summary>
internal interface ICopyConnections
{
    /// <inheritdoc cref="HighAvailability.ReplicaStore.CloseAsync"/>
    Task CloseAsync(UInt128 id);
}
