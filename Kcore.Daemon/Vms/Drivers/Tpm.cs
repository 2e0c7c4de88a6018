using Kcore.Contracts;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>The TPM of a VM, which the program swtpm emulates. Pure.</summary>
internal static class Tpm
{
    /// <summary>The device in the command line of QEMU.</summary>
    public const string Device = "tpm-crb,tpmdev=tpm0";

    /// <summary>
    /// Starts swtpm in the background, which ends when QEMU closes the connection, and then becomes QEMU. So both belong to the same unit, and the process that Kcore observes
    /// is QEMU.
    /// </summary>
    private const string Script =
        """tpm=$1 state=$2 socket=$3; shift 3; "$tpm" socket --tpm2 --tpmstate "backend-uri=file://$state" --ctrl "type=unixio,path=$socket" --terminate --daemon && exec "$@" """;

    public static string[] Options(VmLaunch launch) => !launch.HasTpm ? [] :
    [
        "-chardev", $"socket,id=tpm,path={QemuCommand.Escape(Path.Combine(launch.Sockets, VmSockets.Tpm))}",
        "-tpmdev", "emulator,id=tpm0,chardev=tpm",
        "-device", launch.Hardware?.Tpm == "tis" ? "tpm-tis,tpmdev=tpm0" : Device,
    ];

    /// <summary>Whether a command line of QEMU has a TPM.</summary>
    public static bool IsIn(IEnumerable<string> arguments) => arguments.Contains("-tpmdev", StringComparer.Ordinal);

    /// <summary>Returns a command that starts the TPM before the hypervisor.</summary>
    /// <param name="program">Path of swtpm.</param>
    /// <param name="state">The file with the secrets of the TPM.</param>
    public static VmCommand Before(VmCommand hypervisor, string program, string state, string sockets, VmHardware? hardware = null) =>
        new("/bin/sh", ["-c", ScriptFor(hardware), "sh", program, state, Path.Combine(sockets, VmSockets.Tpm), hypervisor.Program, .. hypervisor.Arguments]);

    /// <summary>Without the option, swtpm emulates version 1.2.</summary>
    private static string ScriptFor(VmHardware? hardware) =>
        (hardware?.TpmVersion == "1.2" ? Script.Replace(" --tpm2", "", StringComparison.Ordinal) : Script).TrimEnd();
}
