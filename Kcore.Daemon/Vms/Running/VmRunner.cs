using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>Starts and stops hypervisors, as systemd units or as child processes, and observes their state.</summary>
internal sealed class VmRunner(IProgramSupervisor supervisor, VmUnits units, TimeProvider time)
{
    /// <summary>Whether systemd restarts VMs after a crash. If not, the daemon does.</summary>
    public bool Restarts => supervisor.Restarts;

    /// <param name="reported">What the last hypervisor has reported about its end.</param>
    public async Task<VmRun> LookAsync(VmRecord vm, VmFiles files, CancellationToken token, GuestEnd reported = GuestEnd.Unknown)
    {
        ProgramDescription program = ProgramOf(vm, null);
        ProgramState state = (await supervisor.ReadAsync([program], token)).GetValueOrDefault(program.Unit, ProgramState.Unknown);
        RunningProcess? process = state.Pid == 0 ? null : Host.Current.FindProcess(state.Pid);
        VmEnd end = process is not null ? VmEnd.Unknown
            : Restarts ? VmEnds.OfUnit(files, state, reported)
            : VmEnds.OfChild(files, vm.Hypervisor, state, reported);
        bool hasFailed = process is null && (end is VmEnd.GivenUp or VmEnd.Failed || (state.Activity == ProgramActivity.Starting && state.Restarts > 0) || !Restarts);
        return new VmRun(process, process is null && state.Activity == ProgramActivity.Starting, end, state.Restarts)
        {
            Since = process is null ? null : state.RunningSince,
            LastWords = hasFailed ? await LastWordsAsync(program, files, token) : null,
        };
    }

    /// <summary>Refuses a new VM while a hypervisor with its name runs, which has the disk open. This happens after an older copy of the database was restored.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public async Task CheckUnusedAsync(VmRecord vm, VmFiles files, CancellationToken token)
    {
        if ((await LookAsync(vm, files, token)).Process is not null)
        {
            throw Errors.Precondition(
                $"a VM '{vm.Name}' runs on this node already, although it is in no list",
                Remedy.Run($"systemctl stop {VmUnits.NameOf(vm.Name)}"),
                "after it was stopped, a new VM with this name and image continues with its disk");
        }
    }

    /// <summary>
    /// Writes the files and units for the next start. This is necessary even if the VM is running or off, because a booting host starts the VM without the
    /// daemon.
    /// </summary>
    /// <exception cref="VmStartException">systemd refuses the units.</exception>
    public async Task PrepareAsync(VmRecord vm, VmFiles files, VmStart start, CancellationToken token)
    {
        byte[] text = start.Write();
        if (Host.Files.Exists(files.Start) && SparedFile.Read(files.Start).SequenceEqual(text))
        {
            SparedFile.Reserve(files.Start);
        }
        else
        {
            SparedFile.Write(files.Start, text);
        }

        if (Restarts)
        {
            IEnumerable<VmNic> attached = vm.Nics.Where(n => n.Stage == VmNicStage.Attached).DistinctBy(n => n.Network);
            Check(await supervisor.InstallAsync([.. attached.Select(n => units.Bridge(n.Network)), units.Tap(vm), units.Vm(vm)], token));
        }
    }

    /// <exception cref="VmStartException">The hypervisor cannot be started.</exception>
    public async Task StartAsync(VmRecord vm, VmFiles files, VmStart start, CancellationToken token)
    {
        VmEnds.Clear(files);
        if (!Restarts)
        {
            if (vm.Hypervisor == HypervisorKind.CloudHypervisor)
            {
                // Cloud Hypervisor does not replace the sockets that a killed process has left.
                OwnFiles.DeleteSockets(files);
            }

            // A unit does this itself, because it also starts without the daemon.
            MakeSocketDirectory(files, HypervisorUser.Find());
            GuestTaps.Give(files, start.Devices);
        }

        Check(await supervisor.StartAsync(ProgramOf(vm, start), token));
    }

    /// <summary>Creates the directory in which the hypervisor binds its sockets.</summary>
    /// <param name="user">The user of the hypervisor. Null if it runs as the user of the daemon.</param>
    internal static void MakeSocketDirectory(VmFiles files, SystemUser? user)
    {
        Host.Files.CreateDirectory(files.Sockets);
        user?.Give(files.Sockets);
    }

    /// <summary>Asks the guest to shut down, without waiting for it. Callers must repeat this, because a guest ignores the request while it boots.</summary>
    /// <param name="asksAgent">False if the guest is about to be killed, so that a silent agent causes no delay.</param>
    public async Task StopAsync(VmRecord vm, VmFiles files, bool asksAgent, CancellationToken token)
    {
        // If the unit cannot get a longer time for the stop, systemd would cut the power too early.
        if (Restarts && (await RememberAsync(vm, token) is null || vm.StopLimit <= vm.Spec.ShutdownTimeout()))
        {
            // Stopping the unit runs vm-shutdown, which presses the power button repeatedly.
            await supervisor.StopAsync(units.Vm(vm), TimeSpan.Zero, token);
            return;
        }

        try
        {
            await using IVmMonitor monitor = await VmMonitors.ConnectAsync(vm.Hypervisor, files.PowerOf(vm.Hypervisor), time, token);
            await (asksAgent ? GuestAgent.AskToShutDownAsync(monitor, files.Agent, time, token) : Task.CompletedTask);
            await monitor.PressPowerButtonAsync(token);
        }
        catch (IOException)
        {
            // The hypervisor has not opened its socket yet, or has just ended. The next observation shows which.
        }
    }

