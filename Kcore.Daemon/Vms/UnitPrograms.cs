using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Devices;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms;

/// <summary>
/// The commands that the systemd units of networks and VMs run: <c>kcored ensure</c>, <c>vm-check</c>, <c>vm-exec</c>, <c>vm-shutdown</c> and
/// <c>vm-release</c>. None of them contacts the daemon, so VMs start and stop even if it does not run.
/// </summary>
internal sealed class UnitPrograms(VmDirectories directories, TimeProvider time, TextWriter output)
{
    /// <summary>How long to wait for a device. TimeoutStartSec of these units is longer.</summary>
    private static readonly TimeSpan DeviceTimeout = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(UnitRequest request, CancellationToken token)
    {
        const int Failure = 1;
        VmDirectories usual = VmDirectories.Usual;
        var directories = new VmDirectories(request.DataDirectory ?? usual.Data, request.RuntimeDirectory ?? usual.Runtime);
        var programs = new UnitPrograms(directories, TimeProvider.System, Console.Out);
        try
        {
            if (!ObjectName.IsValid(request.Name))
            {
                throw new VmStartException($"'{request.Name}' is not the name of a {request.Kind ?? "VM"}");
            }

            switch (request.Verb)
            {
                case UnitCommandLine.Ensure when request.Kind == "network":
                    await programs.EnsureNetworkAsync(request.Name, token);
                    break;
                case UnitCommandLine.Ensure when request.Kind == "nics":
                    await programs.EnsureNicsAsync(request.Name, token);
                    break;
                case UnitCommandLine.Check:
                    programs.Check(request.Name, request.Storages);
                    programs.TakeDevices(request.Name, [.. request.Devices.Select(VmDevice.Read)]);
                    break;
                case UnitCommandLine.Release:
                    programs.ClaimOf(request.Name).Return();
                    break;
                case UnitCommandLine.Execute:
                    programs.Execute(request.Name);
                    break;
                case UnitCommandLine.Shutdown:
                    VmEnds.Note(
                        programs.FilesOf(request.Name),
                        Environment.GetEnvironmentVariable("EXIT_CODE"),
                        Environment.GetEnvironmentVariable("EXIT_STATUS"));
                    string? main = Environment.GetEnvironmentVariable("MAINPID");
                    await programs.ShutdownAsync(request.Name, int.TryParse(main, NumberStyles.None, CultureInfo.InvariantCulture, out int pid) && pid > 0 ? pid : null, token);
                    break;
                case UnitCommandLine.Guard:
                    await VmWatchdog.RunAsync(directories, request.Name, TimeProvider.System, token);
                    break;
                default:
                    throw new VmStartException($"there is no '{request.Verb} {request.Kind}'");
            }

            return 0;
        }
        catch (Exception e) when (e is VmStartException or IOException or UnauthorizedAccessException)
        {
            await Console.Error.WriteLineAsync(e.Message, CancellationToken.None);
            return Failure;
        }
    }

    /// <summary>Waits until the daemon has created the bridge of a network.</summary>
    public Task EnsureNetworkAsync(string network, CancellationToken token) =>
        UntilThereAsync(
            () => DeviceFiles.OfHost.HasNetwork(network) ? null : DerivedNames.Bridge(network),
            $"network '{network}'",
            Remedy.ShowNetwork(network),
            token);

    /// <summary>Waits until the daemon has created the devices of a VM's NICs and attached them to their bridges, and then for its gate.</summary>
    public async Task EnsureNicsAsync(string vm, CancellationToken token)
    {
        IReadOnlyCollection<string> devices = VmStart.Read(FilesOf(vm).Start).Devices;
        await UntilThereAsync(() => devices.FirstOrDefault(d => !DeviceFiles.OfHost.IsReady(d)), $"VM '{vm}'", Remedy.ListNics, token);
        await PassGateAsync(token);
    }

    /// <summary>Waits for a limited time while the daemon reads the log (<see cref="StartGate"/>).</summary>
    public async Task PassGateAsync(CancellationToken token)
    {
        long begun = time.GetTimestamp();
        while (Host.Files.Exists(directories.StartsWait) && time.GetElapsedTime(begun) < StartGate.UnitLimit)
        {
            await Task.Delay(PollInterval, time, token);
        }
    }

    /// <summary>Runs as root before the hypervisor starts. Reports why a start would fail, and gives the hypervisor what belongs to its VM.</summary>
    /// <param name="storages">The directories of the storages.</param>
    public void Check(string vm, params IEnumerable<string> storages)
    {
        VmStart start = VmStart.Read(FilesOf(vm).Start);
        if (start.Obstacle(HomeNamespace.OfProcess) is { } obstacle)
        {
            throw new VmStartException($"VM '{vm}' is not started: {obstacle}");
        }

        VmFiles files = FilesOf(vm);
        if (HypervisorUser.Find() is { } common)
        {
            // systemd has created the directory of the sockets for the user that it has chosen.
            GuestFolders.Give(vm, storages.Prepend(directories.Data), SystemUser.OwnerOf(files.Sockets), common);
        }

        GuestTaps.Give(files, start.Devices);
        VmEnds.Clear(files);
    }

