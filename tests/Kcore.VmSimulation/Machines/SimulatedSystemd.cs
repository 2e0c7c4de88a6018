using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Running;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Machines;

/// <summary>Runs the units of VMs as systemd does, from the lines that the daemon writes into them.</summary>
internal sealed class SimulatedSystemd(Machine machine) : IProgramSupervisor
{
    private readonly SortedDictionary<string, Unit> _units = new(StringComparer.Ordinal);
    private SimulatedProcess _init = null!;
    private bool _isShuttingDown;

    public bool Restarts => true;

    public void Boot(SimulatedProcess init)
    {
        (_init, _isShuttingDown) = (init, false);
        foreach (ProgramDescription program in _units.Values.Select(u => u.Program).ToArray())
        {
            Unit unit = _units[program.Unit] = new Unit(program);
            if (program.Lifetime == UnitLifetime.StartsAtBoot)
            {
                Start(unit, TimeSpan.Zero);
            }
        }
    }

    /// <summary>Stops all units, and refuses to start them.</summary>
    public void ShutDown()
    {
        _isShuttingDown = true;
        Array.ForEach([.. _units.Values], Stop);
    }

    public string JournalOf(string unit) => _units.GetValueOrDefault(unit)?.Journal ?? "";

    public bool SetWatchdog(RunningProcess process, TimeSpan? limit)
    {
        // Messages for other processes are ignored without an answer.
        if (_units.Values.FirstOrDefault(u => u.Hypervisor?.Process.Handle == process && u.Setting("NotifyAccess") == "main") is { Hypervisor: { } qemu } unit)
        {
            unit.Watchdog?.Dispose();
            unit.Watchdog = _init.CreateTimer(_ => qemu.Process.KillAsGuard(), null, limit ?? Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        return true;
    }

    public async Task<string?> InstallAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token)
    {
        await CallAsync(token);
        foreach (ProgramDescription program in programs.Where(p => p.Arguments[0] == UnitCommandLine.Execute))
        {
            _units.TryAdd(program.Unit, new Unit(program));
            _units[program.Unit].Program = program;
        }

        return null;
    }

    public async Task<string?> StartAsync(ProgramDescription program, CancellationToken token)
    {
        await InstallAsync([program], token);
        Unit unit = _units[program.Unit];
        if (!_isShuttingDown && unit.State.Activity is ProgramActivity.Stopped or ProgramActivity.Failed)
        {
            unit.Starts.Reset();
            Start(unit, TimeSpan.Zero);
        }

        return _isShuttingDown ? "Transaction is destructive" : null;
    }

    public async Task<string?> StopAsync(ProgramDescription program, TimeSpan limit, CancellationToken token)
    {
        await CallAsync(token);
        if (_units.TryGetValue(program.Unit, out Unit? unit))
        {
            Stop(unit);
            await machine.Scheduler.UntilAsync(() => unit.Hypervisor is null, limit.TotalSeconds);
            await CallAsync(token);
        }

        return null;
    }

    public async Task<string?> RemoveAsync(IReadOnlyCollection<ProgramDescription> programs, TimeSpan limit, CancellationToken token)
    {
        foreach (ProgramDescription program in programs)
        {
            await StopAsync(program, limit, token);
            _units.Remove(program.Unit);
        }

        return null;
    }

    public async Task<ImmutableDictionary<string, ProgramState>> ReadAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token)
    {
        await CallAsync(token);
        return programs.ToImmutableDictionary(p => p.Unit, p => _units.GetValueOrDefault(p.Unit)?.State ?? ProgramState.Unknown);
    }

    private static Task CallAsync(CancellationToken token) => ((Actor)Host.Current).PauseAsync(token);

    private void Start(Unit unit, TimeSpan pause) => _init.Spawn(async () =>
    {
        ProgramState starting = unit.State = unit.State with { Activity = ProgramActivity.Starting };
        await Task.Delay(pause, _init);

        // The unit waits for that of its network devices.
        await machine.Scheduler.UntilAsync(() => machine.Devices.Length > 0, 60);
        await new UnitPrograms(Machine.Directories, _init, TextWriter.Null).PassGateAsync(CancellationToken.None);
        await _init.PauseAsync();

        // The wait for the devices outlasts a power cut, after which the host has other units.
        if (ReferenceEquals(unit.State, starting) && _units.GetValueOrDefault(unit.Program.Unit) == unit)
        {
            Execute(unit);
        }
    });

