using System.Diagnostics;
using System.Globalization;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Vms.Images;

/// <summary>Runs a program that reads or converts an image. The program is killed if it makes no progress for too long, or if the caller cancels.</summary>
internal static class ImageProgram
{
    /// <summary>Limit of the address space. With many processors, a conversion reserves about 1 GiB.</summary>
    private const long MemoryMax = 4L << 30;

    /// <summary>
    /// Returns the command line of a program that reads an image. The image may try to exploit the program, so the program gets limited memory, and runs as
    /// <see cref="HypervisorUser.Name"/> if this user exists.
    /// </summary>
    /// <param name="script">Opens the files before the shell changes the user, and runs the rest of its arguments. $0 is the image, $1 the target.</param>
    public static string[] Confine(string script, string image, string target, params ReadOnlySpan<string> command)
    {
        string[] limited = ["prlimit", string.Create(CultureInfo.InvariantCulture, $"--as={MemoryMax}"), "--core=0", "--", .. command];
        return ["sh", "-c", script, image, target, .. HypervisorUser.Find()?.Run("--clear-groups", limited) ?? limited];
    }

    /// <param name="read">Reads the output to its end, and reports progress by <see cref="TimeLimit.Restart"/> whenever data arrives.</param>
    /// <exception cref="IOException">The program cannot be started, or made no progress for too long.</exception>
    public static async Task<ProgramEnd> RunAsync(
        string[] command, TimeSpan silenceMax, Func<Stream, TimeLimit, Task> read, TimeProvider time, CancellationToken token)
    {
        try
        {
            ProgramRun run = new(command[0], command[1..], silenceMax, time) { AwaitsKill = true, Start = StartInRoot };
            return await run.RunAsync(read, token);
        }
        catch (LateAnswerException e)
        {
            throw new IOException($"{Path.GetFileName(command[0])} made no progress for {silenceMax.TotalSeconds:0} s", e);
        }
    }

    private static void StartInRoot(Process process)
    {
        process.StartInfo.WorkingDirectory = "/";
        ProgramPath.Start(process);
    }
}
