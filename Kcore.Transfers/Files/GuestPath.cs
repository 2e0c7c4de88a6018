using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Files;

/// <summary>Paths in the file systems of a guest. In their text, <c>\xfc</c> stands for a byte that is no part of UTF-8. Pure.</summary>
public static partial class GuestPath
{
    /// <summary>With a further name and with each byte escaped, a command still fits in the 8 KiB of a line of guestfish.</summary>
    public const int BytesMax = 1024;

    /// <summary>Returns an absolute path without empty parts and dots. <c>C:\Users</c> becomes <c>/Users</c>.</summary>
    /// <exception cref="ProblemException">The text is no path.</exception>
    public static string Of(string? text)
    {
        string path = text ?? "";
        if (BytesOf(path).Length > BytesMax || path.Contains('\0', StringComparison.Ordinal))
        {
            throw ProblemException.Invalid($"a path in a backup has at most {BytesMax} bytes, and no null character");
        }

        if (path is [_, ':'] or [_, ':', '\\' or '/', ..] && char.IsAsciiLetter(path[0]))
        {
            path = path[0] is 'C' or 'c' ? path[2..].Replace('\\', '/') : throw ProblemException.Invalid(
                $"a backup does not say which file system is drive {path[..2]}; name it with --filesystem, and begin the path with C:");
        }

        string[] parts = [.. path.Split('/').Where(part => part is not ("" or ".")).SkipWhile(part => part == "..")];
        return parts.Contains("..")
            ? throw ProblemException.Invalid("a path in a backup cannot have '..' after a name, because that name may be a link")
            : "/" + string.Join('/', parts);
    }

    /// <summary>Returns the last part of a path of <see cref="Of"/>. That of the top directory is <c>root</c>.</summary>
    public static string NameOf(string path) => path == "/" ? "root" : path[(path.LastIndexOf('/') + 1)..];

    /// <summary>Returns the bytes that the guest has for a path or a name.</summary>
    public static byte[] BytesOf(string text)
    {
        string raw = Escape().Replace(RawPaths.Of(text), escape => $"{(char)Convert.FromHexString(escape.ValueSpan[2..])[0]}");
        return Encoding.Latin1.GetBytes(raw);
    }

    /// <summary>The reverse of <see cref="BytesOf"/>. A backslash is escaped only if it would begin an escape.</summary>
    public static string TextOf(byte[] bytes)
    {
        ReadOnlySpan<byte> rest = Encoding.Latin1.GetBytes(Escape().Replace(Encoding.Latin1.GetString(bytes), e => @"\x5c" + e.Value[1..]));
        var text = new StringBuilder();
        while (!rest.IsEmpty)
        {
            bool isValid = Rune.DecodeFromUtf8(rest, out Rune rune, out int length) == OperationStatus.Done;
            text.Append(isValid ? rune.ToString() : Escaped(rest[..length].ToArray()));
            rest = rest[length..];
        }

        return text.ToString();
    }

    /// <summary>True if a path is a directory, or is below it.</summary>
    internal static bool Contains(string directory, string path) =>
        (path + "/").StartsWith(directory.TrimEnd('/') + "/", StringComparison.Ordinal);

    public static string Describe(UnmountedDirectory directory) =>
        $"the guest mounts {directory.Source} at {directory.Path}, which the backup lacks or cannot mount";

    /// <summary>Returns one argument of guestfish, in which no byte has a meaning (guestfish(1), "Quoting").</summary>
    internal static string Quoted(IEnumerable<byte> bytes) => $"\"{Escaped(bytes)}\"";

    /// <inheritdoc cref="Quoted(IEnumerable{byte})"/>
    internal static string Quoted(string text) => Quoted(Encoding.UTF8.GetBytes(text));

    private static string Escaped(IEnumerable<byte> bytes) =>
        string.Concat(bytes.Select(b => "\\x" + b.ToString("x2", CultureInfo.InvariantCulture)));

    /// <summary>Other bytes need no escape, so names such as systemd's <c>a\x2db.mount</c> stay as they are.</summary>
    [GeneratedRegex(@"\\x(?:[89a-f][0-9a-f]|5c)", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex Escape();
}
