using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Commands;
using Kcore.Ctl.Manifests;

namespace Kcore.Ctl.Restores;

/// <summary>One backup of a VM with its description.</summary>
/// <param name="Backup">The file of the disk from which the VM boots.</param>
/// <param name="Request">The request that creates the VM as it was.</param>
internal sealed record StoredVm(string Backup, CreateVmRequest Request, ImmutableArray<Manifest> Manifests)
{
    /// <summary>The names of the disks, the boot disk first.</summary>
    public ImmutableArray<string> Disks => [NbdClient.BootDisk, .. RemoteDisk.Further(Request).Select(d => d.Name!)];

    /// <param name="options">
    /// The options of <c>kctl restore vm</c>, each after a space, for the suggestion in an error. Null for <c>kctl restore disk</c>.
    /// </param>
    /// <exception cref="CommandFailure">A file of the backup is truncated, missing or cannot be read.</exception>
    public static StoredVm Open(string backup, string vm, string? options)
    {
        RefuseDamaged(backup, vm, options);
        StoredVm stored = Read(backup);
        return stored.Disks.FirstOrDefault(d => !File.Exists(BackupFolder.DiskOf(backup, d))) is not { } missing ? stored : throw CommandFailure.Invalid(
            $"the backup lacks disk '{missing}' of VM '{vm}': {BackupFolder.DiskOf(backup, missing)} does not exist", stored.CheckCommand());
    }

    /// <summary>Reads only the description.</summary>
    /// <exception cref="CommandFailure">The description is damaged.</exception>
    public static StoredVm Read(string backup)
    {
        ImmutableArray<Manifest> manifests = ManifestFile.Read(BackupFolder.ManifestOf(backup), () => Stream.Null);
        return manifests.OfType<Manifest.Vm>().ToArray() is [var vm]
            ? new StoredVm(backup, vm.Request, manifests)
            : throw CommandFailure.Invalid($"{BackupFolder.ManifestOf(backup)} does not describe one VM");
    }

    /// <summary>Returns the command that names the backups which are whole.</summary>
    public string CheckCommand() => $"kctl backup check --from {Path.GetDirectoryName(Backup)}";

    /// <inheritdoc cref="BackupFolder.Member"/>
    public string? Member(string name) => BackupFolder.Member(Backup, name);

    /// <summary>Returns a member that is written in Base64. Empty if the description lacks it.</summary>
    /// <exception cref="CommandFailure">The member is damaged.</exception>
    public byte[] Bytes(string name)
    {
        try
        {
            return Convert.FromBase64String(Member(name) ?? "");
        }
        catch (FormatException)
        {
            throw new CommandFailure(new Problem(ErrorCode.FailedPrecondition, $"{name} in {BackupFolder.ManifestOf(Backup)} is damaged", [], CheckCommand()));
        }
    }

    /// <summary>Passes the content of a disk to <paramref name="use"/>.</summary>
    public void Use(Session session, string disk, Action<IDiskContent> use) => BackupContent.Use(session, BackupFolder.DiskOf(Backup, disk), use);

    /// <summary>Returns what creates a VM with these disks.</summary>
    /// <param name="isCopy">A copy is a new machine. It has the TPM nevertheless, because its disks may be encrypted with it.</param>
    public VmFromDisk Source(Session session, bool isCopy) => new(
        use => Disks.ToList().ForEach(disk => Use(session, disk, content => use(disk, content))),
        Bytes(BackupFolder.UefiVariables),
        isCopy ? null : Member(BackupFolder.Instance),
        isCopy ? null : Member(BackupFolder.Uuid))
    {
        Tpm = Bytes(BackupDescription.Tpm),
        Next = CheckCommand(),
    };

    private static void RefuseDamaged(string backup, string vm, string? options)
    {
        string own = Path.GetDirectoryName(backup)!;
        try
        {
            var damage = new BackupDamage();
            if (damage.OfBackup(backup) is { } found)
            {
                string? whole = BackupFolder.All(own, "").Values.LastOrDefault(other => damage.OfBackup(other) is null);
                throw new CommandFailure(new Problem(
                    ErrorCode.FailedPrecondition,
                    $"the backup of VM '{vm}' is damaged: {found}",
                    [whole is null ? "the directory has no whole backup" : $"the latest whole backup is {Path.GetFileName(whole)}"],
                    whole is null ? $"ls -lR {own}"
                        : options is null ? $"kctl restore disk {vm} --from {whole}"
                        : $"kctl restore vm {vm} --from {whole}{options}"));
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandFailure(new Problem(ErrorCode.FailedPrecondition, $"the backup of VM '{vm}' cannot be read: {e.Message}", [], $"ls -lR {own}"));
        }
    }
}
