using System.Globalization;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Vms;

/// <summary>How much of one resource a node holds.</summary>
/// <param name="Parts">Amounts by the names of files, threads and the like, so that a report can name what has grown.</param>
/// <param name="Noise">The rise in a quarter of the run that is not yet a leak.</param>
/// <param name="Bound">The limit of a store that may take longer than a run to fill. It replaces the rule for growth.</param>
internal sealed record Holding(string Name, Dictionary<string, long> Parts, long Noise = 0, long? Bound = null)
{
    public long Total => Parts.Values.Sum();
}

/// <summary>Reads what the daemon of a node and its web process hold, from proc(5) and from the directories of the node.</summary>
internal static class Footprint
{
    /// <summary>10,000 events of at most 1 KiB, a journal of 2 MiB, and 4 MiB for the catalog and the charts.</summary>
    private const long DatabaseBytes = 16 << 20;

    /// <summary><c>StateDatabase.CacheKibibytes</c>, and 512 KiB for the headers of its pages, the schema and the statements.</summary>
    private const long SqliteKibibytes = 2048 + 512;

    /// <summary>Tombstones and released attachments stay for longer than a run. They take about 1 KiB for each detached NIC.</summary>
    private const long ObjectNoiseKibibytes = 512;

    /// <summary>Resident memory varies by 3 MiB between collections, so it reveals only large leaks of native libraries.</summary>
    private const long ResidentNoiseKibibytes = 4096;

    /// <summary>The ballast of four segments of 4 MiB, and as much for snapshots and the 4,096 entries between two of them.</summary>
    private const long RaftBytes = 32 << 20;

    /// <summary><c>DnsmasqFiles.LogBytesMax</c>, and the lines until the daemon looks again.</summary>
    private const long ResolverLogBytes = (256 + 16) << 10;

    /// <summary><c>TaskBoard.EndedMax</c>, and the few tasks that ran when the list was last trimmed.</summary>
    private const int Tasks = 50 + 4;

    public static async Task<Holding[]> ReadAsync(LanNode node)
    {
        // The lab writes the logs of both processes, in place of the journal.
        ILookup<string, KeyValuePair<string, long>> files = ((string[])[node.Directory, node.VmSocketDirectory])
            .SelectMany(SizesIn).Where(file => file.Key != node.LogPath && file.Key != node.WebLogPath)
            .ToLookup(file => Path.GetRelativePath(node.DataDirectory, file.Key) switch
            {
                "state.db" or "state.db-wal" or "state.db-shm" => "database",
                "../dns/resolver.log" => "resolver",

                // Each address of a guest can have a file, and their number is limited.
                var path when path.StartsWith("../dns/resolver.names/", StringComparison.Ordinal) => "names",
                var path => path.StartsWith("raft/", StringComparison.Ordinal) ? "raft" : "other",
            });
        string daemon = $"/proc/{node.Pid}";
        return
        [
            .. await OfProcessAsync("", daemon, node.LogPath),
            .. await OfProcessAsync("web ", WebProcessOf(node), node.WebLogPath),
            new("SQLite KiB", new() { ["SQLite"] = await SqliteBytesAsync(node) / 1024 }, Bound: SqliteKibibytes),
            new("processes", Count(ProcessesOf(node).Select(process => Field(process, "Name")))),
            new("links", Count((await File.ReadAllLinesAsync($"{daemon}/net/dev")).Skip(2).Select(line => line.Split(':')[0].Trim()))),
            new("files", Count(files["other"].Select(file => file.Key))),
            new("file bytes", new(files["other"]), Noise: 64),
            new("database bytes", new(files["database"]), Bound: DatabaseBytes),
            new("Raft bytes", new(files["raft"]), Bound: RaftBytes),
            new("DNS log bytes", new(files["resolver"]), Bound: ResolverLogBytes),
            new("tasks", Count((await node.TasksAsync()).Where(task => task.Node == node.Name).Select(task => task.Kind)), Bound: Tasks),
        ];
    }

