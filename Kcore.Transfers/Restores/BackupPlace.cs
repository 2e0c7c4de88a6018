using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>The backups of a <see cref="BackupOrigin"/>. They are addressed by the names of their folders, which are usually those of their VMs.</summary>
internal sealed class BackupPlace : IDisposable
{
    /// <summary>The directory of the only VM. Null if the path is the directory of all VMs.</summary>
    private readonly string? _folder;

    /// <summary>The boot disk of the only backup. Null if the path is a directory.</summary>
    private readonly string? _file;
    private readonly string? _schedule;
    private readonly RepositoryMirror? _mirror;
    private readonly TransferContext _context;

    /// <exception cref="ProblemException">The path does not exist or is another file, or the repository cannot be read.</exception>
    public BackupPlace(TransferContext context, BackupOrigin origin)
    {
        (_context, _schedule) = (context, origin.Schedule);
        if (origin.Repository is { } repository)
        {
            From = $"{ShellWord.Of(repository.Address)} --password-file {ShellWord.Of(origin.PasswordFile ?? "FILE")}";
            (Name, Path) = (repository.Address, "/var/tmp");
            _mirror = Readable(() => new RepositoryMirror(context, repository));
            Path = _mirror.Path;
            return;
        }

        Path = System.IO.Path.TrimEndingDirectorySeparator(Mounted(context.WithPassword(origin.From, origin.SharePassword), origin.From));
        (Name, From) = (ShareAddress.UrlOf(Path), ShareMount.WordsOf(Path, origin.PasswordFile));
        NfsLockProbe.Check(context, Path);
        if (Directory.Exists(Path))
        {
            _folder = Readable(() => BackupFolder.All(Path, "")).IsEmpty ? null : Path;
            return;
        }

        string folder = System.IO.Path.GetDirectoryName(Path)!, name = System.IO.Path.GetFileName(Path);
        string disk = (name.EndsWith(".yaml", StringComparison.Ordinal) || name.EndsWith(".qcow2", StringComparison.Ordinal)
            ? System.IO.Path.GetFileNameWithoutExtension(name) : name) + ".qcow2";

        // The file of a data disk is one directory below its description.
        _folder = Array.Find([folder, System.IO.Path.GetDirectoryName(folder) ?? folder], f => File.Exists(BackupFolder.ManifestOf($"{f}/{disk}")))
            ?? throw new ProblemException(new Problem(
                ErrorCode.NotFound,
                File.Exists(Path) ? $"{Name} is no backup, because it has no description (.yaml)" : $"{Name} does not exist",
                [],
                Remedy.Run($"ls {folder}").UnlessOnShare(Path)));
        _file = System.IO.Path.Combine(_folder, disk);
    }

    /// <summary>The path on this host.</summary>
    public string Path { get; }

    /// <summary>The place in messages.</summary>
    public string Name { get; }

    /// <summary>The words after <c>--from</c> in a suggested command.</summary>
    public string From { get; }

    /// <summary>The option that selects this place in a suggested restore, as the user has typed it.</summary>
    public string Source => _schedule is null ? $"--from {From}" : $"--schedule {_schedule}";

    /// <summary>Whether the path names one VM, so that a command needs no name.</summary>
    public bool HasOneVm => _folder is not null;

    /// <summary>Whether the disks exist only while they are held.</summary>
    public bool IsRemote => _mirror is not null;

    /// <summary>Returns the names of all folders.</summary>
    /// <exception cref="ProblemException">There are none.</exception>
    public string[] Folders() => _folder is not null ? [OnlyName()]
        : Readable(() => BackupDirectory.Folders(Path)) is { Length: > 0 } found ? found
        : throw ProblemException.Invalid($"{Name} has no backups", IsRemote ? null : Remedy.Run($"ls {Path}").UnlessOnShare(Path));

    /// <summary>Finds the folder of a VM by its identity, or else by its name.</summary>
    /// <param name="vm">Its name may differ in letter case, unless that is ambiguous.</param>
    /// <param name="clone">The name that the user wants for the restored VM, for the suggestion in an error.</param>
    /// <exception cref="ProblemException">The VM has no backups.</exception>
    public string Find(VmIdentity vm, string? clone = null)
    {
        if (_folder is not null)
        {
            // A backup from before a rename has the old name.
            string only = OnlyName();
            BackupRecord own = Readable(() => BackupRecord.Of(Of(only)[^1]));
            return ((string?[])[only, own.Name]).Contains(vm.Name, StringComparer.OrdinalIgnoreCase)
                || (vm.Instance is not null && vm.Instance == own.Instance)
                ? only
                : throw ProblemException.Invalid(
                    $"{Name} is a backup of VM '{only}'", Remedy.Run($"kctl restore vm {only} --from {From} --as {clone ?? vm.Name}"));
        }

        string[] Similar() => [.. Folders().Where(name => name.Equals(vm.Name, StringComparison.OrdinalIgnoreCase))];
        return Readable(() => BackupDirectory.FolderOf(Path, vm))
            ?? (Similar() is [var one] ? one : Array.Find(Similar(), name => name == vm.Name))
            ?? Readable(() => BackupDirectory.BeforeAside(Path, vm.Name))
            ?? throw ProblemException.Invalid($"{Name} has no backup of VM '{vm.Name}'", Remedy.Run($"kctl backup list --from {From}"));
    }

