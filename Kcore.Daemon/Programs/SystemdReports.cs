using System.Globalization;
using System.Net.Sockets;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Hosting.Systemd;

namespace Kcore.Daemon.Programs;

/// <summary>
/// Reports the node's start and status to systemd and notifies its watchdog (sd_notify(3)). A failed notification is never an error of the daemon,
/// because systemd itself detects missing notifications.
/// </summary>
/// <remarks>
/// This class never sends <c>STOPPING=1</c>, as the lifetime of <c>AddSystemd</c> does. After a reset, the daemon starts again in the same process.
/// systemd would still wait for its end, and kill it after <c>TimeoutStopSec=</c>.
/// </remarks>
/// <param name="time">The clock.</param>
/// <param name="systemd">Does nothing if systemd did not start the daemon.</param>
internal sealed class SystemdReports(TimeProvider time, ISystemdNotifier systemd)
{
    /// <summary>Reports that the daemon is ready, when all its loops and the API have started.</summary>
    public async Task RunReadinessAsync(IHostApplicationLifetime daemon, CancellationToken stoppingToken)
    {
        await using CancellationTokenRegistration report = daemon.ApplicationStarted.Register(() => Tell("READY=1"));
        await Task.Delay(Timeout.InfiniteTimeSpan, time, stoppingToken);
    }

    /// <summary>Keeps the line that <c>systemctl status</c> shows up to date, until cancelled.</summary>
    public async Task RunStatusAsync<T>(Published<T> source, Func<T, string> status, CancellationToken stoppingToken)
        where T : class
    {
        while (true)
        {
            (T value, long revision) = source.Read();

            // Replace line breaks, because each line is a separate assignment.
            Tell($"STATUS={status(value).ReplaceLineEndings(" ")}");
            await source.ChangedSince(revision, stoppingToken);
        }
    }

    /// <summary>
    /// Notifies the watchdog while <paramref name="isAlive"/> returns true, until cancelled. Without notifications systemd restarts the daemon.
    /// </summary>
    /// <param name="isAlive">False if an important loop hangs.</param>
    /// <param name="environment">Reads one environment variable.</param>
    /// <param name="stoppingToken">Ends the loop.</param>
    public async Task RunWatchdogAsync(Func<bool> isAlive, Func<string, string?> environment, CancellationToken stoppingToken)
    {
        if (IntervalOf(environment) is not { } interval)
        {
            return;
        }

        using var timer = new PeriodicTimer(interval, time);
        do
        {
            if (isAlive())
            {
                Tell("WATCHDOG=1");
            }
        }
        while (await timer.WaitForNextTickAsync(stoppingToken));
    }

    /// <summary>Returns a fifth of the unit's WatchdogSec=. With the usual half, one missed notification on a busy host would end the daemon.</summary>
    /// <returns>Null if the unit has no watchdog, or if the watchdog expects another process.</returns>
    public static TimeSpan? IntervalOf(Func<string, string?> environment)
    {
        string? meantFor = environment("WATCHDOG_PID");
        if (meantFor is not null && meantFor != Environment.ProcessId.ToString(CultureInfo.InvariantCulture))
        {
            return null;
        }

        // The bounds protect the timer from invalid values.
        return long.TryParse(environment("WATCHDOG_USEC"), NumberStyles.None, CultureInfo.InvariantCulture, out long micros)
            && micros is >= 5000 and <= 86_400_000_000
            ? TimeSpan.FromMicroseconds(micros / 5)
            : null;
    }

    private void Tell(string state)
    {
        try
        {
            systemd.Notify(new ServiceState(state));
        }
        catch (SocketException)
        {
            // systemd is restarting or overloaded. The next notification makes up for this one.
        }
    }
}
