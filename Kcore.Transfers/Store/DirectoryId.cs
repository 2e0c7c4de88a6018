namespace Kcore.Transfers.Store;

/// <summary>A random id in a directory of backups. Hosts that read different ids at one path do not share the directory.</summary>
internal static class DirectoryId
{
    /// <summary>The id is the name of the only entry of this folder.</summary>
    private const string Folder = ".kcore-id";

    /// <returns>Null if the directory has none.</returns>
    public static string? Of(string directory) => new DirectoryInfo(Path.Combine(directory, Folder)) is { Exists: true } folder
        ? folder.GetDirectories().Select(entry => entry.Name).Where(name => Guid.TryParse(name, out _)).Min(StringComparer.Ordinal)
        : null;

    /// <summary>Gives a directory an id, unless it has one. Of several hosts, one wins: no rename replaces a filled folder.</summary>
    /// <exception cref="IOException">The directory cannot be written.</exception>
    public static string? Give(string directory)
    {
        if (Of(directory) is { } present)
        {
            return present;
        }

        string id = Guid.NewGuid().ToString("n"), draft = Path.Combine(directory, $"{Folder}-{id}");
        Directory.CreateDirectory(Path.Combine(draft, id));
        try
        {
            Directory.Move(draft, Path.Combine(directory, Folder));
        }
        catch (IOException)
        {
            Directory.Delete(draft, recursive: true);
        }

        return Of(directory);
    }
}
