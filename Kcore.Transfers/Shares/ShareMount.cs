using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Programs;

namespace Kcore.Transfers.Shares;

/// <summary>
/// Lets systemd mount a share until this process ends, also by a kill. Between jobs nothing is mounted, so nothing can hang or be stale.
/// The sandbox of the daemon cannot load a file system or mount for others, but it receives the mounts of the host.
/// </summary>
public static class ShareMount
{
    private const string Units = "/run/systemd/system";
    private const string Journal = "journalctl -u 'run-kcore*' -u 'kcore-share-*' can show more";

    /// <summary>Returns the full path of a directory on this host. If it is a share, mounts it.</summary>
    /// <param name="place">A path, or a <see cref="ShareAddress"/>.</param>
    /// <exception cref="ProblemException">The share cannot be mounted.</exception>
    public static string PathOf(TransferContext context, string place)
    {
        if (ShareAddress.Parse(place) is not { } share)
        {
            return Path.GetFullPath(place);
        }

        var unit = new ShareUnit(share, share.MountPoint);
        Start(context, unit, "start", unit.HolderName(Environment.ProcessId));
        Verify(share.MountPoint);
        return share.MountPoint;
    }

    /// <summary>Returns a context that also knows the password of a share.</summary>
    /// <param name="password">Null changes nothing.</param>
    public static TransferContext WithPassword(this TransferContext context, string place, string? password) => password is null
        ? context
        : context with { SharePasswords = context.SharePasswords.SetItem(ShareAddress.Parse(place)!.Login, password) };

    /// <summary>Returns the words after <c>--to</c> or <c>--from</c> that name a path in a suggested command.</summary>
    public static string WordsOf(string path, string? passwordFile = null) => ShellWord.Of(ShareAddress.UrlOf(path))
        + (ShareAddress.Parse(path)?.User is null ? "" : $" {SharePassword.Flag} {ShellWord.Of(passwordFile ?? "FILE")}");

    /// <summary>Returns a command of the shell for a path. Null on a share, which is no longer mounted when the user reads it.</summary>
    internal static Remedy? UnlessOnShare(this Remedy remedy, string path) => IsOnShare(path) ? null : remedy;

    /// <summary>Logs in to the server, also if the share is mounted.</summary>
    /// <inheritdoc cref="PathOf" path="/exception"/>
    internal static void TestPassword(TransferContext context, ShareAddress share)
    {
        var unit = ShareUnit.ForTest(share);
        Start(context, unit, "restart", unit.Name);
    }

    /// <summary>Checks a result of <see cref="PathOf"/>. Without its share, files there would exist only in memory.</summary>
    /// <exception cref="ProblemException">The share is not mounted.</exception>
    internal static void Verify(string directory)
    {
        // The fifth field is the mount point (proc_pid_mountinfo(5)).
        string field = directory.Replace(" ", "\\040", StringComparison.Ordinal);
        if (IsOnShare(directory) && !File.ReadLines("/proc/self/mountinfo").Any(line => line.Split(' ')[4] == field))
        {
            throw Failure(ErrorCode.Unavailable, $"{ShareAddress.UrlOf(directory)} is not mounted at {directory}", null);
        }
    }

    internal static bool IsOnShare(string path) => path.StartsWith(ShareAddress.Root, StringComparison.Ordinal);

    /// <summary>Writes the units of a share, and starts one. systemd-run would refuse while the share is being unmounted.</summary>
    private static void Start(TransferContext context, ShareUnit unit, string verb, string name)
    {
        byte[]? credentials = CredentialsOf(context, unit.Share);
        unit = unit with { HasAsciiPassword = credentials is null || Ascii.IsValid(credentials) };
        CheckHost(unit);
        context.Report.Activity($"mounting {unit.Share}");
        try
        {
            Install(unit.Name, unit.Text);
            Install(unit.HolderName(process: null), unit.HolderText);
            using FileStream? login = credentials is null ? null
                : FileLock.Wait(context, $"another command mounts {unit.Share}", () => FileLock.Exclusive(unit.CredentialsFile));
            try
            {
                Fill(login, credentials);
                ChildProgram.Run(context, "systemctl", verb, name);
            }
            finally
            {
                Fill(login, []);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            string cause = File.Exists(unit.ErrorFile) ? ShareUnit.CauseIn(File.ReadLines(unit.ErrorFile)) : e.Message;
            throw Failure(ErrorCode.Unavailable, $"{unit.Share} cannot be mounted: {cause}", null, unit.HintFor(cause), Journal);
        }
    }

    /// <summary>systemd reads a new unit when it is first needed, without a reload.</summary>
    private static void Install(string name, string text)
    {
        string path = Path.Combine(Units, name);
        string draft = Path.Combine(PrivateFiles.CreateDirectory(ShareAddress.Root), Path.GetRandomFileName());
        if (!File.Exists(path) || File.ReadAllText(path) != text)
        {
            File.WriteAllText(draft, text);
            File.Move(draft, path, overwrite: true);
        }
    }

    private static void Fill(FileStream? file, ReadOnlySpan<byte> content)
    {
        file?.SetLength(0);
        file?.Write(content);
        file?.Flush();
    }

    private static byte[]? CredentialsOf(TransferContext context, ShareAddress share) => share.User is not { } user ? null
        : context.SharePasswords.TryGetValue(share.Login, out string? password)
            ? Encoding.UTF8.GetBytes(SharePassword.Credentials(user, password))
        : throw ProblemException.Invalid(
            $"{share} needs its password ({SharePassword.Flag})", null, "with --schedule, a command uses the password of that schedule");

    private static void CheckHost(ShareUnit unit)
    {
        if (!Environment.IsPrivilegedProcess)
        {
            throw Failure(
                ErrorCode.PermissionDenied, $"only root can mount {unit.Share}", Remedy.ListSchedules,
                "with --schedule, a node mounts it");
        }

        if (!Directory.Exists(Units))
        {
            throw Failure(
                ErrorCode.FailedPrecondition, $"{unit.Share} cannot be mounted without systemd", null, "mount it, and name its directory");
        }

        // mount(8) looks for its helpers there, whatever PATH is.
        if (ProgramPath.Find($"mount.{unit.Type}", "/sbin") is null)
        {
            throw Failure(
                ErrorCode.FailedPrecondition,
                $"{unit.Share} cannot be mounted without the package {unit.Package}",
                Remedy.Run($"apt-get install {unit.Package}"));
        }
    }

    private static ProblemException Failure(ErrorCode code, string message, Remedy? next, params string[] details) =>
        new(new Problem(code, message, [.. details], next));
}
