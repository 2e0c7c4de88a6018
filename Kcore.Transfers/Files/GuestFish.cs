using System.Buffers.Text;
using System.Diagnostics;
using System.Security.Cryptography;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Programs;

namespace Kcore.Transfers.Files;

/// <summary>guestfish has refused a command, or has ended.</summary>
internal sealed class GuestFishException(string message) : Exception(message);

/// <summary>
/// The shell of libguestfs, which reads file systems inside a small VM of its own. It never runs as root, because a guest may have prepared
/// its disk for an attack. It ends with its input, and with the thread that has started it.
/// </summary>
internal sealed class GuestFish : IDisposable
{
    private const string Program = "guestfish", ErrorMark = "libguestfs: error: ";

    private static readonly TimeSpan EndLimit = TimeSpan.FromSeconds(5);

    /// <summary>Ends the output of a command. A guest cannot know it.</summary>
    private readonly string _end = "end-" + RandomNumberGenerator.GetHexString(32);
    private readonly CancellationToken _token;
    private readonly CancellationTokenRegistration _cancellation;
    private readonly Process _process;
    private readonly TimeProvider _time;

    /// <param name="directory">Has the sockets of the disks. It is given to the user of the program, for its temporary files.</param>
    /// <param name="user">Null keeps the user of this process.</param>
    /// <param name="isEmulated">True keeps libguestfs from using KVM.</param>
    public GuestFish(TransferContext context, string directory, VisitUser? user, bool isEmulated)
    {
        List<string> identity = [];
        if (user is not null)
        {
            ChildProgram.Run(context, "chown", "--recursive", "--no-dereference", $"{user}:{user}", directory);
            bool hasKvmGroup = File.ReadLines("/etc/group").Any(line => line.StartsWith("kvm:", StringComparison.Ordinal));
            identity = [$"--reuid={user}", $"--regid={user}", hasKvmGroup ? "--groups=kvm" : "--clear-groups"];
        }

        // While its VM hangs, the program does not read its input. The signal ends it even then, if this process is killed.
        string[] arguments = [.. identity, "--no-new-privs", "--pdeathsig", "KILL", "setsid", "sh", "-c", $"exec {Program} 2>&1"];
        var start = new ProcessStartInfo("setpriv", arguments)
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            WorkingDirectory = directory,
        };
        start.Environment["LIBGUESTFS_BACKEND"] = "direct";

        // The cache has the system of the VM. If visits shared it, one of them could prepare it for the next.
        start.Environment["LIBGUESTFS_CACHEDIR"] = user is null ? "/var/tmp" : directory;
        if (isEmulated)
        {
            start.Environment["LIBGUESTFS_BACKEND_SETTINGS"] = "force_tcg";
        }

        foreach (string variable in (string[])["HOME", "TMPDIR", "XDG_RUNTIME_DIR"])
        {
            start.Environment[variable] = directory;
        }

