using System.Collections.Immutable;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>
/// What a guest stores outside of its disks: the UEFI variables and the state of the TPM. Both go wherever the boot disk goes, because they can have its boot
/// entry and its key. Each file may be missing, and then never replaces one that exists.
/// </summary>
internal sealed record FirmwareFiles(string Variables, string Tpm)
{
    public ImmutableArray<string> All => [Variables, Tpm];

    /// <summary>Whether there is a TPM that must not be lost. It exists from the first start of its VM.</summary>
    public bool HasTpm => Host.Files.Exists(Tpm);

    /// <summary>The names under which a roll back prepares the files.</summary>
    public FirmwareFiles Pending => new(Variables + ".part", Tpm + ".part");

    /// <summary>Returns the files that belong to a kept disk, or to the boot disk of a snapshot.</summary>
    public static FirmwareFiles Beside(string disk) => new(Path.ChangeExtension(disk, ".fd"), Path.ChangeExtension(disk, ".tpm"));

    /// <summary>Copies one file that no guest uses.</summary>
    public static void Copy(string from, string to) => FirmwareContent.Read(from).WriteTo(to);

    /// <summary>Copies files that no guest uses.</summary>
    public void CopyTo(FirmwareFiles target)
    {
        Copy(Variables, target.Variables);
        Copy(Tpm, target.Tpm);
    }

    /// <summary>Copies files that a guest may be writing.</summary>
    public async Task CaptureAsync(FirmwareFiles target, TimeProvider time, CancellationToken token)
    {
        foreach ((string from, string to) in All.Zip(target.All))
        {
            (await FirmwareContent.CaptureAsync(from, time, token)).WriteTo(to);
        }
    }

    /// <summary>Idempotent. The caller flushes the directories.</summary>
    public void MoveTo(FirmwareFiles target)
    {
        foreach ((string from, string to) in All.Zip(target.All).Where(pair => Host.Files.Exists(pair.First)))
        {
            Host.Files.Move(from, to, overwrite: true);
        }
    }

    public void Flush()
    {
        foreach (string path in All.Where(Host.Files.Exists))
        {
            using HostFile file = Host.Files.Open(path, OpenMode.Read);
            file.Sync();
        }
    }
}
