namespace Kcore.Transfers.Formats;

/// <summary>Creates files that only their owner can read. Disks and user data contain the secrets of a guest.</summary>
public static class PrivateFiles
{
    private const UnixFileMode ReadWrite = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode Owner = ReadWrite | UnixFileMode.UserExecute;

    /// <summary>Creates a file that does not exist. qemu-img keeps its mode when it writes a disk to it.</summary>
    public static FileStream Create(string path) =>
        new(path, new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = ReadWrite });

    /// <returns>The full path.</returns>
    public static string CreateDirectory(string path) => Directory.CreateDirectory(path, Owner).FullName;

    /// <summary>Takes all permissions from other users.</summary>
    /// <returns>False if they keep some, because the file belongs to another user or its file system has fixed modes.</returns>
    public static bool Restrict(string path)
    {
        try
        {
            if (!IsPrivate(path))
            {
                File.SetUnixFileMode(path, File.GetUnixFileMode(path) & Owner);
            }

            return IsPrivate(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private static bool IsPrivate(string path) => (File.GetUnixFileMode(path) & ~(Owner | UnixFileMode.SetGroup)) == UnixFileMode.None;
}
