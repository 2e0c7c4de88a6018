namespace Kcore.Transfers.Formats;

/// <summary>Replaces small files atomically: after a power cut, the file has either the old or the new content.</summary>
public static class DurableFile
{
    /// <summary>Ends the name of the temporary file.</summary>
    public const string NewExtension = ".new";

    /// <summary>The mode 0644.</summary>
    public const UnixFileMode ForAllToRead = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    /// <summary>Returns when the file and its name are on the drive.</summary>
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

    /// <summary>Does not wait for the drive. Readers see the old or the new content, but a power cut can leave the file empty.</summary>
    /// <param name="mode">Null leaves the permissions to the umask, and to a share that cannot change them.</param>
    /// <param name="unfinished">The temporary file, if a reader of the directory would mistake the usual one.</param>
    /// <exception cref="IOException">As <see cref="Write"/>.</exception>
    public static void WriteUnflushed(string path, string text, UnixFileMode? mode = null, string? unfinished = null)
    {
        unfinished ??= path + NewExtension;
        File.WriteAllText(unfinished, text);
        if (mode is { } permissions)
        {
            File.SetUnixFileMode(unfinished, permissions);
        }

        File.Move(unfinished, path, overwrite: true);
    }
}
