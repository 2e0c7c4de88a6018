using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using System.Text.RegularExpressions;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Programs;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>
/// Runs restic 0.14 or later (https://restic.readthedocs.io/en/stable/075_scripting.html). Each snapshot has the folder of one VM, and its
/// <see cref="CopyTags"/>. The repository and all credentials are passed in the environment, which other users cannot read.
/// </summary>
internal sealed partial class Restic(TransferContext context, ResticRepository repository)
{
    /// <summary>The host of all snapshots. Each node then finds the previous snapshot of a folder, and need not read its unchanged files.</summary>
    private const string Host = "kcore";

    /// <summary>The exit code of a backup that has saved a snapshot without some of its files.</summary>
    private const int Incomplete = 3;

    /// <summary>Limits the command line, and the answer, which is one line.</summary>
    private const int SnapshotsAtOnce = 1000;

    private readonly RepositorySecret _secret = RepositorySecret.Parse(repository.Secret);

    /// <summary>Checks that the repository can be opened with the password.</summary>
    /// <param name="creates">Whether a missing repository is created.</param>
    /// <param name="ifMissing">Advice for the error if it is not.</param>
    /// <returns>The id of the repository.</returns>
    /// <exception cref="ProblemException">It cannot. This holds for all methods.</exception>
    public string Open(bool creates, string? ifMissing = null)
    {
        context.Report.Activity($"opening {repository}");
        List<string> lines = [];
        using ChildProgram probe = Start(["cat", "config", "--no-lock"]);
        if (probe.Wait(lines.Add) == 0 && TryRead(string.Concat(lines), ResticJson.Default.ResticLine)?.Id is { } id)
        {
            return id;
        }

        // A missing repository and a server that refuses have the same exit code. restic never creates one over another.
        bool mayLack = probe.Errors.Any(line => line.Contains("Is there a repository", StringComparison.Ordinal));
        if (!creates || !mayLack)
        {
            bool lacks = mayLack && probe.Errors.Any(line => line.Contains("not exist", StringComparison.Ordinal) || line.Contains("no such file"));
            throw lacks && ifMissing is not null
                ? new ProblemException(new Problem(
                    ErrorCode.Unavailable, $"the repository {repository} does not exist", [ifMissing], null))
                : Failure(probe, lacks ? "does not exist" : "cannot be opened");
        }

        if (repository.Address.Split(':', 2) is ["local", var path])
        {
            RefuseUnmounted(path);
        }

        Run(["init"], "cannot be opened or created");
        context.Report.Note($"created the repository {repository}; keep its password at a place that outlives all hosts");
        return Open(creates: false);
    }

    /// <summary>Removes the locks that a killed restic has left: those of this host at once, and others after 30 minutes.</summary>
    public void Unlock() => Try(["unlock"]);

    /// <summary>Deletes an incomplete snapshot, unless the server forbids it.</summary>
    public void Forget(string snapshot) => Try(["forget", snapshot]);

    /// <summary>Saves a folder without its temporary files and the entries of its locks.</summary>
    /// <param name="readsAll">Whether the previous snapshot is ignored.</param>
    /// <returns>The snapshot, whose id may be short, and the number of bytes that the repository did not have yet.</returns>
    public (ResticSnapshot Snapshot, long Added) Save(string folder, VmIdentity vm, CopyTags tags, long bytes, bool readsAll = false)
    {
        // restic applies the patterns to the directories above the folder too.
        string[] excluded = [.. BackupFolder.TemporaryEndings.Select(ending => $"????????T??????Z{ending}*"), $"*{LockEntry.Ending}"];
        string[] options = ["--tag", $"{tags}", .. excluded.Select(pattern => $"--exclude={pattern}"), $"--force={readsAll}"];
        ResticLine? last = null;
        using ChildProgram restic =
            Start(["backup", "--json", "--host", Host, .. options, "--", Path.GetFileName(folder)], Path.GetDirectoryName(folder));
        int code = restic.Wait(
            line => last = last?.SnapshotId is null ? TryRead(line, ResticJson.Default.ResticLine) ?? last : last,
            _ => context.Report.Progress(new TransferProgress($"offsite copy of {vm.Name}", Math.Min(last?.BytesDone ?? 0, bytes), bytes)));
        if (code == Incomplete && last?.SnapshotId is { } incomplete)
        {
            Forget(incomplete);
        }

        // A damaged previous snapshot makes the new one count as incomplete.
        return code == 0 && last?.SnapshotId is { } id ? (new ResticSnapshot(id, context.Time.GetUtcNow(), [folder], []), last.DataAdded)
            : code == Incomplete && !readsAll ? Save(folder, vm, tags, bytes, readsAll: true)
            : throw Failure(restic, $"has not got the backups of VM '{vm.Name}'");
    }

