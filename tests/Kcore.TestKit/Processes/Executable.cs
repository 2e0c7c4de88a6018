namespace Kcore.TestKit.Processes;

/// <summary>Creates the programs that tests run.</summary>
/// <remarks>
/// Another process writes them. If a parallel test starts a program, that child holds all open files of the test process until its exec,
/// and the kernel refuses to run a file that is open for writing (ETXTBSY).
/// </remarks>
public static class Executable
{
    /// <summary>Creates or replaces a script, and returns its path.</summary>
    public static string Write(string path, string text)
    {
        Command.Output("sh", "-c", """printf %s "$1" > "$0" && chmod 755 "$0" """, path, text);
        return path;
    }

    public static void Copy(string source, string target) => Command.Output("install", source, target);
}
