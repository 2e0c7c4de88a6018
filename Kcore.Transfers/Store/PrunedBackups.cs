using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>
/// A file in the folder of a VM with the names of the backups that were given up on purpose. Any other missing backup is lost, so its
/// offsite copy must stay.
/// </summary>
internal static class PrunedBackups
{
    private const string Name = "pruned";

    /// <exception cref="IOException">The file cannot be read.</exception>
    public static string[] Of(string folder) => Path.Combine(folder, Name) is var path && File.Exists(path) ? File.ReadAllLines(path) : [];

    public static void Delete(BackupFiles files) => files.Delete(Path.Combine(files.Folder, Name));

    /// <param name="backup">The file of the disk from which the VM boots.</param>
    public static void Add(string backup)
    {
        string path = Path.Combine(Path.GetDirectoryName(backup)!, Name);
        try
        {
            using var file = new StreamWriter(File.Exists(path) ? File.Open(path, FileMode.Append) : PrivateFiles.Create(path));
            file.WriteLine(Path.GetFileNameWithoutExtension(backup));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A full share needs the merge. A missing line only keeps an offsite copy.
        }
    }
}