    /// <summary>Returns the boot disks of the backups in a folder, the latest one at the end.</summary>
    public ImmutableArray<string> Of(string folder) =>
        _file is not null ? [_file] : Readable(() => BackupFolder.All(DirectoryOf(folder), "").Values.ToImmutableArray());

    /// <summary>Returns the boot disk of one backup.</summary>
    /// <param name="name">As <see cref="SingleBackup.Name"/>. Null means the latest one.</param>
    /// <exception cref="ProblemException">There is no such backup.</exception>
    public string Choose(string folder, string? name) =>
        (name is null ? null : Readable(() => MirrorOf(folder)?.Select(name.Split('.')[0])))
        ?? Of(folder).LastOrDefault(backup => name is null || System.IO.Path.GetFileNameWithoutExtension(backup) == name.Split('.')[0])
        ?? throw new ProblemException(new Problem(
            ErrorCode.NotFound,
            $"{Name} has no backup {name} of VM '{folder}'",
            [],
            ListCommand(folder)));

    public Remedy ListCommand(string vm) => _schedule is null
        ? Remedy.Run($"kctl backup list {vm} --from {From}")
        : Remedy.Run($"kctl backup list {vm} --schedule {_schedule}");

    /// <summary>Returns all offsite copies of a folder, of which <see cref="Of"/> has only one. Null for a directory.</summary>
    public MirroredFolder? MirrorOf(string folder) => _mirror?[folder];

    public string DirectoryOf(string folder) => _folder ?? System.IO.Path.Combine(Path, folder);

    /// <summary>Returns the words after <c>--from</c> that select one backup.</summary>
    public string FromOf(string backup) =>
        Name != Path ? $"{From} --backup {System.IO.Path.GetFileNameWithoutExtension(backup)}" : ShellWord.Of(backup);

    /// <summary>As <see cref="Source"/>, for one backup.</summary>
    public string SourceOf(string backup) =>
        _schedule is null ? $"--from {FromOf(backup)}" : $"{Source} --backup {System.IO.Path.GetFileNameWithoutExtension(backup)}";

    /// <summary>
    /// Makes the disks of a folder readable: downloads them, or keeps merges away. Choose the backup afterwards, because this call may wait for a merge.
    /// </summary>
    public IDisposable? Hold(string folder) =>
        _mirror is null ? BackupFiles.ForReading(_context, DirectoryOf(folder)) : Readable(() => _mirror[folder].Fetch());

    /// <summary>Returns the present name of the machine that a backup belongs to, as far as its folder knows it.</summary>
    public string? NameOf(string backup) => Readable(() =>
    {
        var own = BackupRecord.Of(backup);
        return BackupDirectory.OwnerOf(System.IO.Path.GetDirectoryName(backup)!, "") is { } owner && owner.Instance == own.Instance ? owner.Name : own.Name;
    });

    /// <summary>Turns the failure to read a file into a problem.</summary>
    public T Readable<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw ProblemException.Invalid($"the backups cannot be read: {e.Message}", Remedy.Run($"ls -ld {Path}").UnlessOnShare(Path));
        }
    }

    public void Dispose() => _mirror?.Dispose();

    /// <summary>Returns the path on this host. A file on a share needs a mount of the whole folder of its VM.</summary>
    private static string Mounted(TransferContext context, string from)
    {
        if (ShareAddress.Parse(from) is not { } file || BackupFolder.TimeOf(file.Path) is null)
        {
            return ShareMount.PathOf(context, from);
        }

        ShareAddress folder = file.Above(BackupFolder.BackupOf(file.Path) == file.Path ? 1 : 2);
        return ShareMount.PathOf(context, folder.ToString()) + file.Path[folder.Path.Length..];
    }

    /// <summary>A user may have renamed the directory, so the description decides unless it is damaged.</summary>
    private string OnlyName() => NameOf(Of("")[^1]) ?? System.IO.Path.GetFileName(_folder)!;
}