        (_process, _token, _time) = (ProgramPath.Start(start), context.Token, context.Time);
        _cancellation = _token.Register(Kill);
    }

    public bool WasKilled { get; private set; }

    /// <exception cref="ProblemException">libguestfs is not installed.</exception>
    public static void CheckInstalled() => _ = ProgramPath.Find(Program) ?? throw new ProblemException(new Problem(
        ErrorCode.FailedPrecondition,
        $"host {Environment.MachineName} reads files in backups with libguestfs, which is not installed",
        ["kctl restore disk --read-only needs no package: it lets a VM read the disk"],
        Remedy.Run("apt-get install guestfish libguestfs-xfs")));

    /// <summary>Starts the VM of libguestfs.</summary>
    /// <exception cref="GuestFishException">The start has failed. After the time limit, the program has ended.</exception>
    public void Launch(TimeSpan limit)
    {
        using var timeout = new CancellationTokenSource(limit, _time);
        using CancellationTokenRegistration ending = timeout.Token.Register(Kill);
        try
        {
            Run("run");

            // The VM has opened the cache of this visit. Without its name, these 400 MiB are freed even if this process is killed.
            Run("!rm -rf .guestfs-*");
        }
        catch (GuestFishException) when (timeout.IsCancellationRequested)
        {
            throw new GuestFishException($"its VM has not booted within {limit.TotalSeconds:0} s");
        }
    }

    /// <summary>Runs a command, and returns its lines.</summary>
    /// <param name="command">Its arguments come from <see cref="GuestPath.Quoted(string)"/>.</param>
    /// <exception cref="GuestFishException">The command has failed.</exception>
    public string[] Run(string command)
    {
        string[] lines = [.. Lines(command)];
        string? error = lines.Select(ErrorIn).FirstOrDefault(message => message is not null);
        return error is null ? lines : throw new GuestFishException(error);
    }

    /// <summary>Runs a command that prints lines such as <c>key: value</c>.</summary>
    /// <inheritdoc cref="Run" path="/exception"/>
    public (string Key, string Value)[] Pairs(string command) =>
        [.. from line in Run(command) let parts = line.Split(": ", 2) where parts.Length == 2 select (parts[0], parts[1])];

    /// <summary>
    /// Passes the output of a command on. If <paramref name="read"/> fails, this ends the program, because the rest can take hours.
    /// </summary>
    /// <inheritdoc cref="Run" path="/exception"/>
    public void Read(string command, Action<Stream> read)
    {
        // In Base64, no content can look like a message or like the end.
        using IEnumerator<string> lines = Lines($"{command} | base64 --wrap=65536").GetEnumerator();
        try
        {
            using var content = new PieceStream(() => lines.MoveNext() ? Decoded(lines.Current) : null);
            read(content);
            content.CopyTo(Stream.Null);
        }
        catch (GuestFishException)
        {
            // The next command must not get the rest of this one.
            while (lines.MoveNext())
            {
                _token.ThrowIfCancellationRequested();
            }

            throw;
        }
        catch
        {
            Kill();
            throw;
        }
    }

    /// <summary>Returns the first bytes of the output of a command.</summary>
    /// <inheritdoc cref="Run" path="/exception"/>
    public byte[] Bytes(string command, int lengthMax)
    {
        byte[] buffer = new byte[lengthMax];
        int length = 0;
        Read(command, output => length = output.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false));
        return buffer[..length];
    }

    /// <summary>Resolves the links in a path, as the guest does.</summary>
    /// <inheritdoc cref="Run" path="/exception"/>
    public byte[] RealPath(byte[] path) => Bytes($"realpath {GuestPath.Quoted(path)}", GuestPath.BytesMax + 1) is [.. var real, (byte)'\n']
        ? real
        : throw new GuestFishException($"its links lead to a path of more than {GuestPath.BytesMax} bytes");

    public void Dispose()
    {
        _cancellation.Dispose();
        _process.StandardInput.BaseStream.Dispose();
        if (!_process.WaitForExit(EndLimit))
        {
            Kill();
        }

        _process.Dispose();
    }

    /// <summary>A message follows the number of its command (<c>*stdin*:5: </c>), and can begin in the middle of a line of data.</summary>
    private static string? ErrorIn(string line)
    {
        int mark = line.IndexOf(ErrorMark, StringComparison.Ordinal);
        return mark < 0 ? null : line[(mark + ErrorMark.Length)..];
    }

    private static byte[] Decoded(string line) => Base64.IsValid(line)
        ? Convert.FromBase64String(line)
        : throw new GuestFishException(ErrorIn(line) ?? line[Math.Max(0, line.Length - 200)..]);

    private void Kill()
    {
        WasKilled = true;
        _process.Kill(entireProcessTree: true);
    }

    private IEnumerable<string> Lines(string command)
    {
        try
        {
            // With the dash, guestfish goes on after an error.
            _process.StandardInput.Write($"-{command}\necho {_end}\n");
        }
        catch (IOException)
        {
            // The output says why the program has ended.
        }

        string last = "";
        for (string? line = _process.StandardOutput.ReadLine(); line != _end; line = _process.StandardOutput.ReadLine())
        {
            _token.ThrowIfCancellationRequested();
            yield return last = line ?? throw new GuestFishException($"{Program} has ended: {last[Math.Max(0, last.Length - 200)..]}");
        }
    }
}
