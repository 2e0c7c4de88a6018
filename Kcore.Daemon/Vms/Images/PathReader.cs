using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Images;

/// <summary>
/// Copies a file of the host into the cache with the permissions of the user who named it. The daemon never opens the file itself: it runs as root, so any user
/// of the API could otherwise read any file through a VM's disk.
/// </summary>
internal sealed class PathReader(TimeProvider time)
{
    private const int NotRegular = 3;
    private const int InUse = 4;
    private const int SizeLineMax = 60;
    private const int BlockBytes = 512;

    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(60);

    /// <summary>
    /// Opens the file first and then checks the open file, so that it cannot be replaced in between. The check before opening excludes named pipes, because
    /// opening one would wait for a writer. The script prints the length and the number of used blocks on a line of their own. The command after it prints the content.
    /// </summary>
    /// <remarks>
    /// A line of /proc/locks ends with device, inode, and the first and last byte of the lock. QEMU locks byte 101 of a disk that it writes (RAW_LOCK_PERM_BASE and
    /// BLK_PERM_WRITE in its sources).
    /// </remarks>
    private const string Open =
        """
        if [ -e "$1" ] && [ ! -f "$1" ]; then exit 3; fi
        exec < "$1"
        [ -f /proc/self/fd/0 ] || exit 3
        file=$(printf '%02x:%02x:%s' $(stat --dereference --format='%Hd %Ld %i' /proc/self/fd/0))
        if grep -qsE " OFDLCK .* $file 10[01] 10[1-9]\$" /proc/locks; then exit 4; fi
        stat --dereference --format='%s %b' /proc/self/fd/0
        """;

    /// <param name="check">
    /// Receives the number of bytes present and the number of bytes that the copy needs, once before the copy and again after its first block. It may refuse the file.
    /// </param>
    /// <exception cref="RefusedException">The user may not read the file, it is not a regular file, or a running VM uses it as its disk.</exception>
    /// <exception cref="IOException">The copy cannot be written.</exception>
    public async Task CopyAsync(string path, PathCaller caller, PartFile part, Action<long, long?> check, Action<long, long?> report, CancellationToken token)
    {
        using var file = new SparseFile(part.Path);
        file.Clear();
        long length = 0;
        await RunAsync(
            path,
            caller,
            "exec cat",
            async (output, silence) =>
            {
                (length, long used) = await SizeAsync(output, silence);
                long needed = Math.Min(length, used);
                check(0, needed);
                await ContentAsync(output, file, length, () => check(file.Length, needed), report, silence);
            },
            token);
        if (file.Length != length)
        {
            throw Errors.Precondition($"{path} changed while it was read", "the command can be repeated when nothing writes to the file");
        }

        file.Flush();
    }

    /// <summary>Reads the first and last bytes of a file, to check it before a copy.</summary>
    /// <returns>The bytes for <see cref="DiskFormats.Detect"/> and <see cref="IsoFile"/>, and the length of the file.</returns>
    /// <exception cref="RefusedException">The user may not read the file, or it is not a regular file.</exception>
    public async Task<(byte[] Ends, long Length)> PeekAsync(string path, PathCaller caller, CancellationToken token)
    {
        byte[] ends = new byte[IsoFile.HeadBytes + DiskFormats.TailBytes];
        int count = 0;
        long length = 0;
        await RunAsync(
            path,
            caller,
            $"head --bytes={IsoFile.HeadBytes}\nexec tail --bytes={DiskFormats.TailBytes}",
            async (output, silence) =>
            {
                (length, _) = await SizeAsync(output, silence);
                count = await output.ReadAtLeastAsync(ends, ends.Length, throwOnEndOfStream: false, silence.Token);
            },
            token);
        return (ends[..count], length);
    }

    /// <exception cref="RefusedException">As for <see cref="PeekAsync"/>.</exception>
    public async Task<FileDigests> HashAsync(string path, PathCaller caller, CancellationToken token)
    {
        FileDigests? found = null;
        await RunAsync(
            path,
            caller,
            "exec cat",
            async (output, silence) =>
            {
                _ = await SizeAsync(output, silence);
                found = await FileDigests.ReadAsync(output, _ => silence.Restart(), silence.Token);
            },
            token);
        return found!;
    }