    /// <summary>Replaces this process with the hypervisor. Returns only if this fails.</summary>
    public void Execute(string vm)
    {
        VmStart start = VmStart.Read(FilesOf(vm).Start);

        // Do not free the strings: a successful call replaces the whole process. The list must end with a null pointer.
        nint[] arguments = [.. start.Arguments.Prepend(start.Program).Select(Marshal.StringToCoTaskMemUTF8), 0];
        _ = ExecuteProgram(start.Program, arguments);
        throw new VmStartException($"{start.Program} cannot be run: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    /// <summary>
    /// Asks the guest to shut down and waits until the hypervisor has ended, because systemd kills the hypervisor as soon as this program ends.
    /// </summary>
    /// <param name="mainProcess">Process id of the hypervisor (MAINPID, systemd.exec(5)). Null if it has already ended.</param>
    public async Task ShutdownAsync(string vm, int? mainProcess, CancellationToken token)
    {
        VmFiles files = FilesOf(vm);
        if (mainProcess is not { } pid)
        {
            return;
        }

        HypervisorKind hypervisor = VmStart.Read(files.Start).Hypervisor;
        if (hypervisor == HypervisorKind.CloudHypervisor && await IsOffAsync(hypervisor, files, token))
        {
            // The guest has powered itself off while the daemon was down.
            VmEnds.NoteGuestOff(files);
        }

        long begun = time.GetTimestamp();
        var clock = new StopClock(TimeSpan.Zero);
        while (Directory.Exists(string.Create(CultureInfo.InvariantCulture, $"/proc/{pid}")))
        {
            // systemd limits the time (TimeoutStopSec).
            if (clock.Next(time.GetElapsedTime(begun), timeout: TimeSpan.MaxValue) == StopStep.PressPowerButton)
            {
                await PressAsync(hypervisor, files, token);
            }

            await Task.Delay(PollInterval, time, token);
        }
    }

    /// <summary>The unit names the storage of its VM as the directory of data.</summary>
    private VmFiles FilesOf(string vm) => directories.In(storage: null, vm);

    private DeviceClaim ClaimOf(string vm) => new(new KernelFiles(""), directories.TakenDevices(vm));

    private void TakeDevices(string vm, ImmutableArray<VmDevice> devices)
    {
        if (!devices.IsEmpty && ClaimOf(vm).Take(vm, devices, SystemUser.OwnerOf(FilesOf(vm).Sockets)) is { } obstacle)
        {
            throw new VmStartException($"VM '{vm}' is not started: {obstacle}");
        }
    }

    private async Task<bool> IsOffAsync(HypervisorKind hypervisor, VmFiles files, CancellationToken token)
    {
        try
        {
            await using IVmMonitor monitor = await VmMonitors.ConnectAsync(hypervisor, files.PowerOf(hypervisor), time, token);
            return (await monitor.ReportAsync(token)).State == GuestState.Off;
        }
        catch (IOException)
        {
            return false;
        }
    }

    private async Task PressAsync(HypervisorKind hypervisor, VmFiles files, CancellationToken token)
    {
        try
        {
            await using IVmMonitor monitor = await VmMonitors.ConnectAsync(hypervisor, files.PowerOf(hypervisor), time, token);
            await GuestAgent.AskToShutDownAsync(monitor, files.Agent, time, token);
            await monitor.PressPowerButtonAsync(token);
            await output.WriteLineAsync("power button pressed", CancellationToken.None);
        }
        catch (IOException e)
        {
            await output.WriteLineAsync($"the hypervisor does not answer: {e.Message}", CancellationToken.None);
        }
    }

    private async Task UntilThereAsync(Func<string?> firstMissing, string what, Remedy next, CancellationToken token)
    {
        long begun = time.GetTimestamp();
        while (firstMissing() is { } missing)
        {
            if (time.GetElapsedTime(begun) > DeviceTimeout)
            {
                throw new VmStartException($"{what}: its device {missing} is not there after {DeviceTimeout.TotalSeconds:0} s ({next}; journalctl -u kcored)");
            }

            await Task.Delay(PollInterval, time, token);
        }
    }

    [DllImport("libc", EntryPoint = "execv", SetLastError = true)]
    private static extern int ExecuteProgram([MarshalAs(UnmanagedType.LPUTF8Str)] string path, nint[] arguments);
}
