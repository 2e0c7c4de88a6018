namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// Tells the errors of a failing drive from other errors of a request. A full file system, a quota and an invalid request are no faults of
/// the drive. Pure.
/// </summary>
internal static class DriveErrors
{
    /// <summary>
    /// From errno.h, with the texts of glibc. With direct I/O, Linux passes on the errors of the block layer (blk_errors in
    /// block/blk-core.c), so a bad sector can be ENODATA. A file system makes itself read-only after an error.
    /// </summary>
    private static readonly (int Errno, string Text)[] Faults =
    [
        (5, "Input/output error"),
        (6, "No such device or address"),
        (19, "No such device"),
        (30, "Read-only file system"),
        (61, "No data available"),
        (67, "Link has been severed"),
        (74, "Bad message"),
        (84, "Invalid or incomplete multibyte or wide character"),
        (110, "Connection timed out"),
        (116, "Stale file handle"),
        (117, "Structure needs cleaning"),
        (121, "Remote I/O error"),
    ];

    /// <param name="text">From strerror. The events of QEMU have no number.</param>
    public static bool IsFault(string text) => Array.Exists(Faults, fault => fault.Text == text);

    /// <summary>Whether a message ends with the text of such an error. It does not tell whose drive has failed.</summary>
    public static bool IsNamedIn(string message) => Array.Exists(Faults, fault => message.EndsWith(fault.Text, StringComparison.Ordinal));

    /// <summary>Returns the fault of a drive that has caused an exception. Null if it has another cause.</summary>
    public static string? FaultIn(Exception? e)
    {
        // For files, .NET reports the errno as the HResult. Errors of sockets have other numbers.
        for (; e is not null; e = e.InnerException)
        {
            int errno = e is IOException ? e.HResult : 0;
            string? text = Array.Find(Faults, fault => fault.Errno == errno).Text;
            if (text is not null)
            {
                return text;
            }
        }

        return null;
    }
}
