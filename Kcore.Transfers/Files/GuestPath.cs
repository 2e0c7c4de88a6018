using System.Globalization;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Files;

/// <summary>Paths in the file systems of a guest. Pure.</summary>
public static class GuestPath
{
    /// <summary>With a further name and with each byte escaped, a command still fits in the 8 KiB of a line of guestfish.</summary>
    public const int BytesMax = 1024;

    /// <summary>Returns an absolute path without empty parts and dots. <c>C:\Users</c> becomes <c>/Users</c>.</summary>
    /// <exception cref="ProblemException">The text is no path.</exception>
    public static string Of(string? text)
    {
        string path = text ?? "";
        if (Encoding.UTF8.GetByteCount(path) > BytesMax || path.Contains('\0', StringComparison.Ordinal))
        {
            throw ProblemException.Invalid($"a path in a backup has at most {BytesMax} bytes, and no null character");
        }

        if (path is [_, ':'] or [_, ':', '\\' or '/', ..] && char.IsAsciiLetter(path[0]))
        {
            path = path[0] is 'C' or 'c' ? path[2..].Replace('\\', '/') : throw ProblemException.Invalid(
                $"a backup does not say which file system is drive {path[..2]}; name it with --filesystem, and begin the path with C:");
        }

        List<string> parts = [];
        foreach (string part in path.Split('/').Where(part => part is not ("" or ".")))
        {
            if (part != "..")
            {
                parts.Add(part);
            }
            else if (parts.Count > 0)
            {
                parts.RemoveAt(parts.Count - 1);
            }
        }

        return "/" + string.Join('/', parts);
    }

    /// <summary>Returns the last part of a path of <see cref="Of"/>. That of the top directory is <c>root</c>.</summary>
    public static string NameOf(string path) => path == "/" ? "root" : path[(path.LastIndexOf('/') + 1)..];

    /// <summary>True if a path is a directory, or is below it.</summary>
    internal static bool Contains(string directory, string path) =>
        (path + "/").StartsWith(directory.TrimEnd('/') + "/", StringComparison.Ordinal);

    public static string Describe(UnmountedDirectory directory) =>
        $"the guest mounts {directory.Source} at {directory.Path}, which the backup lacks or cannot mount";

    /// <summary>Returns one argument of guestfish, in which no byte has a meaning (guestfish(1), "Quoting").</summary>
    internal static string Quoted(IEnumerable<byte> bytes) =>
        $"\"{string.Concat(bytes.Select(b => "\\x" + b.ToString("x2", CultureInfo.InvariantCulture)))}\"";

    /// <inheritdoc cref="Quoted(IEnumerable{byte})"/>
    internal static string Quoted(string text) => Quoted(Encoding.UTF8.GetBytes(text));
}
