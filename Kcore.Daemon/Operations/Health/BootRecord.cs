using System.Globalization;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Notices that the host has restarted while the daemon ran, as after a power cut. A shutdown stops the daemon first.</summary>
internal sealed class BootRecord(LocalNode self, StateDatabase database, EventLog events, TimeProvider time)
{
    /// <summary>The detail of the event that has the last sign of life before the power cut.</summary>
    public const string SinceKey = "since";

    /// <summary>The time between two signs of life. Each costs a flush of the system drive.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    /// <summary>They have the id of the boot and the last sign of life for as long as the daemon runs.</summary>
    private const string BootKey = "running-boot", AliveKey = "running-at";

    private readonly MetaStore _meta = new(database);

    public async Task RunAsync(CancellationToken token)
    {
        // A start must not wait for the disk.
        await Task.Yield();
        if (_meta.Text(BootKey) is { } boot && boot != Host.Current.BootId)
        {
            string? alive = _meta.Text(AliveKey);
            events.Add(
                EventTypes.HostStartedUncleanly, $"node {self.Name} has started after a power cut or a crash of its host",
                self.Id.ToString(), details: alive is null ? [] : [(SinceKey, alive)]);
        }

        do
        {
            Store(Host.Current.BootId, time.GetUtcNow().ToString("O", CultureInfo.InvariantCulture));
            await Task.Delay(Interval, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        while (!token.IsCancellationRequested);

        Store(boot: null, alive: null);
    }

    private void Store(string? boot, string? alive)
    {
        try
        {
            _meta.Set((BootKey, boot), (AliveKey, alive));
        }
        catch (StorageException)
        {
            // A full disk has a finding of its own.
        }
    }
}
