using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>
/// The versions of the TPM state that swtpm reads (PERSISTENT_ALL_VERSION in src/tpm2/NVMarshal.c of libtpms). Version 4 came with the profiles of libtpms
/// 0.10, which swtpm lists among its capabilities.
/// </summary>
internal static class TpmVersions
{
    private const int WithoutProfiles = 3;
    private const int WithProfiles = 4;

    /// <summary>Refuses a state with which the VM could not start. Asks swtpm only if not all of its versions read the state.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static async Task CheckAsync(string vm, int? version, HostCapabilities host, TimeProvider time, CancellationToken token)
    {
        if (version > WithoutProfiles && host.Tpm is { } program)
        {
            Check(vm, version.Value, (await new UnitCommands(time).AnswerAsync(program, ["socket", "--tpm2", "--print-capabilities"], token)).Output);
        }
    }

    /// <param name="capabilities">The output of <c>swtpm socket --print-capabilities</c>.</param>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void Check(string vm, int version, string capabilities)
    {
        int newest = capabilities.Contains("\"cmdarg-profile\"", StringComparison.Ordinal) ? WithProfiles : WithoutProfiles;
        if (version > newest)
        {
            throw Errors.Precondition(
                $"the TPM state of VM '{vm}' has version {version}, and swtpm on this node reads only versions up to {newest}",
                Remedy.Run("kctl import vm --help"),
                $"version {WithProfiles} needs a node with swtpm 0.10",
                "--file tpm=none (Proxmox: --file tpmstate0=none) gives the VM an empty TPM; BitLocker then asks for its recovery key");
        }
    }
}
