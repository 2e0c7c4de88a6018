using System.Text;

namespace Kcore.Daemon.Vms.Devices;

/// <summary>Accesses <c>/sys</c>, <c>/proc</c>, <c>/dev</c> and <c>/run/udev</c>. A device can vanish at any moment, so no file is required.</summary>
/// <param name="root">Precedes each path. Empty on a host.</param>
internal sealed class KernelFiles(string root)
{
    /// <summary>A device chooses its own names and serial number.</summary>
    private const int TextMax = 80;

    /// <summary>Returns the path by which this process opens a file.</summary>
    public string PathOf(string path) => root + path;

    public bool Exists(string path) => Path.Exists(PathOf(path));

    /// <summary>Returns the names in a directory, in order.</summary>
    public string[] Names(string directory) =>
        Try(() => Directory.GetFileSystemEntries(PathOf(directory)).Select(e => Path.GetFileName(e)).Order(StringComparer.Ordinal).ToArray()) ?? [];

    public string[] Lines(string path) => Try(() => File.ReadAllLines(PathOf(path))) ?? [];

    /// <summary>Returns the first line in printable ASCII. Null if it is empty.</summary>
    public string? Text(string path) => Plain(Lines(path).FirstOrDefault());

    /// <summary>Returns the target of a link. Null if the path is no link. Its directory must be no link either, unless only the name matters.</summary>
    public string? Target(string link) =>
        Try(() => new FileInfo(PathOf(link)).LinkTarget) is { } target ? Path.GetFullPath(target, Path.GetDirectoryName(link)!) : null;

    /// <summary>Returns a property that udev has stored, such as <c>ID_MODEL</c>.</summary>
    /// <param name="device">Such as <c>b8:0</c> or <c>+pci:0000:01:00.0</c>.</param>
    public string? Property(string device, string name) =>
        Plain(Array.Find(Lines($"/run/udev/data/{device}"), line => line.StartsWith($"E:{name}=", StringComparison.Ordinal))?.Split('=', 2)[1]);

    /// <summary>Writes one line to an existing file of the kernel, with one system call.</summary>
    /// <exception cref="IOException">The kernel refused it.</exception>
    public void Write(string path, string line)
    {
        using var file = new FileStream(PathOf(path), FileMode.Open, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
        file.Write(Encoding.ASCII.GetBytes(line + "\n"));
    }

    private static string? Plain(string? text) =>
        string.Concat((text ?? "").Trim().Where(c => c is >= ' ' and <= '~').Take(TextMax)).Trim() is { Length: > 0 } plain ? plain : null;

    private static T? Try<T>(Func<T?> read)
        where T : class
    {
        try
        {
            return read();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
