using System.Globalization;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>The network device of the mesh with its WireGuard configuration interface.</summary>
/// <param name="Process">The wireguard-go process that serves the device. Null if the kernel implements WireGuard.</param>
internal sealed record MadeDevice(LinkInfo Link, IMeshDevice Wireguard, TunnelProcess? Process)
{
    /// <summary>True if the device and its process are the same. A recreated device has neither key nor peers.</summary>
    public bool IsSame(MadeDevice? other) => other is not null && other.Link.Index == Link.Index && other.Process == Process;

    public override string ToString() => Process is null ? "kernel" : string.Create(CultureInfo.InvariantCulture, $"process {Process.Pid}");
}

/// <summary>
/// Ensures that the device of the mesh exists and that WireGuard runs on it. If the kernel has no WireGuard, a wireguard-go process serves the device. The
/// device is created separately and survives that process. Deleting a device takes the kernel 0.1 s, or 1 s under load, and would also remove its addresses and
/// routes.
/// </summary>
internal sealed partial class DeviceKeeper(IProgramSupervisor supervisor, HomeNamespace home, TimeProvider time, ILogger logger)
{
    /// <summary>How long to wait until a new process answers, and until an ended process is completely gone.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(10);

    private readonly long _begun = time.GetTimestamp();
    private readonly RestartPause _pause = new();
    private MadeDevice? _made;
    private Task _ended = Task.CompletedTask;
    private TimeSpan _madeAt;
    private (TimeSpan Until, string Why) _paused = (TimeSpan.Zero, "");
    private bool _kernelCannot;

    public MeshLink Link { get; } = new(home.OpenRoute());

    /// <summary>Signals when the process ends.</summary>
    public ProcessEnds Ends { get; } = new();

    /// <summary>True if there is no device to supervise.</summary>
    public bool IsIdle => _made is null;

    private TimeSpan Now => time.GetElapsedTime(_begun);

    /// <summary>Returns the device. Recreates it if necessary.</summary>
    /// <exception cref="DataplaneException">The device cannot be created. The message says why.</exception>
    /// <exception cref="IOException">The process does not answer.</exception>
    /// <exception cref="Kcore.Netlink.NetlinkException">The kernel refuses the device.</exception>
    public async Task<MadeDevice> KeepAsync(int mtu, CancellationToken token)
    {
        if (_made is { } made)
        {
            if (made.Process is null or { IsAlive: true } && Link.Find() is { } still && still.Index == made.Link.Index)
            {
                return _made = made with { Link = still };
            }

            _made = null;
            await LostAsync(made, token);
        }

        LinkInfo? seen = Link.Find();
        if (seen is null && Now >= _paused.Until)
        {
            try
            {
                seen = await MakeAsync(mtu, token);
            }
            catch (NetlinkException e)
            {
                // Start a pause. Otherwise this would be repeated four times a second, and the data plane waits during each attempt.
                throw Failed(e.Message);
            }
        }

        if (seen is { Kind: "wireguard", Group: KcoreMark.LinkGroup })
        {
            return _made = new MadeDevice(seen, new KernelMeshDevice(home), null);
        }

        if (seen is { Kind: "tun", Group: KcoreMark.LinkGroup } && Processes() is [var process, ..])
        {
            // The process was started by an earlier daemon, or restarted by systemd.
            return await ServedAsync(process, token);
        }

        return Now < _paused.Until ? throw new DataplaneException(_paused.Why)
            : seen is { Kind: "tun", Group: KcoreMark.LinkGroup } ? await StartAsync(token)
            : throw new DataplaneException($"foreign device \"{MeshIntent.Device}\"{(seen?.Kind is { Length: > 0 } kind ? $" of kind {kind}" : "")} uses the name of the mesh device");
    }

    /// <summary>Removes the device and its process. Returns false if neither existed.</summary>
    public async Task<bool> RemoveAsync(CancellationToken token)
    {
        LinkInfo? seen = Link.Find();
        IReadOnlyList<TunnelProcess> running = seen is { Kind: "tun" } || _made?.Process is not null ? Processes() : [];
        bool ours = seen is { Group: KcoreMark.LinkGroup };
        bool any = ours || running.Count > 0 || _made is not null;
        if (any)
        {
            // Stop the service even if no process runs at this moment, because systemd may be about to restart it.
            await supervisor.StopAsync(TunnelProcess.Describe(), _timeout, token);
            foreach (TunnelProcess process in running)
            {
                process.End();
            }

            if (ours)
            {
                Link.Delete(seen!);
            }
        }

        (_made, _paused) = (null, (TimeSpan.Zero, ""));
        return any;
    }

