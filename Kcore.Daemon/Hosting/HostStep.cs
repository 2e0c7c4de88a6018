using Microsoft.Extensions.Hosting;

namespace Kcore.Daemon.Hosting;

/// <summary>
/// An action at certain moments while the daemon starts and stops. All loops end after <see cref="StoppingAsync"/>.
/// </summary>
internal abstract class HostStep : IHostedLifecycleService
{
    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public virtual Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public virtual Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
