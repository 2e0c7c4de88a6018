using System.Collections.Immutable;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Running;
using Kcore.VmSimulation.Qemu;

namespace Kcore.VmSimulation.Machines;

/// <summary>Runs hypervisors on a host without systemd. A daemon knows the exit status only of those that it has started.</summary>
internal sealed class SimulatedChildren(SimulatedProcess daemon) : IProgramSupervisor
{
    private readonly Dictionary<string, int?> _exits = [];

    public bool Restarts => false;

    public Task<string?> InstallAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token) => Task.FromResult<string?>(null);

    public async Task<string?> StartAsync(ProgramDescription program, CancellationToken token)
    {
        await daemon.PauseAsync(token);
        _exits.Remove(program.Unit);
        try
        {
            SimulatedQemu.Start(daemon.Machine, program.Arguments).Process.Exited += status => _exits[program.Unit] = status;
            return null;
        }
        catch (IOException e)
        {
            return e.Message;
        }
    }

    public async Task<string?> StopAsync(ProgramDescription program, TimeSpan limit, CancellationToken token)
    {
        await daemon.PauseAsync(token);
        Find(program)?.Exit(0);
        return null;
    }

    public async Task<string?> RemoveAsync(IReadOnlyCollection<ProgramDescription> programs, TimeSpan limit, CancellationToken token)
    {
        foreach (ProgramDescription program in programs)
        {
            await StopAsync(program, limit, token);
            _exits.Remove(program.Unit);
        }

        return null;
    }

    public async Task<ImmutableDictionary<string, ProgramState>> ReadAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token)
    {
        await daemon.PauseAsync(token);
        return programs.ToImmutableDictionary(p => p.Unit, p => Find(p) is { } running
            ? ProgramState.Unknown with { Activity = ProgramActivity.Running, Pid = running.Handle.Pid, RunningSince = DateTimeOffset.UnixEpoch }
            : ProgramState.Unknown with { ExitStatus = _exits.GetValueOrDefault(p.Unit) });
    }

    private SimulatedProcess? Find(ProgramDescription program) => daemon.Machine.Hypervisors.Find(q => VmUnits.NameOf(q.Vm) == program.Unit)?.Process;
}
