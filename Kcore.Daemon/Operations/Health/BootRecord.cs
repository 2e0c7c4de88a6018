using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Notices that the host has restarted while the daemon ran, as after a power cut. A shutdown stops the daemon first.</summary>
internal sealed class BootRecord(LocalNode self, StateDatabase database, EventLog events, TimeProvider time)
{
    /// <summary>Has the id of the boot for as long as the daemon runs.</summary>
    private const string Key = "running-boot";

    private readonly MetaStore _meta = new(database);

    public async Task RunAsync(CancellationToken token)
    {
        // A start must not wait for the disk.
        await Task.Yield();
        if (_meta.Text(Key) is { } boot && boot != Host.Current.BootId)
        {
            events.Add(
                EventTypes.HostStartedUncleanly, $"node {self.Name} has started after a power cut or a crash of its host",
                self.Id.ToString());
        }

        Store(Host.Current.BootId);
        await Task.Delay(Timeout.InfiniteTimeSpan, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Store(null);
    }

    private void Store(string? boot)
    {
        try
        {
            _meta.Set((Key, boot));
        }
        catch (StorageException)
        {
            // A full disk has a finding of its own.
        }
    }
}
