namespace Kcore.Daemon.Vms.Drivers;

/// <summary>Finds the hypervisors and the firmware of the host.</summary>
internal interface ICapabilityProbe
{
    /// <inheritdoc cref="CapabilityProbe.ReadAsync"/>
    Task<HostCapabilities> ReadAsync(CancellationToken token);
}
