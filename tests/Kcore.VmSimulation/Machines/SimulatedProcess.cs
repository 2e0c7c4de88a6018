using System.Net.Sockets;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Machines;

/// <summary>A process of a simulated machine, and the operating system as it sees it.</summary>
internal sealed class SimulatedProcess : Actor, IPlatform
{
    public const int Killed = 137;

    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public SimulatedProcess(Machine machine, params string[] command)
        : base(machine.Scheduler, machine.ClockRate)
    {
        (Machine, Command, Files) = (machine, command, new SimulatedFiles(this));
        Handle = new ProcessHandle(this, ++machine.LastPid);
        machine.Processes.Add(this);
    }

    public Machine Machine { get; }

    public string[] Command { get; set; }

    public RunningProcess Handle { get; }

    public SimulatedFiles Files { get; }

    public IDrives Drives => new SimulatedDrives(this);

    /// <summary>Receives the exit status.</summary>
    public Action<int>? Exited { get; set; }

    /// <summary>A fault that happens after a number of further changes of files.</summary>
    public (int Changes, Action Fault)? Fuse { get; set; }

    public TimeSpan Uptime => (Scheduler.Now - Machine.BootedAt + TimeSpan.FromSeconds(3)) * Machine.ClockRate;

    public string BootId => $"boot-{Machine.BootedAt.Ticks}";

    public long AvailableMemory => Machine.LacksMemory ? 0 : 64L << 30;

    IFileSystem IPlatform.Files => Files;

    /// <summary>Runs code as this process.</summary>
    public T Run<T>(Func<T> code)
    {
        IPlatform caller = Host.Current;
        Host.Current = this;
        try
        {
            return code();
        }
        finally
        {
            Host.Current = caller;
        }
    }

    /// <summary>Starts a task of this process. An exception is a violation while the process lives.</summary>
    public void Spawn(Func<Task> work) => Scheduler.Observe(Run(async () =>
    {
        try
        {
            await work();
        }
        catch (Exception) when (!IsAlive)
        {
            // Nothing that the process does has an effect any more.
        }
    }));

    public void Exit(int status = Killed)
    {
        if (IsAlive)
        {
            End();
            Machine.Processes.Remove(this);
            Exited?.Invoke(status);
            _ended.SetResult();
        }
    }

    public void KillAsGuard()
    {
        if (IsAlive)
        {
            Machine.GuardKills?.Invoke();
            Exit();
        }
    }

    /// <summary>Keeps the code of a crashed process from changing anything on its way to the next await.</summary>
    public void BeforeChange()
    {
        if (IsAlive && Fuse is (var left, var fault))
        {
            Fuse = left > 0 ? (left - 1, fault) : null;
            (Fuse is null ? fault : null)?.Invoke();
        }

        ObjectDisposedException.ThrowIf(!IsAlive, this);
    }

    public void FillRandom(Span<byte> bytes) => Scheduler.Random.NextBytes(bytes);

    public IListener Listen(string path)
    {
        Files.TryOpen(path, OpenMode.New);
        return Machine.Listeners[Files.Get(path)] = new SimulatedListener(this);
    }

    /// <summary>Serves each client of a socket in a task of its own. Replaces an old socket.</summary>
    public IListener Serve(string path, Func<Stream, Task> serve)
    {
        Files.Delete(path);
        var listener = (SimulatedListener)Listen(path);
        listener.Serve = client => Spawn(async () =>
        {
            await using (client)
            {
                try
                {
                    await serve(client);
                }
                catch (IOException)
                {
                    // The client has disconnected.
                }
            }
        });
        return listener;
    }

    public Task<Stream> ConnectAsync(string path, CancellationToken token) =>
        IsAlive && Files.Find(path) is { } socket && Machine.Listeners.GetValueOrDefault(socket) is { IsOpen: true } listener
            ? Task.FromResult<Stream>(listener.Connect(this))
            : Task.FromException<Stream>(new IOException($"{path}: Connection refused", new SocketException((int)SocketError.ConnectionRefused)));

    public Task PumpAsync(StreamPump pump, CancellationToken token) => pump.RunAsync(token);

    public bool HasDevice(HomeNamespace home, string name) => Machine.Devices.Contains(name);

    public SystemUser? FindUser(string name) => null;

    public RunningProcess? FindProcess(int pid) => Machine.Processes.Find(p => p.Handle.Pid == pid)?.Handle;

    public RunningProcess StartDetached(string[] command)
    {
        BeforeChange();
        var guard = new SimulatedProcess(Machine, command);
        guard.Spawn(async () =>
        {
            await VmWatchdog.RunAsync(Machine.Directories, command[^1], guard, CancellationToken.None);
            guard.Exit(0);
        });
        return guard.Handle;
    }

    public bool SetWatchdog(RunningProcess process, TimeSpan? limit) => IsAlive && Machine.Systemd!.SetWatchdog(process, limit);

    public Task<string> ReadJournalAsync(string unit, CancellationToken token) => Task.FromResult(Machine.Systemd!.JournalOf(unit));

    private sealed record ProcessHandle(SimulatedProcess Process, int Pid) : RunningProcess(Pid, (ulong)Pid)
    {
        public override bool IsAlive => Process.IsAlive;

        public override bool IsStopped => Process is { IsAlive: true, IsFrozen: true };

        private static SimulatedProcess Caller => (SimulatedProcess)Host.Current;

        public override long? MemoryBytes() => IsAlive ? 0 : null;

        public override string[]? CommandLine() => IsAlive ? Process.Command : null;

        public override async Task EndedAsync()
        {
            await Process._ended.Task;
            await Caller.PauseAsync();
        }

        public override void EndAtOnce() =>
            Caller.Deliver(Caller.Command is [_, UnitCommandLine.Guard, ..] ? Process.KillAsGuard : () => Process.Exit());

        public override void Freeze() => Caller.Deliver(Process.Freeze);

        public override void Continue() => Caller.Deliver(Process.Thaw);
    }
}