    /// <summary>Deletes snapshots, and the data that only these need.</summary>
    /// <param name="successors">Must not be empty, because restic would then consider all snapshots.</param>
    public void Prune(IEnumerable<CopyTags> expired, IReadOnlyCollection<CopyTags> successors)
    {
        string[] policy = [.. Each("--tag", expired.Take(SnapshotsAtOnce).Concat(successors)), .. Each("--keep-tag", successors)];
        Run(["forget", "--host", Host, "--group-by", "host", .. policy, "--prune"], "was not pruned");
    }

    /// <summary>Checks the structure of the repository, and reads a part of its data. A lock would make other copies fail.</summary>
    public void Check(int part, int parts) => Run(["check", "--no-lock", $"--read-data-subset={part}/{parts}"], "has failed its check");

    /// <summary>Returns the size of all data, which needs an intact structure.</summary>
    public long Bytes() => Ask(["stats", "--mode", "raw-data"], ResticJson.Default.ResticLine, "has failed its check").TotalSize;

    /// <summary>Returns all snapshots of Kcore, and warns of those that cannot be read.</summary>
    public ResticSnapshot[] Snapshots() =>
    [
        .. Ask(["snapshots", "--host", Host], ResticJson.Default.ResticSnapshotArray)
            .Where(snapshot => snapshot is { Id: not null, Tags: [_, ..], Paths: [_] } && snapshot.Folder is [not '.', ..]),
    ];

    /// <summary>Lists snapshots, in their order. The files of a damaged directory are left out.</summary>
    public StoredCopy[] Contents(IEnumerable<ResticSnapshot> snapshots) =>
    [
        .. from some in snapshots.Chunk(SnapshotsAtOnce)
           let chosen = Each("--snapshot", some.Select(snapshot => snapshot.Id))
           let all = Ask(["find", .. chosen, "*.qcow2", "*.yaml"], ResticJson.Default.ResticMatchesArray)
           from snapshot in some
           let own = all.Where(found => found.Snapshot.StartsWith(snapshot.Id, StringComparison.Ordinal))
           select new StoredCopy(snapshot, own.SelectMany(found => found.Matches)),
    ];

    /// <summary>Downloads the folder of a snapshot into a directory.</summary>
    /// <param name="only">A pattern for the names of the files. Null for all.</param>
    /// <param name="bytes">Their size, for the progress.</param>
    /// <returns>False if files are missing or have gaps, because the repository is damaged.</returns>
    public bool Fetch(ResticSnapshot snapshot, string directory, string? only, long? bytes)
    {
        // A lock would need write access.
        using ChildProgram restic = Start(["restore", snapshot.Id, "--no-lock", "--target", directory, .. only is null ? [] : (string[])["--include", only]]);
        string what = $"download of {snapshot.Folder}";
        if (restic.Wait(onTraffic: read => context.Report.Progress(new TransferProgress(what, Math.Min(read, bytes ?? read), bytes))) == 0)
        {
            return true;
        }

        ProblemException failure = Failure(restic, $"has not returned all files of VM '{snapshot.Folder}' in snapshot {snapshot.ShortId}");
        if (restic.Errors.Any(line => line.Contains("no space left", StringComparison.Ordinal)))
        {
            throw failure;
        }

        // A server that has stopped answering is no damage.
        Open(creates: false);
        context.Report.Warn(failure.Problem.Message);
        return false;
    }

    private static void RefuseUnmounted(string path)
    {
        string above = Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(path)) ?? path;
        if (BackupDirectory.DoubtAbout(path) is (var reason, _, { } unmounted))
        {
            throw ProblemException.Invalid($"{path} {reason}", Remedy.Run($"mount {ShellWord.Of(unmounted)}"));
        }

