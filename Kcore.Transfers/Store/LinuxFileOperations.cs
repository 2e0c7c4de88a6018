using System.Runtime.InteropServices;
using System.Text;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <inheritdoc cref="IFileOperations"/>
internal sealed class LinuxFileOperations : IFileOperations
{
    private const int WorkingDirectory = -100; // AT_FDCWD
    private const uint NoReplace = 1; // RENAME_NOREPLACE
    private const int UnknownFlag = 22, UnknownCall = 38; // EINVAL, ENOSYS

    private static readonly LinuxFileOperations _instance = new();

    /// <summary>Returns the operations of a job.</summary>
    public static IFileOperations Of(TransferContext context) => context.FileOperations ?? _instance;

    public void Create(string path) => PrivateFiles.Create(path).Dispose();

    public void Truncate(string path)
    {
        using var file = new FileStream(path, FileMode.Create, FileAccess.Write, FileShare.ReadWrite);
        FileSync.Flush(file);
    }

    /// <summary>Does not use <see cref="File.Move(string, string)"/>, which copies and deletes the file if the rename fails.</summary>
    public void Rename(string path, string newPath)
    {
        if (RenameAt(WorkingDirectory, Terminated(path), WorkingDirectory, Terminated(newPath), NoReplace) == 0)
        {
            return;
        }

        int error = Marshal.GetLastPInvokeError();
        if (error is not (UnknownFlag or UnknownCall))
        {
            string cause = Marshal.GetPInvokeErrorMessage(error);
            throw new IOException($"{path} cannot be renamed to {Path.GetFileName(newPath)}: {cause}", error);
        }

        // NFS lacks the flag. This method also takes files. It checks that the new name is free, and calls rename(2).
        Directory.Move(path, newPath);
    }

    public void Delete(string path) => File.Delete(path);

    public void DeleteDirectory(string path) => Directory.Delete(path);

    public bool IsOnNfs3(string path) => BackupMount.IsOnNfs3(path);

    public bool IsOnSmb(string path) => FileLock.IsOnSmb(path);

    private static byte[] Terminated(string path) => Encoding.UTF8.GetBytes(path + '\0');

    [DllImport("libc", EntryPoint = "renameat2", SetLastError = true)]
    private static extern int RenameAt(int directory, byte[] path, int newDirectory, byte[] newPath, uint flags);
}
