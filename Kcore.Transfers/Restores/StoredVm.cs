using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Clones;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Manifests;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>One backup of a VM with its description.</summary>
/// <param name="Backup">The file of the disk from which the VM boots.</param>
/// <param name="Request">The request that creates the VM as it was.</param>
/// <param name="Manifests">The networks, groups and schedules that return with the VM.</param>
internal sealed record StoredVm(string Backup, CreateVmRequest Request, ImmutableArray<Manifest> Manifests, BackupRecord Record)
{
    /// <summary>The names of the disks, the boot disk first.</summary>
    public ImmutableArray<string> Disks =>
        [NbdClient.BootDisk, .. RemoteDisk.Further(Request).Where(d => d.Backup != false).Select(d => d.Name!)];

    /// <summary>As <see cref="Disks"/>, with <see cref="OmittedDisks"/> in their places.</summary>
    public ImmutableArray<string> AllDisks => [NbdClient.BootDisk, .. RemoteDisk.Further(Request).Select(d => d.Name!)];

    /// <summary>The data disks that the VM had, and that the backup leaves out.</summary>
    public IEnumerable<string> OmittedDisks => RemoteDisk.Further(Request).Where(d => d.Backup == false).Select(d => d.Name!);

    /// <summary>The devices of the host that the VM had. A restored VM does not get them.</summary>
    public ImmutableArray<VmDeviceRequest> Devices { get; private init; } = [];

    /// <summary>The name that the VM had when the groups of <see cref="Manifests"/> were stored. It may have another one now.</summary>
    public string NameInGroups { get; private init; } = Request.Name;

    public VmIdentity Identity => new(Request.Name, Record.Instance);

    /// <summary>The command that names the backups which are intact.</summary>
    public Remedy CheckCommand { get; init; } = Remedy.Run($"kctl backup check --from {Path.GetDirectoryName(Backup)}");

    /// <summary>The networks of the VM's NICs.</summary>
    public IEnumerable<CreateNetworkRequest> OwnNetworks =>
        AllNetworks.DistinctBy(n => n.Name).Where(n => (Request.Nics ?? []).Any(nic => nic.Network == n.Name));

    public IEnumerable<CreateNetworkRequest> AllNetworks => Manifests.OfType<Manifest.Network>().Select(n => n.Request);

    /// <summary>Returns the failure for damaged data. It gets the latest backup without this damage.</summary>
    private Func<Problem, string?, ProblemException> Damaged { get; init; } = (problem, _) => new(problem);

    /// <param name="folder">Must be held (<see cref="BackupPlace.Hold"/>).</param>
    /// <exception cref="ProblemException">A file of the backup is truncated, missing or cannot be read.</exception>
    public static StoredVm Open(BackupPlace place, string folder, string backup, OtherBackups others)
    {
        RefuseDamaged(place, folder, backup, others);
        StoredVm stored = place.Name != place.Path
            ? Read(backup) with { CheckCommand = Remedy.Run($"kctl backup check {folder} --from {place.From}") }
            : Read(backup);
        stored = stored with { Damaged = (problem, intact) => others.Instead(problem, place, backup, intact) };
        return stored.Disks.FirstOrDefault(d => !File.Exists(BackupFolder.DiskOf(backup, d))) is not { } missing ? stored : throw ProblemException.Invalid(
            $"the backup lacks disk '{missing}' of VM '{folder}': {BackupFolder.DiskOf(backup, missing)} does not exist", stored.CheckCommand);
    }

    /// <summary>Reads only the description.</summary>
    /// <exception cref="ProblemException">The description is damaged.</exception>
    public static StoredVm Read(string backup)
    {
        ImmutableArray<Manifest> manifests = ManifestFile.Read(BackupFolder.ManifestOf(backup), () => Stream.Null);
        return manifests.OfType<Manifest.Vm>().ToArray() is [var vm]
            ? new StoredVm(backup, vm.Request with { Devices = null }, manifests, BackupRecord.Of(backup)) { Devices = vm.Request.Devices ?? [] }
            : throw ProblemException.Invalid($"{BackupFolder.ManifestOf(backup)} does not describe one VM");
    }

