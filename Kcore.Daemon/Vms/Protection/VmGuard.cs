using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Running;
using Kcore.Netlink.Virtualization;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>
/// Kills the hypervisor of a protected VM if the daemon does not work any more when the lease ends. Other nodes rely on this. With systemd, its watchdog is
/// the guard. Without it, a process of its own (<c>kcored vm-guard</c>) reads the deadline from a file.
/// </summary>
internal sealed class VmGuard(VmRunner runner, VmUnits units)
{
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(200);

    private readonly ConcurrentDictionary<string, Process> _processes = new(StringComparer.Ordinal);
    private readonly Lock _turn = new();

    /// <param name="limit">The hypervisor is killed if this time passes without another call.</param>
    /// <returns>False if nothing would kill it.</returns>
    public bool Feed(string vm, RunningProcess hypervisor, TimeSpan limit)
    {
        if (runner.Restarts)
        {
            return ServiceWatchdog.Feed(hypervisor.Pid, limit);
        }

        lock (_turn)
        {
            try
            {
                string path = PathOf(units.Directories, vm);
                File.WriteAllText(
                    path + ".new", string.Create(CultureInfo.InvariantCulture, $"{hypervisor.Pid} {hypervisor.StartTime} {(BootTime.Now + limit).Ticks}"));
                File.Move(path + ".new", path, overwrite: true);
                if (_processes.GetValueOrDefault(vm) is not { HasExited: false })
                {
                    Stop(vm);
                    _processes[vm] = Start(vm);
                }

                return true;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or Win32Exception)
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
            return ServiceWatchdog.End(hypervisor.Pid);
        }

        lock (_turn)
        {
            // The guard of an earlier daemon ends when it misses the file.
            OwnFiles.Delete(PathOf(units.Directories, vm));
            Stop(vm);
            return true;
        }
    }

    /// <summary>The guard process. It ends when the file or the hypervisor is gone.</summary>
    public static async Task RunAsync(VmDirectories directories, string vm, TimeProvider time, CancellationToken token)
    {
        while (Read(PathOf(directories, vm)) is ({ IsAlive: true } hypervisor, var deadline))
        {
            if (BootTime.Now >= deadline)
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
            long[] numbers = [.. File.ReadAllText(path).Split(' ').Select(n => long.Parse(n, CultureInfo.InvariantCulture))];
            return (new RunningProcess((int)numbers[0], (ulong)numbers[1]), new TimeSpan(numbers[2]));
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return default;
        }
    }

    /// <summary>The file is beside the directory of the sockets, because the hypervisor must not be able to change it.</summary>
    private static string PathOf(VmDirectories directories, string vm) => Path.Combine(directories.Runtime, "kcore-guard." + vm);

    private Process Start(string vm)
    {
        // In a session of its own and without the files of the daemon, so that it outlasts the daemon and its terminal.
        var start = new ProcessStartInfo("setsid", [units.Daemon, UnitCommandLine.Guard, "--vm-runtime-dir", units.Directories.Runtime, vm])
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        return Process.Start(start)!;
    }

    private void Stop(string vm)
    {
        if (_processes.TryRemove(vm, out Process? guard))
        {
            using (guard)
            {
                guard.Kill();
            }
        }
    }
}
