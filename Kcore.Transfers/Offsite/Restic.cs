using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Programs;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>
/// Runs restic 0.14 or later (https://restic.readthedocs.io/en/stable/075_scripting.html). Each snapshot has the folder of one VM, and two
/// <see cref="CopyTags"/>. The repository and all credentials are passed in the environment, which other users cannot read.
/// </summary>
internal sealed class Restic(TransferContext context, ResticRepository repository)
{
    /// <summary>The host of all snapshots. Each node then finds the previous snapshot of a folder, and need not read its unchanged files.</summary>
    private const string Host = "kcore";

    /// <summary>The exit code of a backup that has saved a snapshot without some of its files.</summary>
    private const int Incomplete = 3;

    private readonly RepositorySecret _secret = RepositorySecret.Parse(repository.Secret);

    /// <summary>Checks that the repository can be opened with the password.</summary>
    /// <param name="creates">Whether a missing repository is created.</param>
    /// <exception cref="ProblemException">It cannot. This holds for all methods.</exception>
    public void Open(bool creates)
    {
        context.Report.Activity($"opening {repository}");
        using ChildProgram probe = Start(["cat", "config", "--no-lock"]);
        if (probe.Wait() == 0)
        {
            return;
        }

        // A missing repository and a server that refuses have the same exit code. restic never creates one over another.
        bool mayLack = probe.Errors.Any(line => line.Contains("Is there a repository", StringComparison.Ordinal));
        if (!creates || !mayLack)
        {
            bool lacks = mayLack && probe.Errors.Any(line => line.Contains("not exist", StringComparison.Ordinal) || line.Contains("no such file"));
            throw Failure(probe, lacks ? "does not exist" : "cannot be opened");
        }

        if (repository.Address.Split(':', 2) is ["local", var path] && !Directory.Exists(Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(path))))
        {
            throw ProblemException.Invalid(
                $"the directory above {path} does not exist. If it is on a disk, check that it is mounted",
                Remedy.Run($"mkdir -p {path}"));
        }

        Run(["init"], "cannot be opened or created");
        context.Report.Note($"created the repository {repository}; keep its password at a place that outlives all hosts");
    }

    /// <summary>Saves a folder without its unfinished files.</summary>
    /// <returns>The number of bytes that the repository did not have yet.</returns>
    public long Save(string directory, string folder, VmIdentity vm, CopyTags tags, long bytes)
    {
        ResticLine? last = null;
        using ChildProgram restic = Start(
            ["backup", "--json", "--host", Host, "--tag", $"{tags}", "--exclude", $"*{BackupFolder.Unfinished}*", "--", folder],
            directory);
        int code = restic.Wait(
            line => last = TryRead(line, ResticJson.Default.ResticLine) ?? last,
            _ => context.Report.Progress(new TransferProgress($"offsite copy of {vm.Name}", Math.Min(last?.BytesDone ?? 0, bytes), bytes)));
        if (code == Incomplete && last?.SnapshotId is { } incomplete)
        {
            // A restore takes the latest snapshot.
            using ChildProgram forget = Start(["forget", incomplete]);
            _ = forget.Wait();
        }

        return code == 0 ? last?.DataAdded ?? 0 : throw Failure(restic, $"has not got the backups of VM '{vm.Name}'");
    }

    /// <summary>Deletes the snapshots of some series that are much older than their latest, and the data that only these need.</summary>
    public void Prune(IEnumerable<CopyTags> series, int days)
    {
        // A restic that was killed has left its lock. This removes only the locks of processes that have ended.
        Run(["unlock"], "was not pruned");
        string[] tags = [.. series.SelectMany(own => (string[])["--tag", $"{own}"])];
        Run(["forget", "--host", Host, .. tags, "--group-by", "tags", "--keep-within", $"{days}d", "--prune"], "was not pruned");
    }

    /// <summary>Returns the latest snapshot of each machine, the newest first.</summary>
    public ImmutableArray<ResticSnapshot> Latest() =>
    [
        .. Ask(["snapshots", "--host", Host], ResticJson.Default.ResticSnapshotArray)
            .Where(snapshot => snapshot is { Id: not null, Tags: [_, ..], Paths: [_] })
            .OrderByDescending(snapshot => snapshot.Time)
            .DistinctBy(snapshot => snapshot.Tags[0]),
    ];

    /// <summary>Returns the disk files of snapshots.</summary>
    public ResticMatches[] Disks(IEnumerable<ResticSnapshot> snapshots) =>
        Ask(["find", .. snapshots.SelectMany(snapshot => (string[])["--snapshot", snapshot.Id]), "*.qcow2"], ResticJson.Default.ResticMatchesArray);

    /// <summary>Downloads the folder of a snapshot into a directory.</summary>
    /// <param name="only">A pattern for the names of the files. Null for all.</param>
    /// <param name="bytes">Their size, for the progress.</param>
    public void Fetch(ResticSnapshot snapshot, string directory, string? only, long? bytes)
    {
        // A lock would need write access.
        using ChildProgram restic = Start(["restore", snapshot.Id, "--no-lock", "--target", directory, .. only is null ? [] : (string[])["--include", only]]);
        string what = $"download of {snapshot.Folder}";
        if (restic.Wait(onTraffic: read => context.Report.Progress(new TransferProgress(what, Math.Min(read, bytes ?? read), bytes))) != 0)
        {
            throw Failure(restic, $"has not returned the backups of VM '{snapshot.Folder}'");
        }
    }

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

    private T[] Ask<T>(string[] arguments, JsonTypeInfo<T[]> type)
    {
        List<string> lines = [];
        using ChildProgram restic = Start([.. arguments, "--json", "--no-lock"]);
        return restic.Wait(lines.Add) == 0 && TryRead(string.Concat(lines), type) is { } answer ? answer : throw Failure(restic, "cannot be read");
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
        string[] lines = [.. restic.Errors.Where(line => line[0] is not ('\t' or ' '))];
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
            ?? Array.FindLast(lines, line => line.StartsWith("Fatal: ", StringComparison.Ordinal))
            ?? lines.LastOrDefault()
            ?? "restic has failed";
        string? advice = Says("no space left") || Says("SSH_FX_FAILURE") || Says("quota") ? "the repository may be full"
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
}

internal sealed record ResticMatches(string Snapshot, ResticFile[] Matches);

/// <param name="Path">Begins with a slash and the name of the folder.</param>
internal sealed record ResticFile(string Path, long Size);

/// <summary>The status or the summary of a backup.</summary>
internal sealed record ResticLine(long BytesDone, long DataAdded, string? SnapshotId);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(ResticSnapshot[]))]
[JsonSerializable(typeof(ResticMatches[]))]
[JsonSerializable(typeof(ResticLine))]
internal sealed partial class ResticJson : JsonSerializerContext;
