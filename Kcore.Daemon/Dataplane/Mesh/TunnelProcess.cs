using System.Globalization;
using Kcore.Daemon.Programs;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>
/// A running wireguard-go process that serves the device of the mesh. It is identified by its command line and its network namespace. Each namespace has at
/// most one device with this name and one daemon.
/// </summary>
internal sealed record TunnelProcess(int Pid, ulong StartTime) : RunningProcess(Pid, StartTime)
{
    public const string Program = "wireguard-go";

    /// <summary>The directory of the program's control socket. wg(8) expects it there as well.</summary>
    private const string SocketDirectory = "/run/wireguard";

    /// <summary>The path goes through the root directory of the process, because the process may have a private instance of the socket directory.</summary>
    public string SocketPath => string.Create(CultureInfo.InvariantCulture, $"/proc/{Pid}/root{SocketDirectory}/{MeshIntent.Device}.sock");

    public static ProgramDescription Describe() => new(
        "kcore-wireguard.service", "Kcore encrypted mesh (WireGuard in user space)", ProgramPath.Find(Program) ?? Program, ["-f", MeshIntent.Device])
    {
        Environment = [("LOG_LEVEL", "error"), ("WG_PROCESS_FOREGROUND", "1")],

        // At a shutdown, the daemon and its VMs need the other nodes until they have stopped.
        UnitLines = ["StartLimitIntervalSec=0", "Before=kcored.service"],

        // The daemon restarts the process earlier than this. systemd does it only while the daemon does not run.
        ServiceLines = ["Restart=always", "RestartSec=1s", .. UnitText.Hardening],
        PrivateDirectory = SocketDirectory,

        // The process can outlive the daemon. If its output were a pipe to the daemon, the next write would then end it.
        Output = "/dev/null",
        Recognises = IsTunnel,
    };

    /// <summary>Returns all such processes in the network namespace, oldest first.</summary>
    /// <param name="ns">The namespace, as <see cref="RunningProcess.CurrentNamespace"/> returns it.</param>
    public static IReadOnlyList<TunnelProcess> FindAll(string ns) =>
    [
        .. FindAll((_, commandLine) => IsTunnel(commandLine) ? Program : null)
            .Select(p => new TunnelProcess(p.Pid, p.StartTime))
            .Where(p => p.IsIn(ns))
            .OrderBy(p => p.StartTime).ThenBy(p => p.Pid),
    ];

    private static bool IsTunnel(string[] commandLine) => commandLine is [var program, "-f", MeshIntent.Device, ..] && Path.GetFileName(program) == Program;
}
