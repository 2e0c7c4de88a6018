using Kcore.Client;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>
/// A temporary directory of backups with a <see cref="MirroredFolder"/> for each machine in a repository. The disks of one copy at a time
/// are downloaded, so the host needs space only for the largest one.
/// </summary>
internal sealed class RepositoryMirror : IDisposable
{
    private const string Prefix = "kcore-restore-";

    /// <summary>No folder of a VM begins with a dot.</summary>
    private const string Lock = ".lock";

    private readonly FileStream _lock;
    private readonly Dictionary<string, MirroredFolder> _folders = new(StringComparer.Ordinal);

    /// <exception cref="ProblemException">The repository cannot be read, or has no backups.</exception>
    /// <exception cref="IOException">The temporary directory cannot be written.</exception>
    public RepositoryMirror(TransferContext context, ResticRepository repository)
    {
        var restic = new Restic(context, repository);
        restic.Open(creates: false);
        IGrouping<string, StoredCopy>[] machines = [.. CopiesIn(context, restic).GroupBy(c => c.Snapshot.Tags[0], StringComparer.Ordinal)];
        if (machines is [])
        {
            throw ProblemException.Invalid($"{repository} has no backups");
        }

        // /tmp is often in memory.
        string parent = Environment.GetEnvironmentVariable("TMPDIR") is ['/', ..] chosen ? chosen : "/var/tmp";
        DeleteAbandoned(parent);
        Path = PrivateFiles.CreateDirectory($"{parent}/{Prefix}{Guid.NewGuid():n}");
        _lock = File.Open($"{Path}/{Lock}", FileMode.CreateNew, FileAccess.Write, FileShare.None);
        try
        {
            foreach (IGrouping<string, StoredCopy> copies in machines)
            {
                // The newest machine of a name gets the folder, as in the directory from which they come.
                var vm = new VmIdentity(copies.First().Snapshot.Folder, copies.Key.Split('-', 2)[^1]);
                string name = _folders.ContainsKey(vm.Name) ? BackupDirectory.Aside(vm) : vm.Name;
                _folders[name] = new MirroredFolder(context, restic, $"{Path}/{name}", [.. copies]);
                context.Report.Activity($"reading {repository}: VM {_folders.Count} of {machines.Length}");
                _folders[name].Open();
                if (name != vm.Name && (ClusterOf(vm.Name), ClusterOf(name)) is ({ } first, { } other) && first != other)
                {
                    context.Report.Warn($"in {repository}, '{vm.Name}' is the VM of cluster {first}, and '{name}' that of {other}");
                }
            }
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public string Path { get; }

    public MirroredFolder this[string folder] => _folders[folder];

    public void Dispose()
    {
        _lock.Dispose();
        Directory.Delete(Path, recursive: true);
    }

    /// <summary>Returns the copies that have a backup, the newest first.</summary>
    private static IEnumerable<StoredCopy> CopiesIn(TransferContext context, Restic restic)
    {
        DateTimeOffset now = context.Time.GetUtcNow();
        StoredCopy[] copies = restic.Contents(CopyOrder.NewestFirst(restic.Snapshots(), now));
        WarnOf(copy => copy.Backups is [], "have no backup that can be read, and are left out");
        WarnOf(copy => CopyOrder.IsDoubtful(copy.Snapshot, now), "are dated in the future, and count as the oldest");
        return copies.Where(copy => copy.Backups is not []);

        void WarnOf(Func<StoredCopy, bool> applies, string text)
        {
            foreach (ResticSnapshot last in copies.Where(applies).Select(copy => copy.Snapshot).DistinctBy(snapshot => snapshot.Folder))
            {
                context.Report.Warn($"offsite copies of VM '{last.Folder}' {text}; the latest of them is snapshot {last.ShortId}");
            }
        }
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

    private string? ClusterOf(string folder) => BackupDirectory.OwnerOf(Path, folder)?.Cluster;
}
