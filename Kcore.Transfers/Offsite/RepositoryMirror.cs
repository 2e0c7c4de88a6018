using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>
/// A temporary directory of backups with the latest copy of each VM in a repository. It has all manifests, and empty files in place of the disks. The disks of
/// one VM at a time are downloaded, so the host needs space only for the largest one.
/// </summary>
internal sealed class RepositoryMirror : IDisposable
{
    private const string Prefix = "kcore-restore-";

    /// <summary>No folder of a VM begins with a dot.</summary>
    private const string Incoming = ".incoming", Lock = ".lock";

    private readonly Restic _restic;
    private readonly FileStream _lock;
    private readonly Dictionary<string, (ResticSnapshot Snapshot, ResticFile[] Disks)> _folders = new(StringComparer.Ordinal);

    /// <exception cref="ProblemException">The repository cannot be read, or has no backups.</exception>
    /// <exception cref="IOException">The temporary directory cannot be written.</exception>
    public RepositoryMirror(TransferContext context, ResticRepository repository)
    {
        _restic = new Restic(context, repository);
        _restic.Open(creates: false);
        ResticSnapshot[] snapshots = [.. _restic.Latest().Where(snapshot => snapshot.Folder is [not '.', ..])];
        ResticMatches[] disks = snapshots.Length > 0 ? _restic.Disks(snapshots) : throw ProblemException.Invalid($"{repository} has no backups");

        // /tmp is often in memory.
        string parent = Environment.GetEnvironmentVariable("TMPDIR") is ['/', ..] chosen ? chosen : "/var/tmp";
        DeleteAbandoned(parent);
        Path = PrivateFiles.CreateDirectory($"{parent}/{Prefix}{Guid.NewGuid():n}");
        _lock = File.Open($"{Path}/{Lock}", FileMode.CreateNew, FileAccess.Write, FileShare.None);
        try
        {
            foreach (ResticSnapshot snapshot in snapshots)
            {
                // The newest machine of a name gets the folder, as in the directory from which they come.
                string name = snapshot.Folder;
                name = _folders.ContainsKey(name) ? BackupDirectory.Aside(new VmIdentity(name, snapshot.Tags[0].Split('-', 2)[^1])) : name;
                _folders[name] = (snapshot, [.. disks.Where(found => found.Snapshot == snapshot.Id).SelectMany(found => found.Matches)]);
                context.Report.Activity($"reading {repository}: VM {_folders.Count} of {snapshots.Length}");
                Download(name, "*.yaml", null);
                LeaveOutDisks(name);
            }
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public string Path { get; }

    /// <summary>Downloads the disks of a folder. They stay until the result is disposed.</summary>
    /// <exception cref="ProblemException">The repository cannot be read, or the host lacks the space.</exception>
    public IDisposable Fetch(string folder)
    {
        long bytes = _folders[folder].Disks.Sum(disk => disk.Size), free = new DriveInfo(Path).AvailableFreeSpace;
        if (bytes > free)
        {
            string parent = System.IO.Path.GetDirectoryName(Path)!;
            throw new ProblemException(new Problem(
                ErrorCode.ResourceExhausted,
                $"the backups of VM '{folder}' have {ByteSize.Text(bytes)}, and {parent} has only {ByteSize.Text(free)} free for their download",
                ["the variable TMPDIR names another directory"],
                Remedy.Run($"df -h {parent}")));
        }

        Download(folder, only: null, bytes);
        return new Fetched(this, folder);
    }

    public void Dispose()
    {
        _lock.Dispose();
        Directory.Delete(Path, recursive: true);
    }

    /// <summary>A job that was killed has left its download, which can be as large as a VM.</summary>
    private static void DeleteAbandoned(string parent)
    {
        foreach (DirectoryInfo left in new DirectoryInfo(parent).GetDirectories(Prefix + "*").Where(directory => directory.LinkTarget is null))
        {
            try
            {
                File.Open($"{left.FullName}/{Lock}", FileMode.Open, FileAccess.Read, FileShare.None).Dispose();
                left.Delete(recursive: true);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // Its job still runs, or belongs to another user.
            }
        }
    }

    private void Download(string folder, string? only, long? bytes)
    {
        (string incoming, string own, ResticSnapshot snapshot) = ($"{Path}/{Incoming}", $"{Path}/{folder}", _folders[folder].Snapshot);
        try
        {
            Directory.CreateDirectory($"{incoming}/{snapshot.Folder}");
            _restic.Fetch(snapshot, incoming, only, bytes);
            if (Directory.Exists(own))
            {
                Directory.Delete(own, recursive: true);
            }

            Directory.Move($"{incoming}/{snapshot.Folder}", own);
        }
        finally
        {
            Directory.Delete(incoming, recursive: true);
        }
    }

    /// <summary>Replaces each disk by a hole of its size.</summary>
    private void LeaveOutDisks(string folder)
    {
        foreach (ResticFile disk in _folders[folder].Disks.Where(disk => !disk.Path.Split('/').Contains("..", StringComparer.Ordinal)))
        {
            string file = $"{Path}/{folder}/{disk.Path.TrimStart('/').Split('/', 2)[^1]}";
            Directory.CreateDirectory(System.IO.Path.GetDirectoryName(file)!);
            File.Delete(file);
            using FileStream hole = PrivateFiles.Create(file);
            hole.SetLength(disk.Size);
        }
    }

    private sealed class Fetched(RepositoryMirror mirror, string folder) : IDisposable
    {
        public void Dispose() => mirror.LeaveOutDisks(folder);
    }
}
