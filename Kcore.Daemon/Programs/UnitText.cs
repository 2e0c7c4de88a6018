using System.Collections.Immutable;
using System.Globalization;
using System.Text;

namespace Kcore.Daemon.Programs;

/// <summary>Builds names and texts of systemd units, and escapes all values that come from outside. Pure.</summary>
internal static class UnitText
{
    /// <summary>Characters that have no special meaning anywhere in a unit file. A colon has one in BindPaths=.</summary>
    private const string Plain = "-_.,/=@+";

    /// <summary>
    /// Security settings for units of network servers that run as root. PrivateDevices= and ProtectClock= are missing, because they block
    /// /dev/net/tun.
    /// </summary>
    public static ImmutableArray<string> Hardening { get; } =
    [
        "ProtectHome=yes",
        "ProtectSystem=yes",
        "ProtectControlGroups=yes",
        "ProtectKernelLogs=yes",
        "ProtectKernelModules=yes",
        "ProtectKernelTunables=yes",
        "NoNewPrivileges=yes",
        "LockPersonality=yes",
        "MemoryDenyWriteExecute=yes",
        "RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK",
        "RestrictNamespaces=yes",
        "RestrictRealtime=yes",
        "RestrictSUIDSGID=yes",
        "SystemCallArchitectures=native",
    ];

    /// <summary>
    /// Returns the name of a service, such as <c>kcore-vm-web-01.service</c>. Characters that are not allowed in unit names are escaped as
    /// systemd-escape(1) does. "-" stays, because only names that represent paths need it escaped.
    /// </summary>
    /// <param name="prefix">Such as <c>kcore-vm</c>.</param>
    /// <param name="name">Such as <c>web-01</c>.</param>
    public static string Name(string prefix, string name)
    {
        StringBuilder text = new($"{prefix}-");
        foreach (byte b in Encoding.UTF8.GetBytes(name))
        {
            _ = char.IsAsciiLetterOrDigit((char)b) || b is (byte)'-' or (byte)'_' or (byte)'.' or (byte)':'
                ? text.Append((char)b)
                : text.Append(CultureInfo.InvariantCulture, $"\\x{b:x2}");
        }

        return text.Append(".service").ToString();
    }

    /// <summary>As <c>systemd-escape --path --suffix=TYPE</c>.</summary>
    public static string OfPath(string path, string type) => string.Concat(Encoding.UTF8.GetBytes(path[1..]).Select(b => (char)b switch
    {
        '/' => "-",
        var plain when char.IsAsciiLetterOrDigit(plain) || plain is ':' or '_' or '.' => plain.ToString(),
        _ => string.Create(CultureInfo.InvariantCulture, $"\\x{b:x2}"),
    })) + $".{type}";

    /// <summary>
    /// Returns the mount units that a directory and its parents would have. An order after a missing unit has no effect.
    /// </summary>
    public static IEnumerable<string> MountsAbove(string directory)
    {
        const int NameMax = 255;
        string[] parts = directory.Split('/', StringSplitOptions.RemoveEmptyEntries);
        return Enumerable.Range(1, parts.Length).Select(count => OfPath($"/{string.Join('/', parts[..count])}", "mount"))
            .Where(unit => unit.Length <= NameMax);
    }

    /// <summary>Returns the text of a unit file. It has an [Install] section if the unit starts with the host.</summary>
    public static string File(ProgramDescription program)
    {
        StringBuilder text = new($"# Written by kcored, which replaces changes.\n[Unit]\nDescription={Words(program.Description)}\n");
        Append(program.UnitLines);
        text.Append(CultureInfo.InvariantCulture, $"\n[Service]\nType={program.Type}\n");
        if (program.User is { } user)
        {
            text.Append(CultureInfo.InvariantCulture, $"User={user}\n");
        }

        Append(program.Environment.Select(e => $"Environment={Quote($"{e.Name}={e.Value}")}"));
        text.Append(CultureInfo.InvariantCulture, $"ExecStart={Command(program.Path, [.. program.Arguments])}\n");
        Append(program.ServiceLines);
        if (program.Lifetime == UnitLifetime.StartsAtBoot)
        {
            text.Append("\n[Install]\nWantedBy=multi-user.target\n");
        }

        return text.ToString();

        void Append(IEnumerable<string> lines)
        {
            foreach (string line in lines)
            {
                text.Append(line).Append('\n');
            }
        }
    }

    /// <summary>Returns a command line for settings such as ExecStartPre= and ExecStop= ("COMMAND LINES" in systemd.service(5)).</summary>
    /// <param name="path">Absolute path. systemd expands variables in the arguments, but not in the path.</param>
    /// <param name="arguments">The arguments, unescaped.</param>
    public static string Command(string path, params IEnumerable<string> arguments) =>
        string.Join(' ', arguments.Select(a => Quote(a.Replace("$", "$$", StringComparison.Ordinal))).Prepend(Quote(path)));

    /// <summary>Quotes one word for settings that accept quoted words, such as Environment= and ReadWritePaths=.</summary>
    public static string Quote(string word)
    {
        if (word.Length > 0 && word.All(c => char.IsAsciiLetterOrDigit(c) || Plain.Contains(c, StringComparison.Ordinal)))
        {
            return word;
        }

        StringBuilder text = new("\"");
        foreach (char c in word)
        {
            _ = c switch
            {
                '"' or '\\' => text.Append('\\').Append(c),
                '%' => text.Append("%%"),
                < ' ' or '\x7f' => text.Append(CultureInfo.InvariantCulture, $"\\x{(int)c:x2}"),
                _ => text.Append(c),
            };
        }

        return text.Append('"').ToString();
    }

    /// <summary>
    /// Returns one word of TemporaryFileSystem=. systemd removes the quotes first, and then splits the word at the first colon without a backslash.
    /// </summary>
    public static string Mount(string path, string options) =>
        Quote($"{path.Replace(@"\", @"\\", StringComparison.Ordinal).Replace(":", @"\:", StringComparison.Ordinal)}:{options}");

    /// <summary>Escapes free text for settings without quoting, such as Description=. Line breaks become spaces.</summary>
    public static string Words(string text)
    {
        string line = string.Concat(text.Select(c => char.IsControl(c) ? ' ' : c)).Replace("%", "%%", StringComparison.Ordinal).Trim();

        // A backslash at the end would continue the line, so add a space.
        return line.EndsWith('\\') ? line + " " : line;
    }
}