    /// <summary>Asks the guest to shut down, and waits until the hypervisor has ended. Kills it after its timeout.</summary>
    public async Task ShutDownAsync(VmRecord vm, VmFiles files, CancellationToken token)
    {
        long begun = time.GetTimestamp();
        var clock = new StopClock(TimeSpan.Zero);
        while ((await LookAsync(vm, files, token)).Process is { } process)
        {
            switch (clock.Next(time.GetElapsedTime(begun), vm.Spec.ShutdownTimeout()))
            {
                case StopStep.PressPowerButton:
                    await StopAsync(vm, files, asksAgent: true, token);
                    break;
                case StopStep.Kill:
                    process.EndAtOnce();
                    break;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(250), time, token);
        }
    }

    /// <summary>Ends the hypervisor at once, which is like a power failure for the guest. Does nothing if none runs.</summary>
    public async Task KillAsync(VmRecord vm, VmFiles files, CancellationToken token)
    {
        if ((await LookAsync(vm, files, token)).Process is { } process)
        {
            // Stop the unit first, so that systemd does not restart the hypervisor.
            await StopAsync(vm with { StopSeconds = null }, files, asksAgent: false, token);
            process.EndAtOnce();
            await process.EndedAsync().WaitAsync(VmMonitors.Timeout, time, token);
        }
    }

    /// <summary>Prevents that systemd or a booting host start the VM without the daemon. <see cref="PrepareAsync"/> ends this.</summary>
    /// <param name="reason">The text after the name of the VM.</param>
    public async Task HoldAsync(VmRecord vm, VmFiles files, string reason, CancellationToken token)
    {
        SparedFile.Write(files.Start, (VmStart.Read(files.Start) with { Held = reason }).Write());
        await RememberAsync(vm, token);
    }

    /// <summary>Whether the next start is prepared, and <see cref="HoldAsync"/> does not prevent it.</summary>
    public static bool IsStartable(VmFiles files)
    {
        try
        {
            return VmStart.Read(files.Start).Held is null;
        }
        catch (VmStartException)
        {
            return false;
        }
    }

    /// <summary>Configures whether the host starts the VM at boot, which it should do only if the VM is supposed to run.</summary>
    /// <returns>Why the unit was not written, or null.</returns>
    public async Task<string?> RememberAsync(VmRecord vm, CancellationToken token) => Restarts ? await supervisor.InstallAsync([units.Vm(vm)], token) : null;

    /// <summary>Removes the units of a VM, and the units of networks that no other VM uses.</summary>
    public async Task RemoveAsync(VmRecord vm, IEnumerable<VmRecord> others, CancellationToken token)
    {
        ImmutableHashSet<string> used = [.. others.Where(o => o.Id != vm.Id).SelectMany(o => o.Nics).Select(n => n.Network)];
        IEnumerable<string> unused = vm.Nics.Select(n => n.Network).Except(used, StringComparer.Ordinal);

        // Without systemd, the supervisor would take the end of this hypervisor for that of the next VM with the same name.
        await supervisor.RemoveAsync(
            Restarts ? [units.Vm(vm), units.Tap(vm), .. unused.Select(units.Bridge)] : [ProgramOf(vm, null)], TimeSpan.FromSeconds(10), token);
        VmEnds.Clear(units.Directories.Of(vm));
        DueStart.Clear(units.Directories, vm.Name);
    }

    /// <summary>Removes the unit of a network that a VM leaves, unless another NIC uses the network.</summary>
    public Task LeaveAsync(VmRecord vm, VmNic nic, IEnumerable<VmRecord> others, CancellationToken token) =>
        Restarts && others.All(o => o.Nics.All(n => n.Network != nic.Network || (o.Id == vm.Id && n.Key == nic.Key)))
            ? supervisor.RemoveAsync([units.Bridge(nic.Network)], TimeSpan.FromSeconds(10), token)
            : Task.CompletedTask;

    private static void Check(string? failure)
    {
        if (failure is not null)
        {
            throw new VmStartException(failure);
        }
    }

    private ProgramDescription ProgramOf(VmRecord vm, VmStart? start) => Restarts ? units.Vm(vm) : units.Child(vm, start);

    /// <summary>Returns the last line of output from the hypervisor, or from the check that runs before it.</summary>
    private async Task<string?> LastWordsAsync(ProgramDescription program, VmFiles files, CancellationToken token)
    {
        string text = Restarts
            ? await Host.Current.ReadJournalAsync(program.Unit, token)
            : Host.Files.Exists(files.HypervisorLog) ? Host.Files.ReadAllText(files.HypervisorLog) : "";
        return text.Split('\n').LastOrDefault(l => !string.IsNullOrWhiteSpace(l))?.Trim();
    }
}
