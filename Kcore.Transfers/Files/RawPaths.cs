using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Transfers.Files;

/// <summary>
/// Creates files whose names may be no UTF-8, which .NET cannot. Each character of a raw path stands for one byte. No method follows a
/// link at the end of a path, or replaces a file. A failure is an <see cref="IOException"/> with the error number as its result.
/// </summary>
internal static class RawPaths
{
    private const int NewFile = 0x1 | 0x40 | 0x80 | 0x80000; // O_WRONLY, O_CREAT, O_EXCL, O_CLOEXEC

    public static string Of(string path) => Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(path));

    /// <summary>Returns a raw path as text for people.</summary>
    public static string Shown(string raw) => GuestPath.TextOf(Encoding.Latin1.GetBytes(raw));

    /// <summary>
    /// True if a file system refuses only this file: EPERM, EEXIST, EINVAL, EMLINK, ENAMETOOLONG, EILSEQ or EOPNOTSUPP.
    /// </summary>
    public static bool IsRefusal(IOException failure) => failure.HResult is 1 or 17 or 22 or 31 or 36 or 84 or 95;

    public static SafeFileHandle CreateFile(string path, UnixFileMode mode) =>
        new(Checked(Open(Terminated(path), NewFile, (int)mode)), ownsHandle: true);

    public static void CreateDirectory(string path, UnixFileMode mode) => Checked(MakeDirectory(Terminated(path), (int)mode));

    public static void CreateHardLink(string path, string file) => Checked(Link(Terminated(file), Terminated(path)));

    public static void CreateSymbolicLink(string path, string target) => Checked(SymbolicLink(Terminated(target), Terminated(path)));

    /// <summary>True also for a link that leads nowhere.</summary>
    public static bool Exists(string path) => Access(Terminated(path), mode: 0) == 0 || ReadLink(Terminated(path), new byte[1], 1) >= 0;

    /// <summary>Not all file systems can refuse an existing target themselves, so this asks first.</summary>
    public static void Move(string from, string to) =>
        Checked(Exists(to) ? throw new IOException("it exists already") : Rename(Terminated(from), Terminated(to)));

    /// <summary>Deletes a file or an empty directory.</summary>
    public static void Delete(string path) => Checked(Remove(Terminated(path)));

    private static byte[] Terminated(string path) => Encoding.Latin1.GetBytes(path + '\0');

    private static int Checked(int result)
    {
        int error = Marshal.GetLastPInvokeError();
        return result >= 0 ? result : throw new IOException(Marshal.GetPInvokeErrorMessage(error), error);
    }

    [DllImport("libc", EntryPoint = "open", SetLastError = true)]
    private static extern int Open(byte[] path, int flags, int mode);

    [DllImport("libc", EntryPoint = "mkdir", SetLastError = true)]
    private static extern int MakeDirectory(byte[] path, int mode);

    [DllImport("libc", EntryPoint = "link", SetLastError = true)]
    private static extern int Link(byte[] file, byte[] path);

    [DllImport("libc", EntryPoint = "symlink", SetLastError = true)]
    private static extern int SymbolicLink(byte[] target, byte[] path);

    [DllImport("libc", EntryPoint = "access")]
    private static extern int Access(byte[] path, int mode);

    [DllImport("libc", EntryPoint = "readlink")]
    private static extern nint ReadLink(byte[] path, byte[] target, nuint size);

    [DllImport("libc", EntryPoint = "rename", SetLastError = true)]
    private static extern int Rename(byte[] from, byte[] to);

    [DllImport("libc", EntryPoint = "remove", SetLastError = true)]
    private static extern int Remove(byte[] path);
}
