using System.Globalization;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Dhcp;

/// <summary>
/// Writes the names of guests into the directory that the resolver watches (hostsdir in dnsmasq(8)). Since version 2.88, dnsmasq
/// replaces the names of a file that is moved there, and removes those of a deleted one. So no change of a name needs SIGHUP.
/// </summary>
internal sealed class NameFiles(DnsmasqFiles files, int writesPerGeneration = NameFiles.WritesPerGeneration)
{
    /// <summary>dnsmasq leaks the path of each changed file (inotify_check in its inotify.c). So many paths have about 10 MB.</summary>
    public const int WritesPerGeneration = 200_000;

    /// <summary>The number of files whose content one check compares. It finds missing and foreign files among all.</summary>
    private const int ComparedPerCheck = 64;

    // dnsmasq ignores files whose names begin with a dot.
    private const string GenerationFile = ".generation";
    private const string TemporaryFile = ".new";

    private const UnixFileMode ForAllToList = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute
        | UnixFileMode.GroupRead | UnixFileMode.GroupExecute | UnixFileMode.OtherRead | UnixFileMode.OtherExecute;

    private readonly string _directory = files.NamesOf(DnsResolver.Name);
    private readonly GuestNames _names = new();
    private readonly Queue<string> _toCompare = new();
    private DataplaneIntent? _intent;
    private int _writes;

    /// <summary>
    /// Part of the resolver's configuration, so a new value restarts the resolver. dnsmasq sets its watch only once, and would not
    /// notice a directory that was created again. The value is stored in the directory, and is lost with it. Empty before the first check.
    /// </summary>
    public string Generation { get; private set; } = "";

    /// <summary>Writes the files whose names have changed. After a failure, the next call writes the remaining ones.</summary>
    /// <param name="check">Also compare the directory with the names. The first call always does so, and reads all files.</param>
    /// <returns>True if another program had changed the files.</returns>
    /// <exception cref="IOException">A file cannot be written.</exception>
    public bool Keep(DataplaneIntent intent, bool check)
    {
        if (!ReferenceEquals(intent, _intent))
        {
            _names.Update(intent);
            _intent = intent;
        }

        bool isFirst = Generation.Length == 0;
        bool mustCheck = check || isFirst || !Directory.Exists(_directory);
        if (mustCheck)
        {
            KeepGeneration();
        }

        HashSet<string> changed = _names.Table.Changed;
        foreach (string file in changed.ToArray())
        {
            _ = Correct(file);
            changed.Remove(file);
        }

        // Enumerating a set takes as long as its largest size, which was that of all files.
        changed.TrimExcess();
        return mustCheck && Repair() && !isFirst;
    }

    /// <summary>Makes the resolver restart.</summary>
    public void RenewGeneration()
    {
        string generation = Guid.NewGuid().ToString("N");
        Directory.CreateDirectory(_directory);
        File.SetUnixFileMode(_directory, ForAllToList);
        Write(GenerationFile, generation);
        (Generation, _writes) = (generation, 0);
    }

    /// <summary>True if this process could not watch the directory. It then runs without any names, and says so only in its log.</summary>
    public bool IsUnwatchedBy(int pid)
    {
        string message = string.Create(CultureInfo.InvariantCulture, $"[{pid}]: failed to create inotify for {_directory}:");
        return DnsmasqFiles.Read(files.LogOf(DnsResolver.Name))?.Contains(message, StringComparison.Ordinal) == true;
    }

    private void KeepGeneration()
    {
        string? stored = DnsmasqFiles.Read(Path.Combine(_directory, GenerationFile));
        if (Guid.TryParseExact(stored, "N", out Guid generation) && _writes < writesPerGeneration)
        {
            Generation = generation.ToString("N");
        }
        else
        {
            RenewGeneration();
        }
    }

    private bool Repair()
    {
        HashSet<string> suspects = new(StringComparer.Ordinal);
        suspects.UnionWith(Directory.EnumerateFiles(_directory).Select(path => Path.GetFileName(path)).Where(file => file[0] != '.'));
        suspects.SymmetricExceptWith(_names.Table.Files);
        if (_toCompare.Count == 0)
        {
            foreach (string file in _names.Table.Files)
            {
                _toCompare.Enqueue(file);
            }
        }

        for (int i = 0; i < ComparedPerCheck && _toCompare.Count > 0; i++)
        {
            suspects.Add(_toCompare.Dequeue());
        }

        bool isRepaired = false;
        foreach (string file in suspects)
        {
            isRepaired |= Correct(file);
        }

        return isRepaired;
    }

    /// <summary>Returns false if the file was already right.</summary>
    private bool Correct(string file)
    {
        string path = Path.Combine(_directory, file);
        string? wanted = _names.Table.TextOf(file);

        // Most new names have no file yet, and an exception would cost more than the write.
        string? present = File.Exists(path) ? DnsmasqFiles.Read(path) : null;
        if (present == wanted)
        {
            return false;
        }

        if (wanted is null)
        {
            File.Delete(path);
        }
        else
        {
            Write(file, wanted);
        }

        _writes++;
        return true;
    }

    private void Write(string file, string text) =>
        DurableFile.WriteUnflushed(Path.Combine(_directory, file), text, DurableFile.ForAllToRead, Path.Combine(_directory, TemporaryFile));
}