    /// <exception cref="RefusedException">As for <see cref="PeekAsync"/>.</exception>
    public async Task<FileStamp> StampAsync(string path, PathCaller caller, CancellationToken token)
    {
        string[] lines = [];
        await RunAsync(
            path,
            caller,
            "exec stat --dereference --printf='%d %i %s\\n%.9Z' /proc/self/fd/0",
            async (output, silence) =>
            {
                _ = await SizeAsync(output, silence);
                using var reader = new StreamReader(output, leaveOpen: true);
                lines = (await reader.ReadToEndAsync(silence.Token)).Split('\n');
            },
            token);
        return new FileStamp(lines[0], decimal.Parse(lines[1], CultureInfo.InvariantCulture));
    }

    /// <param name="print">The commands that print the content from standard input.</param>
    /// <param name="read">Reads the output.</param>
    private async Task RunAsync(string path, PathCaller caller, string print, Func<Stream, TimeLimit, Task> read, CancellationToken token)
    {
        string[] command = ["sh", "-c", $"{Open}\n{print}", "sh", path];
        ProgramEnd end = await WithAsync("--init-groups");
        if (end.Code != 0 && end.Error.Contains("--init-groups", StringComparison.Ordinal))
        {
            // The host has no user with this id, so there are no supplementary groups.
            end = await WithAsync("--clear-groups");
        }

        if (end.Code != 0)
        {
            throw Refusal(path, caller, end);
        }

        Task<ProgramEnd> WithAsync(string groups) => ImageProgram.RunAsync(
            caller.UserId == SystemUser.OfThisProcess ? command : new SystemUser(caller.UserId, caller.GroupId).Run(groups, command), SilenceMax, read, time, token);
    }

    /// <summary>Returns the length of the file, and how many bytes of it are no holes.</summary>
    private static async Task<(long Length, long Used)> SizeAsync(Stream output, TimeLimit silence)
    {
        byte[] one = new byte[1];
        string line = "";
        while (line.Length < SizeLineMax && await output.ReadAsync(one, silence.Token) == 1 && one[0] != '\n')
        {
            line += (char)one[0];
        }

        // The output is empty if the file could not be opened. The exit code then gives the reason.
        return line.Split(' ') is [var length, var blocks]
            ? (long.Parse(length, CultureInfo.InvariantCulture), long.Parse(blocks, CultureInfo.InvariantCulture) * BlockBytes)
            : (0, 0);
    }

    private static async Task ContentAsync(Stream output, SparseFile file, long length, Action checkFirst, Action<long, long?> report, TimeLimit silence)
    {
        byte[] block = new byte[SparseFile.BlockBytes];
        int count;
        do
        {
            count = await output.ReadAtLeastAsync(block, block.Length, throwOnEndOfStream: false, silence.Token);
            silence.Restart();
            bool isFirst = file.Length == 0 && count > 0;
            file.Write(block.AsSpan(0, count));
            if (isFirst)
            {
                checkFirst();
            }

            report(file.Length, length);
        }
        while (count == block.Length && file.Length <= length);
    }

    private static RefusedException Refusal(string path, PathCaller caller, ProgramEnd end) => end switch
    {
        { Code: NotRegular } => Errors.Invalid($"{path} is not a regular file", Remedy.ListImages),
        { Code: InUse } => Errors.Precondition(
            $"{path} is the disk of a running VM, so a copy of it could be damaged",
            Remedy.ListVms, "it can be used while the VM is stopped"),
        _ when end.Error.Contains("Permission denied", StringComparison.Ordinal) => Errors.Denied(
            $"the user with id {caller.UserId} may not read {path}",
            Remedy.Run($"ls -l {ShellWord.Of(path)}"),
            "the user needs permission to read the file and to enter its directories",
            "root may read it with sudo"),
        _ when end.Error.Contains("No such file", StringComparison.Ordinal) =>
            Errors.NotFound($"{path} does not exist on the node that needs it", Remedy.ListImages),
        _ => Errors.Precondition($"{path} cannot be read: {end.Cause}", Remedy.ListImages),
    };
}
