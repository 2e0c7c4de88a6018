namespace Kcore.Transfers.Formats;

/// <summary>Replaces small files atomically: after a power cut, the file has either the old or the new content.</summary>
public static class DurableFile
{
    public const string NewExtension = ".new";

    public const UnixFileMode ForAllToRead = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    /// <exception cref="IOException">The directory does not exist or is read-only, or the disk is full.</exception>
    public static void Write(string path, ReadOnlySpan<byte> content, UnixFileMode mode = ForAllToRead)
    {
        string unfinished = path + NewExtension;
        File.Delete(unfinished);
        using (FileStream file = new(unfinished, new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, BufferSize = 0, UnixCreateMode = mode }))
        {
            // The umask of the process may have removed permissions.
            File.SetUnixFileMode(file.SafeFileHandle, mode);
            file.Write(content);
            FileSync.Flush(file);
        }

        File.Move(unfinished, path, overwrite: true);
        DirectorySync.Flush(Path.GetDirectoryName(path)!);
    }
}
