using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Commands.Arguments;

/// <summary>Reads files that the user names in flags. kctl reads them with the permissions of the user and sends their content.</summary>
internal static class UserFiles
{
    /// <summary>Maximum size of a file. The daemon accepts requests of up to 256 KiB, and some characters need more space in JSON than in the file.</summary>
    private const int MaxBytes = 128 << 10;

    /// <summary>Returns the public keys of all occurrences of <c>--ssh-key</c>. Null if the option is not given.</summary>
    public static ImmutableArray<string>? SshKeys(Session session, string[]? values) =>
        values is { Length: > 0 } ? [.. values.SelectMany(value => SshKeysIn(session, value))] : null;

    /// <param name="value">Either a file or the key itself.</param>
    private static string[] SshKeysIn(Session session, string value)
    {
        // Never treat a value that contains a key as a path, because the error for a missing file would show it.
        if (SshPublicKey.IsKey(value) || value.Contains('\n', StringComparison.Ordinal) || value.Contains("PRIVATE KEY", StringComparison.Ordinal))
        {
            return Separate("the text of --ssh-key", value);
        }

        string path = Expand(session, value.Trim());
        return Separate($"--ssh-key {value}", Read(session, "--ssh-key", path, Remedy.Run("ls ~/.ssh")), value.Trim());

        // A manifest only gets a warning of the daemon, because the descriptions of existing VMs and of their backups must stay valid.
        static string[] Separate(string source, string text, string? file = null)
        {
            string[] keys = SshPublicKey.ReadAll(source, text, file);
            return keys.Any(SshKeyLine.HasSeveralKeys)
                ? throw CommandFailure.Invalid($"{source} {SshKeyLine.SeveralKeys}", null, "give each key a line of its own, or repeat --ssh-key")
                : keys;
        }
    }

    /// <summary>
    /// Returns the text of <c>--user-data</c>. Line endings of Windows and old Macs are converted, because a guest could not run a script that contains them.
    /// </summary>
    public static string? UserData(Session session, string? path) =>
        path is null
            ? null
            : Read(
                session, "--user-data", Expand(session, path), Remedy.Declare("kctl create vm --help")).Replace("\r\n", "\n",
                StringComparison.Ordinal).Replace('\r', '\n');

    /// <summary>
    /// Makes a relative path of an image absolute, because the daemon has another working directory. Also expands <c>~/</c>, because shells do not expand it in
    /// <c>--image=~/disk.raw</c>. Names, aliases and URLs stay unchanged.
    /// </summary>
    public static string? Image(Session session, string? value) =>
        value?.Trim() is { } image && (image.StartsWith("~/", StringComparison.Ordinal) || image.StartsWith("./", StringComparison.Ordinal) || image.StartsWith("../", StringComparison.Ordinal))
            ? Path.GetFullPath(Expand(session, image))
            : value;

    /// <summary>Replaces <c>~/</c> by the home directory.</summary>
    public static string Expand(Session session, string path) =>
        path.StartsWith("~/", StringComparison.Ordinal) && session.Surroundings.Variable("HOME") is { Length: > 0 } home ? Path.Join(home, path[2..]) : path;

    private static string Read(Session session, string flag, string path, Remedy next) =>
        TextFile.Read($"{flag}: {path}", path, session.Surroundings.Input, MaxBytes, next);
}
