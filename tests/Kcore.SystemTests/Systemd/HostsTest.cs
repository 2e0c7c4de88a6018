namespace Kcore.SystemTests.Systemd;

/// <summary>
/// A test on booted hosts with the package. If it destroys them, they are a fixture of its class. Otherwise it is in <see cref="SharedHosts"/>.
/// </summary>
public abstract class HostsTest(InstalledCluster cluster) : IAsyncLifetime
{
    protected InstalledCluster Cluster { get; } = cluster;

    public async ValueTask InitializeAsync() => await Cluster.ReadyAsync();

    public async ValueTask DisposeAsync() => await Cluster.ThrowIfCrashedAsync();
}
