using System.Net;
using System.Net.Sockets;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip.Wire.Sealing;
using Kcore.Transfers.Formats;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Api.Web;

/// <summary>The result of a check of the web process.</summary>
/// <param name="Port">The setting at that time. Null if HTTPS is off.</param>
/// <param name="Certificate">Null if no process serves.</param>
/// <param name="Obstacle">Why the process is not as it should be.</param>
internal sealed record WebStatus(int? Port, WebCertificate? Certificate, string? Obstacle)
{
    /// <summary>The <see cref="PublicUrl"/> at that time.</summary>
    public string? Url { get; init; }

    /// <summary>The value of <see cref="WebCertificate.Setting"/> at that time.</summary>
    public string? SharedCertificate { get; init; }
}

/// <summary>
/// Runs the web process while HTTPS is on. Each start of the daemon replaces the process, so that both have the same version after an upgrade.
/// </summary>
internal sealed class WebLoop(
    DaemonOptions options, LocalNode self, CatalogHub catalog, OwnKeys keys, Published<Underlay> underlay, IProgramSupervisor supervisor,
    WebRequests requests, Published<ServedHttps> served, CheckedClock time, ILogger logger) : HostReconciler("HTTPS", time, logger)
{
    private const UnixFileMode GroupReads = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead;

    /// <summary>The interval at which the user's certificate is read, and a failed start is repeated.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan StartLimit = TimeSpan.FromSeconds(30), PollInterval = TimeSpan.FromMilliseconds(50), ExpiryNotice = TimeSpan.FromDays(2);

    private readonly WebDirectory _directory = WebDirectory.Beside(options.Node.Socket);
    private Serving? _serving;

    public Published<WebStatus> Status { get; } = new(new WebStatus(null, null, null));

    public override IEnumerable<Finding> Findings => Status.Current switch
    {
        { Obstacle: { } obstacle } => [FindingKinds.HttpsNotServed.For($"HTTPS is not served: {obstacle}", Remedy.ShowVoters)],
        { Certificate: { } used } when used.Expires - Time.GetUtcNow() < ExpiryNotice =>
            [FindingKinds.CertificateExpires.For(
                $"the HTTPS certificate {used.Source} is valid only until {used.Expires:u}", Remedy.ShowVoters)],
        _ => base.Findings,
    };

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        int? wanted = HttpsSetting.PortOf(read.Read(catalog.Current, HttpsSetting.PortOf));
        string? url = PublicUrl.Of(read.Read(catalog.Current, PublicUrl.Of)), obstacle = null;
        string? stored = HttpsSetting.CertificateOf(read.Read(catalog.Current, HttpsSetting.CertificateOf));
        try
        {
            if (_serving is null || _serving.Port != wanted || _serving.Ended.IsCompleted)
            {
                await StopAsync(token);
            }

            if (_serving is not null && _serving.Url != url)
            {
                Write(_directory.Url, url ?? "", _serving.User);
                _serving = _serving with { Url = url };
            }

            // If the user's file is invalid, for example in the middle of its renewal, the process continues with the former certificate.
            if (wanted is { } port && Certificate(read, stored) is var certificate && certificate != _serving?.Certificate)
            {
                _serving = _serving is null ? await StartAsync(port, certificate, url, token) : Renew(_serving, certificate);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SocketException)
        {
            obstacle = e.Message;
        }

        served.Replace(new ServedHttps(IsKnown: true, _serving?.Port));
        Status.Replace(new WebStatus(wanted, _serving?.Certificate, obstacle) { Url = url, SharedCertificate = stored });
        if (_serving is not null)
        {
            read.Until(_serving.Ended);
        }

        if (wanted is not null || obstacle is not null)
        {
            read.Within(Interval);
        }
    }

    private static async Task<bool> ListensAsync(int port, CancellationToken token)
    {
        using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await probe.ConnectAsync(IPAddress.Loopback, port, token);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private WebCertificate Certificate(Watch read, string? stored)
    {
        string own = Path.Join(Path.GetDirectoryName(options.Cluster.KeyFile), "https.pem");
        IPAddress? shared = ClusterAddress.Of(read.Read(catalog.Current, now => ClusterAddress.Of(now.View)).View);
        ClusterSecret secret = read.Read(keys.Status).Content.ActiveKey.Secret;
        return File.Exists(own) ? WebCertificate.Read(own) : WebCertificate.OfSetting(secret, stored, Time.GetUtcNow()) ?? WebCertificate.OfCluster(
            secret,
            self.Name,
            [read.Read(underlay).Advertised.Address, .. shared is null ? [] : (IPAddress[])[shared]],
            Path.Combine(options.Node.DataDir, "https.crt"),
            Time.GetUtcNow());
    }

    private ProgramDescription Describe(int port, string user) => WebProgram.Describe(Environment.ProcessPath ?? "/usr/sbin/kcored", _directory, port, user);

    private static void Write(string path, string text, SystemUser user)
    {
        DurableFile.Write(path, Encoding.UTF8.GetBytes(text), GroupReads);
        user.Share(path);
    }

    /// <summary>The process reads the file for each new connection, so a renewal ends none.</summary>
    private Serving Renew(Serving serving, WebCertificate certificate)
    {
        Write(_directory.Certificate, certificate.Pem, serving.User);
        return serving with { Certificate = certificate };
    }

    /// <summary>Returns when the process listens.</summary>
    private async Task<Serving> StartAsync(int port, WebCertificate certificate, string? url, CancellationToken token)
    {
        if (new HostPorts().HolderOf(TransportProtocol.Tcp, IPAddress.Any, port) is { } holder)
        {
            throw new IOException($"port {port} is in use by {holder}");
        }

        // Without the package, its user does not exist. The process must never run as the user of the daemon.
        string name = SystemUser.Find(WebProgram.User) is null ? "nobody" : WebProgram.User;
        SystemUser user = SystemUser.Find(name) ?? throw new IOException($"kcored cannot start a process as the user {WebProgram.User}");
        Directory.CreateDirectory(_directory.Root);
        File.SetUnixFileMode(_directory.Root, GroupReads | UnixFileMode.UserExecute | UnixFileMode.GroupExecute);
        Write(_directory.Certificate, certificate.Pem, user);
        Write(_directory.Url, url ?? "", user);
        await requests.OpenAsync(_directory.Socket, token);
        File.SetUnixFileMode(_directory.Socket, GroupReads | UnixFileMode.GroupWrite);
        user.Share(_directory.Socket);
        user.Share(_directory.Root);

        ProgramDescription program = Describe(port, name);
        if (await supervisor.StartAsync(program, token) is { } failure)
        {
            throw new IOException(failure);
        }

        var process = RunningProcess.Find((await supervisor.ReadAsync([program], token))[program.Unit].Pid, _ => true);
        for (TimeSpan end = Now + StartLimit; process is { IsAlive: true } && Now < end; await Task.Delay(PollInterval, Time, token))
        {
            if (await ListensAsync(port, token))
            {
                return new Serving(port, user, certificate, url, process.EndedAsync());
            }
        }

        string log = supervisor.Restarts ? $"journalctl -u {program.Unit}" : _directory.Log;
        throw new IOException($"the web process does not listen on port {port} ({log})");
    }

    /// <summary>Also ends the process of an earlier daemon. Without the directory, there is none.</summary>
    private async Task StopAsync(CancellationToken token)
    {
        bool exists = Directory.Exists(_directory.Root);
        if (exists || _serving is not null)
        {
            _serving = null;
            await requests.CloseAsync();

            // This fails for a unit that has ended already. A process that stays has lost its socket, and the next start finds its port in use.
            _ = await supervisor.StopAsync(Describe(port: 0, WebProgram.User), UnitCommands.Timeout, token);
        }

        if (exists)
        {
            Directory.Delete(_directory.Root, recursive: true);
        }
    }

    private sealed record Serving(int Port, SystemUser User, WebCertificate Certificate, string? Url, Task Ended);
}
