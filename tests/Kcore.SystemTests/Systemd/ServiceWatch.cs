using System.Globalization;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>Uses services of hosts again and again, and reports every failure.</summary>
internal sealed class ServiceWatch : IAsyncDisposable
{
    private const string Stop = "/run/service-watch.stop";

    /// <summary>Argument: a shell command that fails when the service does.</summary>
    private const string Repeat = $$"""
        tries=0 failures=no
        until [ -e {{Stop}} ]; do
          tries=$((tries + 1))
          said=$(timeout 10 sh -c "$1" 2>&1) || { failures=some; echo "failed at $(date +%T): $said"; }
          sleep 0.2
        done
        [ "$failures" = some ] || echo "$tries times, without a failure"
        """;

    private readonly List<(Service Service, BackgroundProcess Process)> _running = [];
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-watch-").FullName;
    private bool _isStopped;

    private ServiceWatch()
    {
    }

    /// <param name="Command">For a shell on <paramref name="From"/>.</param>
    internal sealed record Service(string Name, SystemdHost From, string Command)
    {
        /// <summary>True if the command is <c>ping -n -D</c>, which runs until it is interrupted.</summary>
        public bool IsPing { get; init; }
    }

    public static ServiceWatch Start(IReadOnlyList<Service> services)
    {
        ServiceWatch watch = new();
        foreach (Service service in services)
        {
            string log = Path.Combine(watch._directory, watch._running.Count.ToString(CultureInfo.InvariantCulture));
            string[] command = service.IsPing ? ["sh", "-c", "exec " + service.Command] : ["sh", "-c", Repeat, "sh", service.Command];
            watch._running.Add((service, service.From.Start(command, log)));
        }

        return watch;
    }

    /// <summary>Ends the watch.</summary>
    /// <returns>The services that failed at least once, with their output. Empty if there was no failure.</returns>
    public async Task<string> FailuresAsync()
    {
        string?[] losses = await Task.WhenAll(_running.Where(r => r.Service.IsPing).Select(r => LossAsync(r.Service, r.Process)));
        List<string> failures = [.. losses.OfType<string>()];
        await StopAsync();
        foreach ((Service service, BackgroundProcess process) in _running.Where(r => !r.Service.IsPing))
        {
            string said = await File.ReadAllTextAsync(process.LogPath);
            if (!said.Contains("times, without a failure", StringComparison.Ordinal))
            {
                failures.Add($"{service.Name}:\n{said}");
            }
        }

        return string.Join('\n', failures);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        foreach ((_, BackgroundProcess process) in _running)
        {
            await process.DisposeAsync();
        }

        Directory.Delete(_directory, recursive: true);
    }

    /// <summary>Returns null if the running ping has lost no request.</summary>
    private static async Task<string?> LossAsync(Service service, BackgroundProcess ping)
    {
        try
        {
            PingReport report = await ContinuousPing.ReportUntilNowAsync(ping.LogPath);
            return report.Lost.Count == 0 ? null : $"{service.Name}:\nof {report.Sent} requests, lost {string.Join(',', report.Lost)}";
        }
        catch (NotInTimeException e)
        {
            return $"{service.Name}:\n{e.Message}";
        }
    }

    private async Task StopAsync()
    {
        if (_isStopped)
        {
            return;
        }

        _isStopped = true;
        foreach (SystemdHost host in _running.Select(r => r.Service.From).Distinct())
        {
            // Act inside the host, because nsenter does not forward signals.
            await host.RunAsync("touch", Stop);
            await host.TryAsync("pkill", "-INT", "-x", "ping");
        }

        await Task.WhenAll(_running.Select(r => r.Process.WaitForExitAsync()));
        foreach (SystemdHost host in _running.Select(r => r.Service.From).Distinct())
        {
            await host.RunAsync("rm", Stop);
        }
    }
}