    private void Execute(Unit unit)
    {
        bool isSpent = unit.Starts.IsSpent(machine.Scheduler.Now);
        if (isSpent || unit.Settings("ConditionPathExists").Any(path => _init.Files.Exists(path.TrimStart('!')) == path.StartsWith('!')))
        {
            unit.State = unit.State with { Activity = isSpent ? ProgramActivity.Failed : ProgramActivity.Stopped };
            return;
        }

        unit.Starts.Note(machine.Scheduler.Now);
        try
        {
            _init.Files.CreateDirectory(unit.Files.Sockets);
            new UnitPrograms(unit.Directories, _init, TextWriter.Null).Check(unit.Files.Name);
            unit.Hypervisor = SimulatedQemu.Start(machine, VmStart.Read(unit.Files.Start).Arguments);
            unit.Hypervisor.Process.Exited += status => _init.After(machine.Scheduler.Latency(), () => _init.Run(() => Ended(unit, status)));
            unit.State = new ProgramState(ProgramActivity.Running, "", "", unit.State.Restarts, unit.Hypervisor.Process.Handle.Pid, _init.GetUtcNow(), null);
        }
        catch (Exception e) when (e is VmStartException or IOException)
        {
            machine.Note("systemd: " + (unit.Journal = e.Message));
            Ended(unit, status: 1);
        }
    }

    /// <returns>Whether the unit starts again.</returns>
    private bool Ended(Unit unit, int status)
    {
        bool wasAsked = unit.State.Activity == ProgramActivity.Stopping, restarts = !wasAsked && status != 0 && unit.Setting("Restart") != "no";
        if (!wasAsked && _init.Files.DirectoryExists(unit.Files.Directory))
        {
            VmEnds.Note(unit.Files, "exited", $"{status}");
        }

        _init.Files.DeleteDirectory(unit.Files.Sockets, recursive: true);
        unit.Hypervisor = null;
        unit.State = _isShuttingDown ? ProgramState.Unknown
            : new ProgramState(
                status == 0 ? ProgramActivity.Stopped : ProgramActivity.Failed, "", "", restarts ? unit.State.Restarts + 1 : 0, 0, null, status);
        if (restarts)
        {
            Start(unit, unit.Seconds("RestartSec"));
        }

        return restarts;
    }

    private void Stop(Unit unit)
    {
        unit.State = unit.State with { Activity = unit.Hypervisor is null ? ProgramActivity.Stopped : ProgramActivity.Stopping };
        if (unit.Hypervisor is { } qemu)
        {
            _init.After(unit.Seconds("TimeoutStopSec"), () => qemu.Process.Exit());
            qemu.Process.CreateTimer(_ => qemu.PressPowerButton(), null, machine.Scheduler.Latency(), TimeSpan.FromSeconds(5));
        }
    }

    private sealed class Unit(ProgramDescription program)
    {
        public ProgramDescription Program { get; set; } = program;

        /// <summary>Those that the command line of the unit names.</summary>
        public VmDirectories Directories =>
            Machine.Directories with { Data = Program.Arguments.SkipWhile(word => word != "--vm-data-dir").ElementAt(1) };

        public VmFiles Files => Directories.In(storage: null, Program.Arguments[^1]);

        public ProgramState State { get; set; } = ProgramState.Unknown;

        public StartBudget Starts { get; } = new();

        public SimulatedQemu? Hypervisor { get; set; }

        public ITimer? Watchdog { get; set; }

        public string Journal { get; set; } = "";

        public IEnumerable<string> Settings(string key) =>
            Program.UnitLines.Concat(Program.ServiceLines).Where(l => l.StartsWith(key + "=", StringComparison.Ordinal)).Select(l => l[(key.Length + 1)..]);

        public string? Setting(string key) => Settings(key).FirstOrDefault();

        public TimeSpan Seconds(string key) => TimeSpan.FromSeconds(int.Parse(Setting(key)!, CultureInfo.InvariantCulture));
    }
}
