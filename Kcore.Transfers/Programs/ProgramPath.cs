using System.ComponentModel;
using System.Diagnostics;

namespace Kcore.Transfers.Programs;

/// <summary>
/// Finds and starts all programs, by PATH only. <see cref="Process.Start()"/> searches the current directory first, and would run a file of an unpacked
/// appliance as root. A test checks that no other type calls it.
/// </summary>
public static class ProgramPath
{
    private const string Variable = "PATH";

    /// <summary>The PATH of services (systemd.exec(5)), for a process that has none.</summary>
    private const string Usual = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
    private const int NoSuchFile = 2; // ENOENT
    private const UnixFileMode Executable = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <summary>Returns the absolute path of a program, or null if it is not installed.</summary>
    public static string? Find(string name) => Find(name, Environment.GetEnvironmentVariable(Variable));

    /// <inheritdoc cref="Find(string)"/>
    /// <param name="path">Directories, separated by colons. Relative and empty ones are skipped, because they depend on the current directory.</param>
    public static string? Find(string name, string? path) => Directories(path)
        .Select(directory => Path.Combine(directory, name))
        .FirstOrDefault(file => File.Exists(file) && (File.GetUnixFileMode(file) & Executable) != UnixFileMode.None);

    /// <summary>Starts the program of <see cref="Process.StartInfo"/>. A name with a slash is a path, as in a shell.</summary>
    /// <returns>As <see cref="Process.Start()"/>.</returns>
    /// <exception cref="Win32Exception">The program is not installed, or cannot be started.</exception>
    public static bool Start(Process process)
    {
        ProcessStartInfo start = process.StartInfo;
        start.FileName = start.FileName.Contains('/', StringComparison.Ordinal)
            ? Path.GetFullPath(start.FileName)
            : Find(start.FileName) ?? throw new Win32Exception(NoSuchFile, $"no directory of PATH has the program '{start.FileName}'");

        // Programs such as sh, setsid and prlimit search PATH for the next one.
        if (start.Environment.TryGetValue(Variable, out string? path))
        {
            start.Environment[Variable] = string.Join(':', Directories(path));
        }

        return ForkLock.Share(process, process.Start);
    }

    /// <returns>The running process. The caller disposes it.</returns>
    /// <inheritdoc cref="Start(Process)"/>
    public static Process Start(ProcessStartInfo start)
    {
        var process = new Process { StartInfo = start };
        try
        {
            Start(process);
            return process;
        }
        catch
        {
            process.Dispose();
            throw;
        }
    }

    private static string[] Directories(string? path) =>
        (path ?? "").Split(':').Where(Path.IsPathRooted).ToArray() is { Length: > 0 } absolute ? absolute : Usual.Split(':');
}
