using System.Globalization;
using System.Runtime.InteropServices;
using Kcore.Netlink.Files;

namespace Kcore.Daemon.Programs;

/// <summary>A user of the host. The daemon runs programs as this user and gives files to it.</summary>
internal sealed record SystemUser(uint UserId, uint GroupId)
{
    /// <summary>The limit of useradd(8).</summary>
    public const int NameLengthMax = 32;

    /// <summary>The id of the user nobody, which owns no files.</summary>
    public const uint NobodyId = 65534;

    /// <summary>For chown(2): leave the id as it is.</summary>
    private const uint Unchanged = uint.MaxValue;

    private const int CurrentDirectory = -100;
    private const int NoFollow = 0x100;

    public static SystemUser Root { get; } = new(0, 0);

    /// <summary>The effective user id of this process.</summary>
    public static uint OfThisProcess => EffectiveUserId();

    /// <summary>Finds a user by name.</summary>
    /// <returns>Null if the host has no such user, or if this process may not switch to it.</returns>
    public static SystemUser? Find(string name) =>
        Environment.IsPrivilegedProcess && File.Exists("/etc/passwd") ? In(File.ReadLines("/etc/passwd"), name) : null;

    /// <summary>
    /// Finds a user in the lines of /etc/passwd. getpwnam(3) would need unsafe code, and the file always contains the system users of packages.
    /// </summary>
    /// <param name="accounts">Lines of /etc/passwd.</param>
    /// <param name="name">Name of the user.</param>
    internal static SystemUser? In(IEnumerable<string> accounts, string name)
    {
        foreach (string line in accounts)
        {
            if (line.Split(':') is [var found, _, var user, var group, ..] && found == name && uint.TryParse(user, out uint userId) && uint.TryParse(group, out uint groupId))
            {
                return new SystemUser(userId, groupId);
            }
        }

        return null;
    }

    /// <summary>Returns the name of a user in /etc/passwd, or <c>uid N</c>.</summary>
    public static string NameOf(uint userId)
    {
        string id = userId.ToString(CultureInfo.InvariantCulture);
        IEnumerable<string[]> accounts = (File.Exists("/etc/passwd") ? File.ReadLines("/etc/passwd") : []).Select(line => line.Split(':'));
        return accounts.FirstOrDefault(f => f is [{ Length: <= NameLengthMax }, _, var user, ..] && user == id)?[0] ?? $"uid {id}";
    }

    /// <summary>Returns the owner and the group of a file. Follows no symbolic link.</summary>
    /// <exception cref="IOException">The file does not exist, or its status cannot be read.</exception>
    public static SystemUser OwnerOf(string path) => StatusOf(path).Owner;

    /// <summary>
    /// Makes the user the owner of a file, and lets its group read and write. A directory keeps its group and its mode, because they decide who else
    /// reaches the files in it.
    /// </summary>
    /// <exception cref="IOException">The kernel refused the change.</exception>
    public void Give(string path)
    {
        const uint KindMask = 0xf000, DirectoryKind = 0x4000, Permissions = 0x1ff, GroupReadWrite = 0x30;
        uint mode = StatusOf(path).Mode;
        if ((mode & KindMask) == DirectoryKind)
        {
            Change(path, UserId, Unchanged);
            return;
        }

        Change(path, UserId, GroupId);

        // This fails for a symbolic link and on file systems without modes. The program that opens the file reports the consequence.
        _ = ChangeMode(CurrentDirectory, path, (mode & Permissions) | GroupReadWrite, NoFollow);
    }

    /// <summary>Lets only the owner of a directory and the user's group enter and change it.</summary>
    /// <exception cref="IOException">The kernel refused the change.</exception>
    public void Admit(string directory)
    {
        const uint OwnerAndGroup = 0x1f8;
        Change(directory, Unchanged, GroupId);
        _ = ChangeMode(CurrentDirectory, directory, OwnerAndGroup, NoFollow);
    }

    /// <summary>Whether the user may pass through a directory. The kernel decides, because an ACL may allow more than the mode.</summary>
    /// <exception cref="IOException">The status of the directory cannot be read.</exception>
    public bool MayEnter(string directory)
    {
        if (File.GetUnixFileMode(directory).HasFlag(UnixFileMode.OtherExecute))
        {
            return true;
        }

        // These calls change only the present thread, which also loses the privileges of root for files (setfsuid(2)).
        (uint group, uint user) = (SetFileGroup(GroupId), SetFileUser(UserId));
        try
        {
            return FileStatus.Of(directory + "/.") is not null;
        }
        finally
        {
            _ = SetFileUser(user);
            _ = SetFileGroup(group);
        }
    }

    /// <summary>Sets the group of a file to the user's group. Root stays the owner.</summary>
    /// <exception cref="IOException">The kernel refused the change.</exception>
    public void Share(string path) => Change(path, 0, GroupId);

    /// <summary>Returns the command line that runs a program as this user, without capabilities and unable to gain any (setpriv(1)).</summary>
    /// <param name="groups">Option of setpriv that sets the supplementary groups.</param>
    /// <param name="command">The program with its arguments.</param>
    public string[] Run(string groups, params ReadOnlySpan<string> command) =>
    [
        "setpriv", $"--reuid={UserId}", $"--regid={GroupId}", groups, "--inh-caps=-all", "--ambient-caps=-all", "--bounding-set=-all", "--no-new-privs", "--",
        .. command,
    ];

    private static void Change(string path, uint user, uint group)
    {
        if (ChangeOwner(path, user, group) != 0)
        {
            throw new IOException($"{path} cannot be given to user {user} and group {group}: {Marshal.GetLastPInvokeErrorMessage()}", Marshal.GetLastPInvokeError());
        }
    }

    private static (SystemUser Owner, uint Mode) StatusOf(string path) => FileStatus.Of(path, followLink: false) is { } status
        ? (new SystemUser(status.User, status.Group), status.Mode)
        : throw new IOException($"{path}: {Marshal.GetLastPInvokeErrorMessage()}", Marshal.GetLastPInvokeError());

    // Use DllImport, because LibraryImport would generate unsafe code, which only Kcore.Netlink may contain. These arguments need no marshalling
    // code.
    [DllImport("libc", EntryPoint = "lchown", SetLastError = true)]
    private static extern int ChangeOwner([MarshalAs(UnmanagedType.LPUTF8Str)] string path, uint owner, uint group);

    [DllImport("libc", EntryPoint = "fchmodat")]
    private static extern int ChangeMode(int directory, [MarshalAs(UnmanagedType.LPUTF8Str)] string path, uint mode, int flags);

    [DllImport("libc", EntryPoint = "setfsuid")]
    private static extern uint SetFileUser(uint user);

    [DllImport("libc", EntryPoint = "setfsgid")]
    private static extern uint SetFileGroup(uint group);

    [DllImport("libc", EntryPoint = "geteuid")]
    private static extern uint EffectiveUserId();
}