        if (!Directory.Exists(above))
        {
            throw ProblemException.Invalid(
                $"the directory above {path} does not exist. If it is on a disk, check that it is mounted",
                Remedy.Run($"mkdir -p {path}"));
        }
    }

    private static IEnumerable<string> Each<T>(string option, IEnumerable<T> values) => values.Select(value => $"{option}={value}");

    /// <summary><c>restic find</c> prints this into the middle of its JSON.</summary>
    [GeneratedRegex(@"Unable to load tree \w+ \.\.\. which belongs to snapshot \w+", RegexOptions.NonBacktracking, Timeout.Infinite)]
    private static partial Regex DamagedTree();

    private static T? TryRead<T>(string json, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return JsonSerializer.Deserialize(json, type);
        }
        catch (JsonException)
        {
            // restic also prints some notes as text.
            return null;
        }
    }

    private T Ask<T>(string[] arguments, JsonTypeInfo<T> type, string failure = "cannot be read")
        where T : class
    {
        List<string> lines = [];
        using ChildProgram restic = Start([.. arguments, "--json", "--no-lock"]);
        if (restic.Wait(lines.Add) != 0 || TryRead(DamagedTree().Replace(string.Concat(lines), ""), type) is not { } answer)
        {
            throw Failure(restic, failure);
        }

        foreach (string line in restic.Errors.Where(line => line.Contains("load snapshot", StringComparison.Ordinal)))
        {
            context.Report.Warn($"an offsite copy in {repository} cannot be read, and is left out: {_secret.Hide(line)}");
        }

        return answer;
    }

    private void Try(string[] arguments)
    {
        using ChildProgram restic = Start(arguments);
        _ = restic.Wait();
    }

    private void Run(string[] arguments, string failure)
    {
        using ChildProgram restic = Start(arguments);
        if (restic.Wait() != 0)
        {
            throw Failure(restic, failure);
        }
    }

    private ChildProgram Start(string[] arguments, string? directory = null)
    {
        Dictionary<string, string?> environment = new(StringComparer.Ordinal)
        {
            ["RESTIC_REPOSITORY"] = AddressWithLogin(),
            ["RESTIC_REPOSITORY_FILE"] = null,
            ["RESTIC_PASSWORD_FILE"] = null,
            ["RESTIC_PASSWORD_COMMAND"] = null,
            ["RESTIC_PROGRESS_FPS"] = "0.2",
        };

        // A cache would stay on the host, in the home directory of root.
        IEnumerable<KeyValuePair<string, string?>> secrets = _secret.Variables.Select(v => KeyValuePair.Create(v.Key, (string?)v.Value));
        return new ChildProgram(context, "restic", ["--no-cache", .. arguments], environment.Concat(secrets), directory);
    }

    /// <summary>restic reads the login of a REST server from variables only since version 0.16.1.</summary>
    private string AddressWithLogin() =>
        repository.Address.Split("://", 2) is [['r', 'e', 's', 't', ':', ..] scheme, var place]
        && _secret.Variables.TryGetValue("RESTIC_REST_USERNAME", out string? user)
        && _secret.Variables.TryGetValue("RESTIC_REST_PASSWORD", out string? password)
            ? $"{scheme}://{Uri.EscapeDataString(user)}:{Uri.EscapeDataString(password)}@{place.Split('@', 2)[^1]}"
            : repository.Address;

    private ProblemException Failure(ChildProgram restic, string what)
    {
        // Since 0.18, --json applies to the last error too.
        string[] lines =
        [
            .. restic.Errors.SelectMany(line => (TryRead(line, ResticJson.Default.ResticLine)?.Message ?? line).Split('\n'))
                .Where(line => line is [not ('\t' or ' '), ..]),
        ];
        bool Says(string text) => Array.Exists(lines, line => line.Contains(text, StringComparison.OrdinalIgnoreCase));
        if (Says("wrong password"))
        {
            return new ProblemException(new Problem(
                ErrorCode.PermissionDenied,
                $"the repository {repository} has another password",
                ["--password-file must name the file that created it"],
                null));
        }

        // ssh names the cause before restic names its effect.
        string cause = Array.Find(lines, line => line.StartsWith("subprocess ssh: ", StringComparison.Ordinal) && !line.Contains("Warning"))
            ?? Array.Find(lines, line => line.Contains("already locked", StringComparison.Ordinal))
            ?? Array.FindLast(lines, line => line.StartsWith("Fatal: ", StringComparison.Ordinal))
            ?? lines.LastOrDefault()
            ?? "restic has failed";
        string? advice = Says("no space left") || Says("SSH_FX_FAILURE") || Says("quota") ? "the repository may be full"
            : Says("already locked") ? "if that restic has ended, its lock expires within 30 minutes"
            : Says("contains errors") ? "new copies may reuse the damaged data; give --copy-to a new repository"
            : Says("connect to host") || Says("resolve hostname") ? null
            : Says("subprocess ssh") ? "ssh must log in there without a question: it needs a key of this user, and must know the host"
            : Says("unable to start the sftp session") ? "ssh has ended at once: the server may be down, or may refuse the login"
            : null;
        cause = _secret.Hide(cause).Replace("Fatal: ", "");
        return new ProblemException(new Problem(
            ErrorCode.Unavailable, $"the repository {repository} {what}: {cause}", advice is null ? [] : [advice], null));
    }
}

internal sealed record ResticSnapshot(string Id, DateTimeOffset Time, string[] Paths, string[] Tags)
{
    /// <summary>The name of the only directory in the snapshot.</summary>
    [JsonIgnore]
    public string Folder => Path.GetFileName(Paths[0]);

    [JsonIgnore]
    public string ShortId => string.Concat(Id.Take(8));
}

internal sealed record ResticMatches(string Snapshot, ResticFile[] Matches);

/// <param name="Path">Begins with a slash and the name of the folder.</param>
internal sealed record ResticFile(string Path, long Size);

/// <summary>The status or the summary of a backup, an error, or the configuration or the size of a repository.</summary>
internal sealed record ResticLine(long BytesDone, long DataAdded, string? SnapshotId, string? Message, string? Id, long TotalSize);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(ResticSnapshot[]))]
[JsonSerializable(typeof(ResticMatches[]))]
[JsonSerializable(typeof(ResticLine))]
[JsonSerializable(typeof(KnownRepository))]
internal sealed partial class ResticJson : JsonSerializerContext;