    /// <param name="name">The name that the VM has now.</param>
    public CloneOriginal AsOriginal(string name) => new(Request with { Name = name }, Record.WithoutDhcp ?? []);

    /// <summary>Returns the VM in a later state of its cluster. A network that this state lacks stays as it was.</summary>
    public StoredVm In(StoredVm later)
    {
        Manifest.Network[] networks = [.. later.Manifests.OfType<Manifest.Network>()];
        Manifest Latest(Manifest.Network own) =>
            Array.Find(networks, n => n.Name == own.Name && NetworkSpecs.HomeOf(n.Request) == NetworkSpecs.HomeOf(own.Request)) ?? own;
        return this with
        {
            Manifests = [.. Manifests.OfType<Manifest.Network>().Select(Latest), .. later.Manifests.OfType<Manifest.Group>()],
            NameInGroups = later.Record.ClusterVms?.FirstOrDefault(Identity.IsSameAs)?.Name ?? NameInGroups,
        };
    }

    /// <exception cref="ProblemException">The member is damaged.</exception>
    public byte[] UefiVariables() => Decode(Record.UefiVariables, BackupRecord.Keys.UefiVariables);

    /// <inheritdoc cref="UefiVariables"/>
    public byte[] Tpm() => Decode(Record.Tpm, BackupRecord.Keys.Tpm);

    /// <summary>Passes the content of a disk to <paramref name="use"/>.</summary>
    public void Use(TransferContext context, string disk, Action<IDiskContent> use) => BackupContent.Use(
        context,
        BackupFolder.DiskOf(Backup, disk),
        use,
        (text, intact) => Damaged(new(ErrorCode.FailedPrecondition, $"disk '{disk}' was not restored: {text}", [], CheckCommand), intact));

    /// <summary>Returns what creates a VM with these disks.</summary>
    /// <param name="isClone">A clone is a new machine. It has the TPM nevertheless, because its disks may be encrypted with it.</param>
    public VmFromDisk Source(TransferContext context, bool isClone) => new(
        use => Disks.ToList().ForEach(disk => Use(context, disk, content => use(disk, content))),
        UefiVariables(),
        new UploadOrigin
        {
            Backup = $"{Request.Name}/{Path.GetFileName(Backup)}",
            Instance = isClone ? null : Record.Instance,
            Uuid = isClone ? null : Record.Uuid,
        })
    {
        Tpm = Tpm(),
        Next = CheckCommand,
    };

    private static void RefuseDamaged(BackupPlace place, string folder, string backup, OtherBackups others)
    {
        string own = Path.GetDirectoryName(backup)!;
        Remedy? look = place.IsRemote ? null : Remedy.Run($"ls -lR {own}").UnlessOnShare(own);
        try
        {
            var damage = new BackupDamage();
            MirroredFolder? mirror = place.MirrorOf(folder);
            if ((mirror is null ? damage.OfBackup(backup) : mirror.Verify(backup)) is { } found)
            {
                string? whole = mirror is not null ? mirror.LatestIntact()
                    : BackupFolder.All(own, "").Values.LastOrDefault(damage.MayBeIntact);
                var problem = new Problem(
                    ErrorCode.FailedPrecondition,
                    $"the backup of VM '{folder}' is damaged: {found}",
                    [whole is null ? "the VM has no intact backup there" : $"the latest intact backup is {Path.GetFileName(whole)}"],
                    look);
                throw others.Instead(problem, place, backup, whole);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            string message = $"the backup of VM '{folder}' cannot be read: {e.Message}";
            throw new ProblemException(new Problem(ErrorCode.FailedPrecondition, message, [], look));
        }
    }

    private byte[] Decode(string? base64, string member)
    {
        try
        {
            return Convert.FromBase64String(base64 ?? "");
        }
        catch (FormatException)
        {
            string message = $"{member} in {BackupFolder.ManifestOf(Backup)} is damaged";
            throw new ProblemException(new Problem(ErrorCode.FailedPrecondition, message, [], CheckCommand));
        }
    }
}
