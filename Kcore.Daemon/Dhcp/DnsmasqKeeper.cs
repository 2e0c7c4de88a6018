using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Programs;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dhcp;

/// <summary>Supervises one dnsmasq server: ensures that at most one process runs, with the current configuration and the current reservations.</summary>
internal sealed partial class DnsmasqKeeper(
    string name, DnsmasqFiles files, IProgramSupervisor supervisor, ProcessEnds ends, HomeNamespace home, IDataplaneObserver observer, TimeProvider time, ILogger logger)
{
    /// <summary>How long to wait for systemd to restart a server that ended. systemd does so after half a second.</summary>
    private readonly TimeSpan _grace = supervisor.Restarts ? TimeSpan.FromSeconds(1.2) : TimeSpan.Zero;

    /// <summary>How long a server may stay stopped by a signal. DHCP clients retry for longer than that.</summary>
    private static readonly TimeSpan _stopLimit = TimeSpan.FromSeconds(5);

    private readonly long _start = time.GetTimestamp();
    private readonly StopLimit _stopped = new(_stopLimit);
    private readonly RestartPause _pause = new();
    private readonly HostPorts _ports = new();
    private readonly PortRest<int> _rest = new(Dnsmasq.PortRest);
    private readonly RepairThrottle _repairs = new();
    private ServerProcess? _running;
    private TimeSpan _startedAt;
    private TimeSpan? _missingSince;
    private TimeSpan _notBefore;

    // True if the running server has read the reservations on disk. Unknown, and so false, after a restart of the daemon.
    private bool _isTold;
    private ImmutableArray<string> _told = [];
    private string _toldSettings = "";

    public bool IsRunning => _running is { IsAlive: true };

    /// <summary>The process that was last known to run.</summary>
    public ServerProcess? Process => _running;

    /// <summary>True if the last check left nothing to do or to wait for.</summary>
    public bool IsSettled => _running is not null && _isTold && Health is { Failure: null };

    /// <summary>True if the known process has ended, or a signal has stopped it.</summary>
    public bool IsDisturbed => _running is { IsAlive: false } or { IsStopped: true };

    /// <summary>Null until the first attempt to run the server.</summary>
    public DhcpHealth? Health { get; private set; }

    /// <param name="look">Also check the files.</param>
    /// <param name="processes">All dnsmasq servers of this daemon. Evaluated only while no known process runs.</param>
    public async Task KeepAsync(DnsmasqServer server, bool look, Lazy<IReadOnlyList<ServerProcess>> processes, CancellationToken token)
    {
        TimeSpan now = time.GetElapsedTime(_start);
        if (IsStopped(server, now))
        {
            return;
        }

        if (look)
        {
            files.TrimLog(name);
        }

        string configuration = server.Configuration(files, files.IsOpenToAll() ? null : "root");
        string path = files.ConfigurationOf(name, DnsmasqText.Version(configuration));
        ImmutableArray<string> hosts = server.Hosts;
        bool gone = _running is { IsAlive: false };
        if (gone && !supervisor.Restarts)
        {
            // End the child processes as well. They answer queries over TCP and would keep the port in use for minutes.
            ServerProcess[] orphans = [.. processes.Value.Where(p => p.Name == name)];
            Array.ForEach(orphans, o => o.EndAtOnce());
            await Task.WhenAll(orphans.Select(o => o.EndedAsync())).WaitAsync(token);
            _running = null;
        }
        else if (_running is null || gone)
        {
            Find(processes.Value);
        }

        bool lost = gone && _running is null;
        if (gone && !lost)
        {
            // The supervisor has already restarted the server.
            Repaired(server, "server", now);
        }

        _missingSince = _running is null ? _missingSince ?? now : null;
        if (lost)
        {
            if (!_pause.IsHopeless)
            {
                Log.Ended(logger, server.Title);
            }

            _notBefore = now + _grace + _pause.After(now - _startedAt);
            if (_pause.IsHopeless)
            {
                Health = new DhcpHealth(WithPortHolder($"dnsmasq keeps exiting ({files.LogOf(name)})", server), []);
            }
        }

        bool fresh = look && FilesAreWhole(server, path, configuration, hosts);
        bool told = _isTold && _told.SequenceEqual(hosts) && _toldSettings == server.Settings;
        bool stale = !told && StaleLeases(server).Count > 0;
        if (_running is { } old && (old.Configuration != path || stale))
        {
            await Dnsmasq.StopAsync(supervisor, server.Describe(path), [old], token);
            _running = null;
            await StartAsync(server, path, configuration, hosts, repaired: false, token);
        }
        else if (_running is null && now >= _notBefore && !IsLeftToAnother(server, now))
        {
            await StartAsync(server, path, configuration, hosts, repaired: _startedAt > TimeSpan.Zero, token);
        }
        else if (_running is { } present && (!told || (look && !fresh)))
        {
            // The server knows other reservations or settings, so the files differ as well.
            if (_isTold || !FilesAreWhole(server, path, configuration, hosts))
            {
                Write(server, path, configuration, hosts);
            }

            present.Reload();
            if (told)
            {
                Repaired(server, "files", now);
            }

            Told(server, hosts);
        }
    }

    /// <summary>Reports that the caller has repaired files of the server.</summary>
    public void FilesRepaired(DnsmasqServer server) => Repaired(server, "files", time.GetElapsedTime(_start));

    /// <summary>
    /// Returns true while the server is stopped by a signal, and reports it as a failure. After the limit the process is killed, and the next check starts it
    /// again.
    /// </summary>
    private bool IsStopped(DnsmasqServer server, TimeSpan now)
    {
        bool isStopped = _running is { IsStopped: true };
        bool isOver = _stopped.IsOver(isStopped, now);
        if (!isStopped)
        {
            return false;
        }

        if (_isTold)
        {
            Log.Stopped(logger, server.Title, _running!.Pid);
        }

        // Reload everything when the process continues. That also clears the failure.
        _isTold = false;
        Health = new DhcpHealth(
            $"the {server.Title} does not answer, because a signal has stopped dnsmasq (process {_running!.Pid}): "
                + $"kill -CONT {_running.Pid}; after {_stopLimit.TotalSeconds:0} s kcored replaces it",
            []);
        if (isOver)
        {
            _running.EndAtOnce();
        }

        return true;
    }

    /// <summary>Reports a DHCP server of the host that shares the port with nobody. The resolver asks only for addresses that are free.</summary>
    private bool IsLeftToAnother(DnsmasqServer server, TimeSpan now)
    {
        if (server is not DhcpServer
            || _rest.OwnerOf(server.Port, home.Run(() => _ports.ExclusiveHolderOf(server.Port)), now) is not { } owner)
        {
            return false;
        }

        string failure = $"the {server.Title} does not start: {owner.Has($"UDP port {server.Port}")}";
        if (Health?.Failure != failure)
        {
            Log.NotStarted(logger, server.Title, owner.Has($"UDP port {server.Port}"));
        }

        Health = new DhcpHealth(failure, []);
        return true;
    }

    /// <summary>Finds the server's process. If there are several, only the oldest is kept.</summary>
    private void Find(IReadOnlyList<ServerProcess> processes)
    {
        ServerProcess[] found = [.. processes.Where(p => p.Name == name)];
        foreach (ServerProcess surplus in found.Skip(1))
        {
            surplus.End();
        }

        ServerProcess? first = found.FirstOrDefault();
        if (first is not null && first != _running)
        {
            // An earlier daemon or systemd started this process, so it is unknown which reservations it has read.
            _isTold = false;
            _startedAt = time.GetElapsedTime(_start);
            _ = ends.Watch(first);
        }

        _running = first;
    }

    private async Task StartAsync(DnsmasqServer server, string path, string configuration, ImmutableArray<string> hosts, bool repaired, CancellationToken token)
    {
        if (!FilesAreWhole(server, path, configuration, hosts))
        {
            Write(server, path, configuration, hosts);
        }

        IReadOnlyCollection<string> stale = StaleLeases(server);
        if (stale.Count > 0)
        {
            string[] rest = [.. Leases().Except(stale, StringComparer.Ordinal)];
            files.Write(files.LeasesOf(name), string.Concat(rest.Select(l => l + "\n")));
        }

        string? failure = await supervisor.StartAsync(server.Describe(path), token);
        Find(ServerProcess.FindAll(files.Directory));
        TimeSpan now = time.GetElapsedTime(_start);
        _startedAt = now;
        if (failure is null && _running is null)
        {
            failure = "dnsmasq exited immediately after its start";
        }

        if (failure is not null)
        {
            failure = WithPortHolder(failure, server);
            _notBefore = now + _pause.After(TimeSpan.Zero);
            if (Health?.Failure != failure)
            {
                Log.NotStarted(logger, server.Title, failure);
            }

            Health = new DhcpHealth(failure, []);
            return;
        }

        files.RemoveOtherVersions(name, path);
        Log.Started(logger, server.Title, _running!.Pid);
        if (repaired)
        {
            Repaired(server, "server", _missingSince ?? now);
        }

        Told(server, hosts);
    }

    /// <summary>
    /// Appends the name of the program that uses the server's port. For DHCP, dnsmasq processes are ignored, because they can share the port.
    /// </summary>
    private string WithPortHolder(string failure, DnsmasqServer server)
    {
        string? holder = home.Run(() => _ports.HoldersOf(TransportProtocol.Udp, IPAddress.Any, server.Port)
            .FirstOrDefault(h => server is not DhcpServer || !h.StartsWith("dnsmasq ", StringComparison.Ordinal)));
        return holder is null ? failure : $"{failure}; {holder} has UDP port {server.Port}";
    }

    private void Told(DnsmasqServer server, ImmutableArray<string> hosts)
    {
        (_isTold, _told, _toldSettings) = (true, hosts, server.Settings);
        Health = new DhcpHealth(null, server.Attachments);
    }

    private void Repaired(DnsmasqServer server, string what, TimeSpan since)
    {
        TimeSpan now = time.GetElapsedTime(_start);
        observer.DriftRepaired(new DriftRepair($"{server.RepairedObject} dnsmasq {what}", server.Network, now - since, _repairs.Note(name, now)));
    }

    private bool FilesAreWhole(DnsmasqServer server, string path, string configuration, ImmutableArray<string> hosts) =>
        DnsmasqFiles.Read(path) == configuration
        && DnsmasqFiles.Read(files.SettingsOf(name)) == server.Settings
        && (DnsmasqFiles.Read(files.HostsOf(name)) ?? "") == string.Concat(hosts);

    private void Write(DnsmasqServer server, string path, string configuration, ImmutableArray<string> hosts)
    {
        if (!hosts.IsEmpty)
        {
            files.Write(files.HostsOf(name), hosts.AsSpan());
        }
        else if (File.Exists(files.HostsOf(name)))
        {
            // The resolver of version 0.3.0 had all names in this file.
            File.Delete(files.HostsOf(name));
        }

        if (DnsmasqFiles.Read(files.SettingsOf(name)) != server.Settings)
        {
            files.Write(files.SettingsOf(name), server.Settings);
        }

        if (DnsmasqFiles.Read(path) != configuration)
        {
            files.Write(path, configuration);
        }
    }

    private string[] Leases() => (DnsmasqFiles.Read(files.LeasesOf(name)) ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private List<string> StaleLeases(DnsmasqServer server) => [.. server.StaleLeases(Leases())];

    private static partial class Log
    {
        [LoggerMessage(6010, LogLevel.Information, "{Server} started (pid {Pid})")]
        public static partial void Started(ILogger logger, string server, int pid);

        [LoggerMessage(6011, LogLevel.Warning, "{Server} has ended")]
        public static partial void Ended(ILogger logger, string server);

        [LoggerMessage(6013, LogLevel.Warning, "{Server} does not answer, because a signal has stopped its process {Pid}")]
        public static partial void Stopped(ILogger logger, string server, int pid);

        [LoggerMessage(6012, LogLevel.Error, "{Server} does not start: {Cause}")]
        public static partial void NotStarted(ILogger logger, string server, string cause);
    }
}
