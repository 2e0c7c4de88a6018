using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Kcore.Client;

namespace Kcore.Transfers.Shares;

/// <summary>
/// A directory on a file server: <c>nfs://nas/backup</c> or <c>smb://user@nas/backup</c>. No part has a character that is special in a
/// unit file or in mount options. No error repeats the text, because it may contain a password. Pure.
/// </summary>
public sealed partial record ShareAddress
{
    /// <summary>Not below <c>/run/kcore</c>, because a purge of the package deletes all that is there.</summary>
    internal const string Root = "/run/kcore-shares/";

    private const string Examples = "for example nfs://nas/volume1/backup, or smb://USER@nas/backup";
    private const string HostPattern = @"[A-Za-z0-9][A-Za-z0-9._-]*|\[[0-9A-Fa-f:.]+\]";
    private const RegexOptions Options = RegexOptions.ExplicitCapture | RegexOptions.Singleline | RegexOptions.CultureInvariant;

    private ShareAddress(bool isSmb, string? user, string host, ushort? port, string path) =>
        (IsSmb, User, Host, Port, Path) = (isSmb, user, host, port, path);

    public bool IsSmb { get; }

    /// <summary>May begin with <c>DOMAIN;</c>. Null for NFS and for a guest, which have no password.</summary>
    public string? User { get; }

    /// <summary>An IPv6 address has brackets.</summary>
    public string Host { get; }

    public ushort? Port { get; }

    /// <summary>Begins with a slash. Empty for the root of an NFS server.</summary>
    public string Path { get; private init; }

    /// <summary>The user and the server. All their shares have the same password.</summary>
    public string Login =>
        string.Create(CultureInfo.InvariantCulture, $"{User}{(User is null ? "" : "@")}{Host}{(Port is null ? "" : ":")}{Port}");

    /// <summary>Has the whole address, so that a path from a message can be used when the share is no longer mounted.</summary>
    internal string MountPoint => $"{Root}{Scheme}+{Login}{Path.Replace('/', '+')}";

    private string Scheme => IsSmb ? "smb" : "nfs";

    [GeneratedRegex(@"^(?<scheme>nfs4?|smb3?|cifs):/*(?<rest>/.*)", RegexOptions.IgnoreCase | Options, Timeout.Infinite)]
    private static partial Regex Url { get; }

    [GeneratedRegex($@"^((?<user>(\w[\w.-]*;)?\w[\w.@ -]*)@)?(?<host>{HostPattern})(:(?<port>[0-9]*))?\z", Options, Timeout.Infinite)]
    private static partial Regex Server { get; }

    /// <summary>A colon that begins no port, and a later <c>@</c>.</summary>
    [GeneratedRegex(@"^[^/\[:]*:(?![0-9]*/).*@", Options, Timeout.Infinite)]
    private static partial Regex Password { get; }

    /// <summary>A hidden share of Windows ends with a dollar sign. Anywhere else, systemd could read it as a variable.</summary>
    [GeneratedRegex(@"^(?!\.\.?\z)[\w.@~()& -]*[\w.@~()&$-]\z", Options, Timeout.Infinite)]
    private static partial Regex Name { get; }

    [GeneratedRegex($"^({HostPattern}):/(?!/)", Options, Timeout.Infinite)]
    private static partial Regex Export { get; }

    /// <summary>Reads a URL, or a path below a <see cref="MountPoint"/>.</summary>
    /// <returns>Null if the text is something else, such as a local path.</returns>
    /// <exception cref="ProblemException">The URL is invalid, or contains a password.</exception>
    public static ShareAddress? Parse(string text)
    {
        if (Url.Match(UrlOf(text.Trim())) is not { Success: true } url)
        {
            return null;
        }

        string rest = url.Groups["rest"].Value[1..];
        if (Password.IsMatch(rest))
        {
            throw Invalid("contains a password, which others could read", $"remove it; {SharePassword.Flag} names a file with it");
        }

        string[] parts = rest.Split('/');
        bool isSmb = url.Groups["scheme"].Value[0] is not ('n' or 'N');
        ShareAddress share = OnServer(isSmb, Uri.UnescapeDataString(parts[0]).Replace('\\', ';'));
        string[] names = [.. parts.Skip(1).Where(name => name.Length > 0).Select(Uri.UnescapeDataString)];
        share = share with { Path = string.Concat(names.Select(name => "/" + name)) };
        return names is [] && (isSmb || parts is [_]) ? throw Invalid("lacks the directory on the server")
            : !names.All(Name.IsMatch) ? throw Invalid("has an invalid directory", "a name has letters, digits, spaces and -_.@~()&")
            : !ShareUnit.CanName(share) ? throw Invalid("is too long for the name of a systemd unit")
            : share;
    }

    /// <summary>Reads the forms of other programs: <c>nas:/export</c>, <c>//nas/share</c> and <c>\\nas\share</c>.</summary>
    /// <param name="isLocal">Whether this host has a top-level directory, because <c>//mnt/backup</c> is also a valid path.</param>
    /// <inheritdoc cref="Parse"/>
    public static ShareAddress? ParseOtherForm(string text, Func<string, bool> isLocal) => text.Trim() switch
    {
        ['\\', '\\', .. var rest] => Parse("smb://" + rest.Replace('\\', '/')),
        ['\\', ..] => throw Invalid("has lost its backslashes in the shell"),
        ['/', '/', not '/', ..] path when !isLocal("/" + path.Split('/')[2]) => Parse("smb:" + path),
        var export => Export.IsMatch(export) ? Parse("nfs://" + export) : null,
    };

    /// <summary>Returns the URL of a path below a <see cref="MountPoint"/>. Any other text stays as it is.</summary>
    public static string UrlOf(string path) =>
        path.StartsWith(Root, StringComparison.Ordinal) && path[Root.Length..].Split('+', 2) is [var scheme, var rest]
            ? $"{scheme}://{rest.Replace('+', '/')}{(rest.AsSpan().ContainsAny('+', '/') ? "" : "/")}"
            : path;

    /// <summary>Returns the usual form of the URL.</summary>
    public override string ToString() => UrlOf(MountPoint);

    /// <summary>Returns the directory that is some levels higher.</summary>
    internal ShareAddress Above(int levels) => this with { Path = string.Join('/', Path.Split('/').SkipLast(levels)) };

    private static ShareAddress OnServer(bool isSmb, string text)
    {
        GroupCollection server = Server.Match(text).Groups;
        (string user, string host, string digits) = (server["user"].Value, server["host"].Value.ToLowerInvariant(), server["port"].Value);
        ushort? port = digits.Length == 0 ? null
            : ushort.TryParse(digits, CultureInfo.InvariantCulture, out ushort number) && number > 0 ? number
            : throw Invalid("has an invalid port");
        return host.Length == 0 || (host[0] == '[' && !IPAddress.TryParse(host, out _)) ? throw Invalid("has an invalid server or user")
            : user.Length > 0 && !isSmb ? throw Invalid("has a user, but an NFS server admits hosts by their addresses")
            : new ShareAddress(isSmb, user.Length > 0 ? user : null, host, port, "");
    }

    private static ProblemException Invalid(string fault, string detail = Examples) =>
        ProblemException.Invalid($"the address of the share {fault}", null, detail);
}