    private async Task LostAsync(MadeDevice made, CancellationToken token)
    {
        Log.Gone(logger, MeshIntent.Device);
        if (made.Process is not { } process)
        {
            return;
        }

        // Kill the process. It would also end by itself after losing its device, but that takes longer than starting a new one.
        process.EndAtOnce();

        // Wait until its last thread has ended. Until then it holds the UDP port and the device, and a new process would fail.
        await GoneAsync(_ended, token);
        _paused = (Now + _pause.After(Now - _madeAt), $"{TunnelProcess.Program} keeps exiting");
    }

    private async Task<LinkInfo> MakeAsync(int mtu, CancellationToken token)
    {
        // End processes without a device. They are useless and would be mistaken for the new process.
        foreach (TunnelProcess idle in Processes())
        {
            idle.EndAtOnce();
            await GoneAsync(idle.EndedAsync(), token);
        }

        using Turn turn = await Turn.TakeAsync(home.Making, token);
        _kernelCannot = _kernelCannot || !Link.TryCreate(mtu);
        if (_kernelCannot)
        {
            Link.CreateServed(home);
        }

        return Link.Find() ?? throw new DataplaneException($"{MeshIntent.Device} was deleted while it was being created");
    }

    private async Task<MadeDevice> StartAsync(CancellationToken token)
    {
        for (TimeSpan since = Now; Link.Find() is { } held && held.Flags.HasFlag(LinkFlags.LowerUp) && Now - since < _timeout;)
        {
            // Another process still has the device open.
            await Task.Delay(_poll, time, token);
        }

        ProgramDescription program = TunnelProcess.Describe();
        if (await supervisor.StartAsync(program, token) is { } refused)
        {
            throw Failed(Path.IsPathRooted(program.Path)
                ? refused
                : $"this kernel has no WireGuard, and {TunnelProcess.Program} is not installed: apt install {TunnelProcess.Program}");
        }

        try
        {
            return Processes() is [var started, ..] ? await ServedAsync(started, token) : throw new IOException($"{TunnelProcess.Program} exited immediately after its start");
        }
        catch (IOException e)
        {
            // Stop the service as well, so that systemd does not restart a process that does not work.
            await supervisor.StopAsync(TunnelProcess.Describe(), _timeout, token);
            foreach (TunnelProcess useless in Processes())
            {
                useless.EndAtOnce();
            }

            throw Failed(e.Message);
        }
    }

    /// <summary>Waits until the process answers, and returns the device.</summary>
    private async Task<MadeDevice> ServedAsync(TunnelProcess process, CancellationToken token)
    {
        UapiMeshDevice device = new(process.SocketPath, time);
        for (TimeSpan since = Now; ;)
        {
            try
            {
                _ = await device.ReadAsync(token);
                (_ended, _madeAt) = (Ends.Watch(process), Now);

                // Read the device again, because the process has changed its MTU.
                return _made = new MadeDevice(Link.Find() ?? throw new DataplaneException($"{MeshIntent.Device} was deleted"), device, process);
            }
            catch (IOException) when (process.IsAlive && Now - since < _timeout)
            {
                await Task.Delay(_poll, time, token);
            }
        }
    }

    private DataplaneException Failed(string failure)
    {
        _paused = (Now + _pause.After(TimeSpan.Zero), failure);
        return new DataplaneException(failure);
    }

    private async Task GoneAsync(Task ended, CancellationToken token)
    {
        await FirstOf.WaitAsync(_ => [ended], _timeout, time, token);
    }

    /// <summary>Returns the running processes, oldest first. Only the oldest can have the device. The others end by themselves.</summary>
    private IReadOnlyList<TunnelProcess> Processes() => TunnelProcess.FindAll(home.Run(RunningProcess.CurrentNamespace));

    private static partial class Log
    {
        [LoggerMessage(6111, LogLevel.Warning, "{Device} no longer exists; encrypted networks carry no traffic until it is recreated")]
        public static partial void Gone(ILogger logger, string device);
    }
}
