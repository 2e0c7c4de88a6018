namespace Kcore.TestKit;

/// <summary>The source files that these tests were built from.</summary>
public static class Repository
{
    public static string Root { get; } = Find();

    public static IReadOnlyList<string> Projects { get; } =
    [
        "Kcore.Client", "Kcore.Contracts", "Kcore.Ctl", "Kcore.Daemon", "Kcore.Gossip", "Kcore.Netlink", "Kcore.Raft", "Kcore.Tofu", "Kcore.Transfers",
        "Kcore.Web",
    ];

    /// <summary>Every source file below the folder, relative to the root, without build output.</summary>
    public static IEnumerable<string> Sources(string folder) => Files(folder).Where(path => Path.GetExtension(path) == ".cs");

    /// <summary>Every file below the folder, relative to the root, without build output, installed tools and the history.</summary>
    public static IEnumerable<string> Files(string folder = "") => new DirectoryInfo(Path.Combine(Root, folder)).EnumerateFileSystemInfos()
        .Where(entry => entry.LinkTarget is null && entry.Name is not ("bin" or "obj" or "out" or "node_modules" or ".git"))
        .SelectMany(entry => entry is DirectoryInfo ? Files(Path.Combine(folder, entry.Name)) : [Path.Combine(folder, entry.Name)])
        .Order(StringComparer.Ordinal);

    public static string Read(string path) => File.ReadAllText(Path.Combine(Root, path));

    private static string Find()
    {
        DirectoryInfo? directory = new(AppContext.BaseDirectory);
        while (directory is not null && !File.Exists(Path.Combine(directory.FullName, "Kcore.sln")))
        {
            directory = directory.Parent;
        }

        return directory?.FullName ?? throw new InvalidOperationException("the tests run outside of their repository");
    }
}