    /// <summary>Returns the directory of the web process in /proc.</summary>
    public static string WebProcessOf(LanNode node) =>
        ProcessesOf(node).FirstOrDefault(process => IfPresent(() => File.ReadAllText($"{process}/cmdline"))?.Split('\0') is [_, "web", ..])
        ?? throw new InvalidOperationException($"{node.Name} has no web process");

    /// <summary>The memory comes last, because its garbage collection closes forgotten descriptors.</summary>
    private static async Task<Holding[]> OfProcessAsync(string prefix, string process, string log) =>
    [
        new(prefix + "fds", Count(Directory.GetFileSystemEntries($"{process}/fd").Select(fd => TargetOf(fd)?.Split(":[")[0])), Noise: 2),
        new(prefix + "threads", Count(Directory.GetDirectories($"{process}/task").Select(thread => Field(thread, "Name"))), Noise: 2),
        new(prefix + "objects KiB", await LiveObjectsAsync(process, log), ObjectNoiseKibibytes),
        new(prefix + "resident KiB", AnonymousMemory(process), ResidentNoiseKibibytes),
    ];

    private static async Task<Dictionary<string, long>> LiveObjectsAsync(string process, string log) =>
        new() { ["managed objects"] = await Garbage.CollectAsync(Path.GetFileName(process), log) };

    /// <summary>Leaves out the pages of files, which the kernel reads and evicts.</summary>
    private static Dictionary<string, long> AnonymousMemory(string process) =>
        ((string[])["RssAnon", "VmSwap"]).ToDictionary(field => field, field => Kibibytes(process, field));

    private static async Task<long> SqliteBytesAsync(LanNode node)
    {
        const string Metric = "kcore_database_memory_bytes ";
        using var api = new NodeApi(node.Socket, Until.Timeout);
        string[] lines = (await api.MetricsAsync()).Split('\n');
        string sample = lines.Single(line => line.StartsWith(Metric, StringComparison.Ordinal));
        return long.Parse(sample[Metric.Length..], CultureInfo.InvariantCulture);
    }

    /// <summary>A detached program has only the namespace of the daemon, and a zombie has only its parent.</summary>
    private static IEnumerable<string> ProcessesOf(LanNode node)
    {
        string? network = TargetOf($"/proc/{node.Pid}/ns/net");
        return Directory.GetDirectories("/proc").Where(process => Path.GetFileName(process).All(char.IsAsciiDigit)
            && (TargetOf($"{process}/ns/net") == network || Field(process, "PPid") == $"{node.Pid}"));
    }

    private static IEnumerable<KeyValuePair<string, long>> SizesIn(string directory) =>
        from entry in IfPresent(new DirectoryInfo(directory).GetFileSystemInfos) ?? []
        from size in (entry is DirectoryInfo { LinkTarget: null } ? SizesIn(entry.FullName) : [])
            .Append(new(entry.FullName, entry is FileInfo { Exists: true } file ? file.Length : 0))
        select size;

    private static Dictionary<string, long> Count(IEnumerable<string?> names) =>
        names.OfType<string>().CountBy(name => name).ToDictionary(count => count.Key, count => (long)count.Value);

    private static long Kibibytes(string process, string field) =>
        long.Parse(Field(process, field)?.Split(' ')[0] ?? throw new IOException($"{process} has ended"), CultureInfo.InvariantCulture);

    private static string? Field(string process, string name) => IfPresent(() => File.ReadAllLines($"{process}/status"))
        ?.Select(line => line.Split(':', 2, StringSplitOptions.TrimEntries)).FirstOrDefault(line => line[0] == name)?[1];

    private static string? TargetOf(string link) => IfPresent(() => new FileInfo(link).LinkTarget);

    /// <summary>Processes, threads and files can disappear between a listing and a read.</summary>
    private static T? IfPresent<T>(Func<T?> read)
        where T : class
    {
        try
        {
            return read();
        }
        catch (IOException)
        {
            return null;
        }
    }
}
