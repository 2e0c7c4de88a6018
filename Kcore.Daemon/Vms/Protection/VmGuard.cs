using System.Globalization;
using System.Text;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>
/// Kills the hypervisor of a protected VM if the daemon does not work any more when the lease ends. Other nodes rely on this. With systemd, its watchdog is
/// the guard. Without it, a process of its own (<c>kcored vm-guard</c>) reads the deadline from a file.
/// </summary>
internal sealed class VmGuard(VmRunner runner, VmUnits units)
{
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(200);

    private readonly Dictionary<string, RunningProcess> _processes = new(StringComparer.Ordinal);
    private readonly Lock _turn = new();

    /// <param name="limit">The hypervisor is killed if this time passes without another call.</param>
    /// <returns>False if nothing would kill it.</returns>
    public bool Feed(string vm, RunningProcess hypervisor, TimeSpan limit)
    {
        if (runner.Restarts)
        {
            return Host.Current.SetWatchdog(hypervisor, limit);
        }

        lock (_turn)
        {
            try
            {
                string path = PathOf(units.Directories, vm);
                using (HostFile file = Host.Files.Open(path + ".new", OpenMode.Create))
                {
                    file.SetLength(0);
                    file.Write(Encoding.UTF8.GetBytes(FormattableString.Invariant($"{hypervisor.Pid} {hypervisor.StartTime} {(Host.Uptime + limit).Ticks}")));
                }

                Host.Files.Move(path + ".new", path, overwrite: true);
                if (_processes.GetValueOrDefault(vm) is not { IsAlive: true })
                {
                    _processes[vm] = Host.Current.StartDetached([units.Daemon, UnitCommandLine.Guard, "--vm-runtime-dir", units.Directories.Runtime, vm]);
                }

                return true;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                return false;
            }
        }
    }

    /// <summary>Lets the hypervisor run on without a guard.</summary>
    /// <returns>False if the guard cannot be reached, so that it could not be armed either.</returns>
    public bool End(string vm, RunningProcess hypervisor)
    {
        if (runner.Restarts)
        {
            return Host.Current.SetWatchdog(hypervisor, limit: null);
        }

        lock (_turn)
        {
            // The guard of an earlier daemon ends when it misses the file.
            OwnFiles.Delete(PathOf(units.Directories, vm));
            _processes.Remove(vm, out RunningProcess? guard);
            guard?.EndAtOnce();
            return true;
        }
    }

    /// <summary>The guard process. It ends when the file or the hypervisor is gone.</summary>
    public static async Task RunAsync(VmDirectories directories, string vm, TimeProvider time, CancellationToken token)
    {
        while (Read(PathOf(directories, vm)) is ({ IsAlive: true } hypervisor, var deadline))
        {
            if (Host.Uptime >= deadline)
            {
                hypervisor.EndAtOnce();
            }

            await Task.Delay(Look, time, token);
        }
    }

    private static (RunningProcess? Hypervisor, TimeSpan Deadline) Read(string path)
    {
        try
        {
            long[] numbers = [.. Host.Files.ReadAllText(path).Split(' ').Select(n => long.Parse(n, CultureInfo.InvariantCulture))];
            RunningProcess? found = Host.Current.FindProcess((int)numbers[0]);
            return (found?.StartTime == (ulong)numbers[1] ? found : null, new TimeSpan(numbers[2]));
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return default;
        }
    }

    /// <summary>The file is beside the directory of the sockets, because the hypervisor must not be able to change it.</summary>
    private static string PathOf(VmDirectories directories, string vm) => Path.Combine(directories.Runtime, "kcore-guard." + vm);
}
