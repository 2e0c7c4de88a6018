using System.Runtime.InteropServices;
using System.Text;

namespace Kcore.Daemon.Platform;

internal static class RealPath
{
    /// <summary>PATH_MAX in linux/limits.h.</summary>
    private const int BytesMax = 4096;

    /// <summary>Resolves all links in a path. It can block while a drive on that path hangs.</summary>
    /// <returns>Null if the path does not exist, or cannot be read.</returns>
    public static string? Of(string path)
    {
        byte[] resolved = new byte[BytesMax];
        return Resolve(path, resolved) == 0 ? null : Encoding.UTF8.GetString(resolved, 0, Array.IndexOf(resolved, (byte)0));
    }

    [DllImport("libc", EntryPoint = "realpath")]
    private static extern nint Resolve([MarshalAs(UnmanagedType.LPUTF8Str)] string path, [Out] byte[] resolved);
}
