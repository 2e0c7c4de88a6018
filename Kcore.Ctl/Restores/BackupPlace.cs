using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Commands;
using Kcore.Ctl.Manifests;

namespace Kcore.Ctl.Restores;

/// <summary>The backups that <c>--from</c> names: the directory of all VMs, the directory of one VM, or any file of one backup.</summary>
internal sealed class BackupPlace
{
    /// <summary>The directory of the only VM. Null if the path is the directory of all VMs.</summary>
    private readonly string? _folder;

    /// <summary>The boot disk of the only backup. Null if the path is a directory.</summary>
    private readonly string? _file;

    /// <exception cref="CommandFailure">The path does not exist, or is another file.</exception>
    public BackupPlace(string path)
    {
        Path = System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(path));
        if (Directory.Exists(Path))
        {
            _folder = BackupFolder.All(Path, "").IsEmpty ? null : Path;
            return;
        }

        string folder = System.IO.Path.GetDirectoryName(Path)!, name = System.IO.Path.GetFileName(Path);
        string disk = (name.EndsWith(".yaml", StringComparison.Ordinal) || name.EndsWith(".qcow2", StringComparison.Ordinal)
            ? System.IO.Path.GetFileNameWithoutExtension(name) : name) + ".qcow2";

        // The file of a data disk is one directory below its description.
        _folder = Array.Find([folder, System.IO.Path.GetDirectoryName(folder) ?? folder], f => File.Exists(BackupFolder.ManifestOf($"{f}/{disk}")))
            ?? throw new CommandFailure(new Problem(
                ErrorCode.NotFound,
                File.Exists(Path) ? $"{Path} is no backup, because it has no description (.yaml)" : $"{Path} does not exist",
                [],
                $"ls {folder}"));
        _file = System.IO.Path.Combine(_folder, disk);
    }

    public string Path { get; }

    /// <summary>Whether the path names one VM, so that a command needs no name.</summary>
    public bool HasOneVm => _folder is not null;

    public static Option<string?> Option() => new("--from")
    {
        Description = "directory of the backups or of one VM, or a file of one backup (required)",
        HelpName = "PATH",
    };

    /// <summary>Returns the names of all VMs.</summary>
    /// <exception cref="CommandFailure">There are none.</exception>
    public string[] Vms() => _folder is null ? Readable(() => BackupFolder.Vms(Path)) : [OnlyName()];

    /// <summary>Returns the boot disks of the backups of a VM, the latest one at the end.</summary>
    /// <param name="vm">May differ in letter case, unless that is ambiguous.</param>
    /// <param name="copy">The name that the user wants for the restored VM, for the suggestion in an error.</param>
    /// <exception cref="CommandFailure">There are none.</exception>
    public ImmutableArray<string> Of(string vm, string? copy = null)
    {
        if (_folder is not null)
        {
            string only = OnlyName();
            return only.Equals(vm, StringComparison.OrdinalIgnoreCase) ? Own()
                : throw CommandFailure.Invalid($"{Path} is a backup of VM '{only}'", $"kctl restore vm {only} --from {Path} --as {copy ?? vm}");
        }

        string[] similar = [.. Vms().Where(name => name.Equals(vm, StringComparison.OrdinalIgnoreCase))];
        return (similar is [var one] ? one : Array.Find(similar, name => name == vm)) is { } found
            ? [.. BackupFolder.All(Path, found).Values]
            : throw CommandFailure.Invalid($"{Path} has no backup of VM '{vm}'", $"kctl backup list --from {Path}");
    }

    /// <summary>Keeps merges away from the backups of a VM. Choose the backup afterwards, because this call may wait for a merge that ends it.</summary>
    /// <returns>As <see cref="BackupLocks.ForReading"/>.</returns>
    /// <exception cref="CommandFailure">The VM has no backups.</exception>
    public IDisposable? Hold(Session session, string vm, string? copy = null) =>
        BackupLocks.ForReading(session, System.IO.Path.GetDirectoryName(Of(vm, copy)[^1])!);

    private T Readable<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw CommandFailure.Invalid($"the backups cannot be read: {e.Message}", $"ls -l {Path}");
        }
    }

    private ImmutableArray<string> Own() => _file is not null ? [_file] : [.. BackupFolder.All(_folder!, "").Values];

    /// <summary>A user may have renamed the directory, so the description decides unless it is damaged.</summary>
    private string OnlyName()
    {
        try
        {
            if (ManifestFile.Read(BackupFolder.ManifestOf(Own()[^1]), () => Stream.Null)[^1] is Manifest.Vm vm)
            {
                return vm.Name;
            }
        }
        catch (CommandFailure)
        {
            // The command reports the damage when it opens the backup.
        }

        return System.IO.Path.GetFileName(_folder)!;
    }
}
