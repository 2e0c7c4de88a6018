using System.ComponentModel;
using System.Diagnostics;
using System.Net.Sockets;
using System.Security.Cryptography;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Virtualization;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Platform;

internal sealed class LinuxPlatform : IPlatform
{
    private readonly UnitCommands _commands = new(TimeProvider.System);

    public IFileSystem Files { get; } = new LinuxFileSystem();

    public IDrives Drives { get; } = new LinuxDrives();

    public TimeSpan Uptime => BootTime.Now;

    public string BootId => HostBoot.Id;

    public long AvailableMemory => HostMemory.Available();

    public void FillRandom(Span<byte> bytes) => RandomNumberGenerator.Fill(bytes);

    public IListener Listen(string path)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Bind(new UnixDomainSocketEndPoint(path));
        socket.Listen(1);
        return new Listener(socket);
    }

    public async Task<Stream> ConnectAsync(string path, CancellationToken token)
    {
        Socket socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), token);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch (SocketException e)
        {
            socket.Dispose();
            throw new IOException($"{path}: {e.Message}", e);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    public Task PumpAsync(StreamPump pump, CancellationToken token) => pump.RunOnThreadAsync(token);

    public bool HasDevice(HomeNamespace home, string name) => home.HasDevice(name);

    public SystemUser? FindUser(string name) => SystemUser.Find(name);

    public RunningProcess? FindProcess(int pid) => RunningProcess.Find(pid, _ => true);

    public RunningProcess StartDetached(string[] command)
    {
        try
        {
            // With the redirections, the program gets none of the daemon's files.
            using Process process = ProgramPath.Start(new ProcessStartInfo("setsid", command)
            {
                UseShellExecute = false,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            });
            return FindProcess(process.Id) ?? throw new IOException($"{command[0]} has ended at once");
        }
        catch (Win32Exception e)
        {
            throw new IOException(e.Message, e);
        }
    }

    public bool SetWatchdog(RunningProcess process, TimeSpan? limit) =>
        limit is { } time ? ServiceWatchdog.Feed(process.Pid, time) : ServiceWatchdog.End(process.Pid);

    public async Task<string> ReadJournalAsync(string unit, CancellationToken token) =>
        (await _commands.AskAsync("journalctl", [$"_SYSTEMD_UNIT={unit}", "--lines=20", "--output=cat", "--no-pager", "--quiet"], token)).Output;

    private sealed class Listener(Socket socket) : IListener
    {
        public async Task<Stream> AcceptAsync(CancellationToken token) => new EagerSocket(await socket.AcceptAsync(token));

        public void Dispose() => socket.Dispose();
    }
}
