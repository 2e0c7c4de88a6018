using System.Globalization;
using System.Net;
using Kcore.TestKit;
using Kcore.TestKit.Crashes;

namespace Kcore.SystemTests.Systemd;

/// <summary>Several hosts on one switch, without access to other networks. Disposing removes everything.</summary>
internal sealed class SystemdLan : IAsyncDisposable
{
    public const int PrefixLength = 24;

    private static readonly TimeSpan BootLimit = TimeSpan.FromSeconds(60);

    private readonly OwnedProcess _switch;
    private readonly List<SystemdHost> _hosts = [];

    private SystemdLan(OwnedProcess @switch) => _switch = @switch;

    /// <summary>The hosts' default router: the switch itself, which forwards nothing.</summary>
    public static IPAddress Router { get; } = AddressOf(254);

    public IReadOnlyList<SystemdHost> Hosts => _hosts;

    /// <summary>A process in the network namespace of the switch.</summary>
    public int SwitchPid => _switch.Pid;

    public static IPAddress AddressOf(int number) => new([10, 77, 0, (byte)number]);

    /// <summary>Returns the reason why hosts cannot be booted on this machine, or null.</summary>
    public static string? WhyNot()
    {
        if (!Environment.IsPrivilegedProcess)
        {
            return "booting hosts with systemd needs root";
        }

        string[] missing = [.. new[] { "systemd-nspawn", "mmdebstrap", "unshare", "nsenter", "setsid", "ip" }.Where(tool => !IsInstalled(tool))];
        if (missing.Length > 0)
        {
            return $"not installed: {string.Join(", ", missing)} (./dev setup installs them)";
        }

        return ControlGroups.Find() is null ? "no cgroup v2 hierarchy is mounted" : PackageFile.WhyNot();
    }

    /// <inheritdoc cref="SystemdHost.BootAsync" path="/param[@name='losesUnflushed']"/>
    public static Task<SystemdLan> BootAsync(int hosts, DebianRelease release = DebianRelease.Bookworm, bool losesUnflushed = false) =>
        BootAsync([.. Enumerable.Repeat(release, hosts)], losesUnflushed);

    /// <param name="releases">One for each host.</param>
    /// <inheritdoc cref="SystemdHost.BootAsync" path="/param[@name='losesUnflushed']"/>
    /// <param name="hasGuestFish">As for <see cref="HostImage.PrepareAsync"/>.</param>
    public static async Task<SystemdLan> BootAsync(IReadOnlyList<DebianRelease> releases, bool losesUnflushed = false, bool hasGuestFish = false)
    {
        ControlGroups groups = ControlGroups.Find() ?? throw new InvalidOperationException(WhyNot());
        groups.SweepAbandoned();
        Dictionary<DebianRelease, HostImage> images = [];
        foreach (DebianRelease release in releases.Distinct())
        {
            images[release] = await HostImage.PrepareAsync(release, hasGuestFish);
        }

        OwnedProcess cable = OwnedProcess.Start(
            HostScripts.Ready, ["--net"], HostScripts.Switch,
            [string.Create(CultureInfo.InvariantCulture, $"{Router}/{PrefixLength}")]);
        SystemdLan lan = new(cable);
        try
        {
            await cable.Cue;
            // Boot all hosts in parallel. If one does not boot, remove the others.
            Task<SystemdHost>[] boots =
                [.. releases.Select((release, i) => SystemdHost.BootAsync(i + 1, images[release], groups, cable.Pid, losesUnflushed, BootLimit))];
            await Task.WhenAll(boots).ContinueWith(
                _ => lan._hosts.AddRange(boots.Where(boot => boot.IsCompletedSuccessfully).Select(boot => boot.Result)),
                TaskScheduler.Default);
            await Task.WhenAll(boots);
            return lan;
        }
        catch
        {
            await lan.DisposeAsync();
            throw;
        }
    }

    /// <inheritdoc cref="CrashRecord.ThrowIfAny"/>
    public async Task ThrowIfCrashedAsync() => CrashRecord.ThrowIfAny(await Task.WhenAll(_hosts.Select(host => host.ReadCrashesAsync())));

    /// <exception cref="DaemonCrashedException">A daemon has crashed. The LAN is removed nevertheless.</exception>
    public async ValueTask DisposeAsync()
    {
        try
        {
            await ThrowIfCrashedAsync();
        }
        finally
        {
            await Task.WhenAll(_hosts.Select(host => host.DisposeAsync().AsTask()));
            await _switch.DisposeAsync();
        }
    }

    private static bool IsInstalled(string tool) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':').Any(directory => File.Exists(Path.Combine(directory, tool)));
}
