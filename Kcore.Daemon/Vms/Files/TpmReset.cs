using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>Gives a stopped VM an empty TPM. The old state may have the key of a disk, so it is kept until a user deletes it.</summary>
internal static class TpmReset
{
    /// <returns>The path of the old state. Null if there was none.</returns>
    /// <exception cref="IOException">A file cannot be read or written. The VM keeps its state.</exception>
    public static string? Run(VmFiles files)
    {
        string state = files.Tpm;
        if (!Host.Files.Exists(state) || Host.Files.LengthOf(state) <= TpmState.HeaderBytes)
        {
            return null;
        }

        // Names of detached disks have no dots, so none of them takes this file for its own.
        string kept = Enumerable.Range(1, int.MaxValue)
            .Select(i => Path.Combine(files.Kept, $"{files.Name}.{i}.tpm")).First(p => !Host.Files.Exists(p));
        Host.Files.CreateDirectory(files.Kept, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        FirmwareFiles.Copy(state, kept);

        // swtpm formats a file without its signature. Unlike a missing file, it also replaces the state in a replica.
        Host.Files.WriteDurably(state, new byte[TpmState.HeaderBytes]);
        return kept;
    }
}
