using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Text;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Seed;

/// <summary>Parses public keys from <c>authorized_keys</c> and <c>.pub</c> files. Format: sshd(8), "AUTHORIZED_KEYS FILE FORMAT".</summary>
internal static partial class SshKeys
{
    private const string Certificate = "-cert-v01@openssh.com";

    private const string Dsa = "ssh-dss";

    private const string Rsa = "ssh-rsa";

    /// <summary>Length of a modulus of 1024 bits, the default of RequiredRSASize in sshd_config(5). Its first byte is zero, because the number is positive.</summary>
    private const int MinRsaBytes = 129;

    private static readonly string[] Types =
    [
        "ssh-ed25519", "ssh-rsa", "ecdsa-sha2-nistp256", "ecdsa-sha2-nistp384", "ecdsa-sha2-nistp521",
        "sk-ssh-ed25519@openssh.com", "sk-ecdsa-sha2-nistp256@openssh.com",
    ];

    /// <summary>Returns one line for each key, with options and comment, and without duplicates.</summary>
    /// <param name="source">Source of the text for error messages: a path, or <c>sshKeys</c>.</param>
    /// <exception cref="RefusedException">
    /// InvalidArgument, with the line number. The message never contains the line itself, because it may be part of a private key.
    /// </exception>
    public static ImmutableArray<string> Parse(string text, string source)
    {
        ImmutableArray<string>.Builder keys = ImmutableArray.CreateBuilder<string>();
        HashSet<string> seen = new(StringComparer.Ordinal);
        string[] lines = text.TrimStart('\ufeff').Replace("\r\n", "\n", StringComparison.Ordinal).Split('\n');
        for (int i = 0; i < lines.Length; i++)
        {
            string line = lines[i].Trim();
            if (line.Length == 0 || line[0] == '#')
            {
                continue;
            }

            if (Fault(line, out string? blob) is { } fault)
            {
                throw Errors.Invalid(
                    $"{source}, line {i + 1}: {fault}",
                    Remedy.Run("ls ~/.ssh"),
                    "a public key is in a file that ends in .pub, such as ~/.ssh/id_ed25519.pub",
                    "ssh-keygen -t ed25519 makes a new pair");
            }

            if (seen.Add(blob!))
            {
                keys.Add(line);
            }
        }

        return keys.ToImmutable();
    }

    /// <summary>Reads the keys for VMs that are created without keys of their own.</summary>
    /// <returns>Empty if the file does not exist.</returns>
    /// <exception cref="RefusedException">The file cannot be read, or contains something other than public keys.</exception>
    public static ImmutableArray<string> OfNode(string path = "/etc/kcore/authorized_keys")
    {
        try
        {
            return Host.Files.Exists(path) ? Parse(TextDecoder.Decode(Host.Files.ReadAllBytes(path)), path) : [];
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException)
        {
            throw Errors.Precondition(
                $"{path} cannot be read: {e.Message}", Remedy.Declare("kctl create vm --help"), "--ssh-key names other keys");
        }
    }

    private static string? Fault(string line, out string? blob)
    {
        blob = null;
        if (line.Contains("PRIVATE KEY", StringComparison.Ordinal) || line.StartsWith("PuTTY-User-Key-File", StringComparison.Ordinal))
        {
            return "this is a private key, which must stay on your machine";
        }

        if (line.StartsWith("---- BEGIN SSH2 PUBLIC KEY", StringComparison.Ordinal))
        {
            return "this is a key in SSH2 format (RFC 4716); convert it with ssh-keygen -i -f FILE";
        }

        if (line.Any(c => char.IsControl(c) && c != '\t'))
        {
            return "control characters are not allowed";
        }

        // Like sshd: if the line does not start with a key type, its first word is a list of options.
        string[] words = Words(line);
        string options = "";
        if (!IsType(words[0]) && words[0] != Dsa)
        {
            options = line[..EndOfOptions(line)];
            words = Words(line[options.Length..].TrimStart());
        }

        if (words[0] == Dsa)
        {
            return "OpenSSH refuses DSA keys since version 7.0";
        }

        if (!IsType(words[0]))
        {
            return "no public key: a line starts with its type, such as ssh-ed25519 or ssh-rsa";
        }

        if (options.Length > 0 && !Options().IsMatch(options))
        {
            return "sshd ignores a key whose options it does not know: they are separated by commas without blanks, and their values have double quotes (man 8 sshd)";
        }

        int[] fields = words.Length < 2 ? [] : Fields(words[1], words[0]);
        if (words[0] == Rsa && fields is [_, > 0 and < MinRsaBytes])
        {
            return "sshd refuses RSA keys of less than 1024 bits";
        }

        if (!IsComplete(words[0], fields))
        {
            return $"the {words[0]} key is incomplete; it may have been broken into several lines when it was copied";
        }

        blob = words[1];
        return null;
    }

