using System.Globalization;
using System.Text;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Kills the hypervisor of a protected VM if the daemon does not work any more when the lease ends. Other nodes rely on this. With
/// systemd, the unit has the watchdog. Without it, a process of its own (<c>kcored vm-guard</c>) reads the deadline from a file.
/// </summary>
internal sealed class VmWatchdog(LocalNode self, VmRunner runner, VmUnits units, EventLog events)
{
    /// <summary>The watchdog process sleeps at most this long, because the clock of the sleep stops while the host is suspended.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(2);

    private readonly Dictionary<string, RunningProcess> _processes = new(StringComparer.Ordinal);

    /// <summary>The hypervisors whose watchdogs this daemon has armed, with their deadlines.</summary>
    private readonly Dictionary<string, (RunningProcess Hypervisor, TimeSpan Deadline)> _armed = new(StringComparer.Ordinal);
    private readonly Lock _turn = new();

    /// <param name="limit">The hypervisor is killed if this time passes without another call.</param>
    /// <returns>False if nothing would kill it.</returns>
    public bool Feed(string vm, RunningProcess hypervisor, TimeSpan limit)
    {
        lock (_turn)
        {
            try
            {
                if (_armed.GetValueOrDefault(vm) is var armed && (armed.Hypervisor != hypervisor || Host.Uptime >= armed.Deadline))
                {
                    Review(vm);
                }

                _armed[vm] = (hypervisor, Host.Uptime + limit);

                // With systemd, the file only tells the next daemon whether the watchdog has ended the hypervisor.
                Write(PathOf(units.Directories, vm), hypervisor, _armed[vm].Deadline);
                if (runner.Restarts)
                {
                    return Host.Current.SetWatchdog(hypervisor, limit);
                }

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

    /// <summary>Lets the hypervisor run on without a watchdog.</summary>
    /// <returns>False if the watchdog cannot be reached, so that it could not be armed either.</returns>
    public bool End(string vm, RunningProcess hypervisor)
    {
        lock (_turn)
        {
            Review(vm);
            Forget(vm);
            return !runner.Restarts || Host.Current.SetWatchdog(hypervisor, limit: null);
        }
    }

    /// <summary>
    /// Forgets the watchdog of a hypervisor that has ended. If the deadline has passed, the watchdog has killed it, which is an event.
    /// </summary>
    public void Review(string vm)
    {
        lock (_turn)
        {
            (RunningProcess? hypervisor, TimeSpan deadline) = _armed.TryGetValue(vm, out var own) ? own : Read(PathOf(units.Directories, vm));
            if (deadline == TimeSpan.Zero || hypervisor is { IsAlive: true })
            {
                return;
            }

            Forget(vm);
            if (Host.Uptime >= deadline)
            {
                events.Add(
                    EventTypes.VmFenced,
                    $"VM {vm} was fenced (killed), because kcored on node {self.Name} did not work while the VM could fail over to another node",
                    self.Id.ToString(), null, ("vm", vm));
            }
        }
    }

    /// <summary>The watchdog process. It ends when the file or the hypervisor is gone.</summary>
    public static async Task RunAsync(VmDirectories directories, string vm, TimeProvider time, CancellationToken token)
    {
        while (Read(PathOf(directories, vm)) is ({ IsAlive: true } hypervisor, var deadline))
        {
            TimeSpan left = deadline - Host.Uptime;
            if (left <= TimeSpan.Zero)
            {
                hypervisor.EndAtOnce();
                return;
            }

            await Task.Delay(left < PollInterval ? left + TimeSpan.FromMilliseconds(1) : PollInterval, time, token);
        }
    }

    private static void Write(string path, RunningProcess hypervisor, TimeSpan deadline)
    {
        using (HostFile file = Host.Files.Open(path + ".new", OpenMode.Create))
        {
            file.SetLength(0);
            file.Write(Encoding.UTF8.GetBytes(FormattableString.Invariant($"{hypervisor.Pid} {hypervisor.StartTime} {deadline.Ticks}")));
        }

        Host.Files.Move(path + ".new", path, overwrite: true);
    }

    private void Forget(string vm)
    {
        // The watchdog of an earlier daemon ends when it misses the file.
        OwnFiles.Delete(PathOf(units.Directories, vm));
        _armed.Remove(vm);
        _processes.Remove(vm, out RunningProcess? watchdog);
        watchdog?.EndAtOnce();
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
