using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Kcore.Transfers.Shares;

/// <summary>The unit that mounts a share (systemd.mount(5)). No boot wants it, and it stops when no job needs it. Pure.</summary>
/// <param name="Point">The mount point.</param>
internal sealed record ShareUnit(ShareAddress Share, string Point)
{
    /// <summary>For a mount, and for an unmount. A NAS may have to start its drives one after the other.</summary>
    private const int TimeoutSeconds = 120;

    private const int NameMax = 255;

    /// <summary>
    /// With <c>soft</c>, a dead server fails a request after 90 s. No data is lost silently, because each file is flushed and each flush
    /// is checked. Missing files are not cached, because another node may create them.
    /// <c>nolock</c> affects only NFS 3, whose lock manager may be missing, and keeps the locks of a dead host.
    /// </summary>
    private const string NfsOptions = "soft,timeo=300,retrans=2,retry=0,lookupcache=positive,nolock";

    /// <summary>A deferred close would keep the locks of a file, and prevent renames.</summary>
    private const string SmbOptions = "soft,echo_interval=30,closetimeo=0,file_mode=0600,dir_mode=0700";

    /// <summary>The kernel converts the password with the character set of the mount.</summary>
    public bool HasAsciiPassword { get; init; } = true;

    /// <summary>Whether the mount needs the module nls_utf8, which some small kernels lack. Kcore's own files have ASCII names.</summary>
    public bool NeedsUtf8 => Share.IsSmb && !(HasAsciiPassword && Ascii.IsValid(Share.Path) && Ascii.IsValid(Share.Login));

    /// <summary>systemd derives the name from the mount point (systemd.unit(5), "String Escaping").</summary>
    public string Name => string.Concat(Encoding.UTF8.GetBytes(Point[1..]).Select(Escaped)) + ".mount";

    /// <summary>Has the password only while the unit starts. No mount point ends with two plus signs and a word.</summary>
    public string CredentialsFile => Point + "++login";

    /// <summary>Has the complaint of the last mount.</summary>
    public string ErrorFile => Point + "++error";

    /// <summary>The default dependencies would wait for network-online.target, which some hosts never reach.</summary>
    public string Text => string.Create(CultureInfo.InvariantCulture, $"""
        # Written by Kcore.
        [Unit]
        Description=Kcore backups on {Share}
        DefaultDependencies=no
        After=network.target
        Before=umount.target
        Conflicts=umount.target
        StopWhenUnneeded=yes
        StartLimitIntervalSec=0
        CollectMode=inactive-or-failed

        [Mount]
        What={Source}
        Where={Point}
        Type={Type}
        Options=nosuid,nodev,noexec,{Options}{(Share.Port is null ? "" : ",port=")}{Share.Port}
        TimeoutSec={TimeoutSeconds}
        LazyUnmount=yes
        StandardError=truncate:{ErrorFile}

        """);

    /// <summary>The template of a service that needs the mount, and ends with the process that its instance names.</summary>
    public string HolderText => $"""
        # Written by Kcore.
        [Unit]
        Description=Kcore process %i uses {Share}
        Requires={Name}
        After={Name}
        CollectMode=inactive-or-failed

        [Service]
        Slice=system.slice
        ExecStart=tail --follow --pid %i /dev/null

        """;

    public string Type => Share.IsSmb ? "cifs" : "nfs";

    public string Package => Share.IsSmb ? "cifs-utils" : "nfs-common";

    private string Source => Share.IsSmb ? $"//{Share.Host.Trim('[', ']')}{Share.Path}" : $"{Share.Host}:/{Share.Path.TrimStart('/')}";

    private string Options => Share.IsSmb ? $"{SmbOptions},{(NeedsUtf8 ? "iocharset=utf8," : "")}{LoginOption}" : NfsOptions;

    private string LoginOption => Share.User is null ? "guest" : $"credentials={CredentialsFile}";

    /// <summary>A second unit, which tests a password while a job may use the share with the old one.</summary>
    public static ShareUnit ForTest(ShareAddress share) => new(share, share.MountPoint + "++test");

    public static bool CanName(ShareAddress share) => share.MountPoint.Length < NameMax && ForTest(share).Name.Length <= NameMax;

    /// <summary>Reads <see cref="ErrorFile"/>. It also has the output of other programs, because mount.nfs starts rpc.statd.</summary>
    public static string CauseIn(IEnumerable<string> lines) =>
        lines.FirstOrDefault(line => line.StartsWith("mount", StringComparison.Ordinal))
        ?? $"the server has not answered within {TimeoutSeconds} s";

    /// <summary>Says what the user can do about a failed mount.</summary>
    /// <param name="cause">As from <see cref="CauseIn"/>.</param>
    public string HintFor(string cause)
    {
        if (!Share.IsSmb)
        {
            return "the server must be up, and export this directory to the address of each node; give its whole path on the server";
        }

        // The kernel reports a missing character set as ELIBACC.
        if (NeedsUtf8 && cause.Contains("error(79)", StringComparison.Ordinal))
        {
            return "a directory, user or password that is not ASCII needs the kernel module nls_utf8; Ubuntu has it in linux-modules-extra";
        }

        return Share.User is null
            ? $"the server must be up, have this share, and admit guests; or use smb://USER@{Share.Login}{Share.Path}"
            : "the server must be up, have this directory, and accept the user and the password";
    }

    /// <param name="process">Null names the template.</param>
    public string HolderName(int? process) => string.Create(
        CultureInfo.InvariantCulture,
        $"kcore-share-{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(Point)), 0, 8)}@{process}.service");

    private static string Escaped(byte code) => (char)code switch
    {
        '/' => "-",
        var c when char.IsAsciiLetterOrDigit(c) || c is ':' or '_' or '.' => c.ToString(),
        _ => string.Create(CultureInfo.InvariantCulture, $"\\x{code:x2}"),
    };
}