    private static string[] Words(string line) => line.Split([' ', '\t'], 3, StringSplitOptions.RemoveEmptyEntries) is { Length: > 0 } words ? words : [""];

    private static bool IsType(string word) =>
        Types.Contains(word, StringComparer.Ordinal)
        || (word.EndsWith(Certificate, StringComparison.Ordinal)
            && Types.Any(type => type.Replace("@openssh.com", "", StringComparison.Ordinal) == word[..^Certificate.Length]));

    /// <summary>Finds the end of the options: the first blank outside double quotes. Inside quotes, <c>\"</c> is a literal quote.</summary>
    private static int EndOfOptions(string line)
    {
        bool isQuoted = false;
        for (int i = 0; i < line.Length; i++)
        {
            switch (line[i])
            {
                case '\\' when i + 1 < line.Length && line[i + 1] == '"':
                    i++;
                    break;
                case '"':
                    isQuoted = !isQuoted;
                    break;
                case ' ' or '\t' when !isQuoted:
                    return i;
            }
        }

        return line.Length;
    }

    /// <summary>Whether a key has the fields of its type. Certificates also contain numbers without a length, so only their first field is checked.</summary>
    private static bool IsComplete(string type, int[] fields) => type switch
    {
        "ssh-ed25519" => fields is [32],
        "sk-ssh-ed25519@openssh.com" => fields is [32, > 0],
        "sk-ecdsa-sha2-nistp256@openssh.com" => fields is [8, > 0, > 0],
        Rsa => fields is [> 0, > 0],
        _ => fields is [8, > 0] || (fields.Length > 0 && type.EndsWith(Certificate, StringComparison.Ordinal)),
    };

    /// <summary>
    /// Returns the lengths of the fields of a key in Base64, without the first, which is the type. Each field has a length prefix (RFC 4253, section 6.6). Empty if
    /// the key is incomplete.
    /// </summary>
    private static int[] Fields(string text, string type)
    {
        byte[] bytes = new byte[text.Length];
        if (!Convert.TryFromBase64String(text, bytes, out int length))
        {
            return [];
        }

        ReadOnlySpan<byte> rest = bytes.AsSpan(0, length);
        if (!TryField(ref rest, out ReadOnlySpan<byte> name) || !name.SequenceEqual(Encoding.ASCII.GetBytes(type)))
        {
            return [];
        }

        List<int> fields = [];
        while (TryField(ref rest, out ReadOnlySpan<byte> field))
        {
            fields.Add(field.Length);
        }

        return rest.IsEmpty || type.EndsWith(Certificate, StringComparison.Ordinal) ? [.. fields] : [];
    }

    private static bool TryField(ref ReadOnlySpan<byte> rest, out ReadOnlySpan<byte> value)
    {
        value = default;
        if (rest.Length < 4 || BinaryPrimitives.ReadUInt32BigEndian(rest) is var length && length > rest.Length - 4)
        {
            return false;
        }

        value = rest.Slice(4, (int)length);
        rest = rest[(4 + (int)length)..];
        return true;
    }

    [GeneratedRegex(
        """
        ^((
        (no-)?(agent-forwarding|port-forwarding|pty|user-rc|X11-forwarding)|cert-authority|no-touch-required|restrict|verify-required
        |(command|environment|expiry-time|from|permitlisten|permitopen|principals|tunnel)="(?>(\\"|[^"])*)"
        )(,(?!$)|$))+$
        """,
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture | RegexOptions.IgnorePatternWhitespace,
        matchTimeoutMilliseconds: 1000)]
    private static partial Regex Options();
}
