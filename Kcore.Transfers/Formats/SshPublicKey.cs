using System.Buffers.Binary;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Formats;

/// <summary>
/// Parses public keys in the format of authorized_keys (sshd(8)). This class returns only valid public keys. If the user passes a private key by mistake, it is
/// therefore never sent.
/// </summary>
public static class SshPublicKey
{
    private const string Advice = "the public key is in the file that ends in .pub";

    /// <summary>Returns the keys in a text with one key per line. Comments and empty lines are skipped.</summary>
    /// <param name="source">Name of the text in error messages, which never contain the text itself.</param>
    /// <param name="file">The file of the text, as the user typed it. Null if the text is not from a file.</param>
    public static string[] ReadAll(string source, string text, string? file = null)
    {
        if (text.Contains("PRIVATE KEY", StringComparison.Ordinal) || text.Contains("PuTTY-User-Key-File", StringComparison.Ordinal))
        {
            string message = $"{source} is a private key; it was not sent anywhere";
            throw file is null || file.EndsWith(".pub", StringComparison.Ordinal)
                ? ProblemException.Invalid(message, Remedy.Run("ls ~/.ssh"), Advice)
                : ProblemException.Instead(message, file, $"{file}.pub", Advice);
        }

        if (text.Contains("BEGIN SSH2 PUBLIC KEY", StringComparison.Ordinal))
        {
            throw ProblemException.Invalid(
                $"{source} has the format of another SSH program",
                file is null ? null : Remedy.Run($"ssh-keygen -i -f {ShellWord.Of(file)}"),
                "ssh-keygen -i converts it");
        }

        string[] keys =
        [
            .. text.TrimStart('\ufeff').Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                .Where(line => !line.StartsWith('#')),
        ];
        return keys.Length > 0 && keys.All(IsKey)
            ? keys
            : throw ProblemException.Invalid(
                $"{source} is not an SSH public key",
                Remedy.Run("ls ~/.ssh"),
                "a public key is one line that begins with its type, such as ssh-ed25519",
                "ssh-keygen -t ed25519 makes a pair");
    }

    /// <summary>Checks whether a line contains a public key. Options may precede the key type, and a comment may follow the key.</summary>
    public static bool IsKey(string line)
    {
        string[] words = line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
        return Enumerable.Range(0, Math.Max(0, words.Length - 1)).Any(i => IsTypeOf(words[i], words[i + 1]));
    }

    /// <summary>Checks that the key data begins with the length and the name of the key type (RFC 4253, section 6.6).</summary>
    private static bool IsTypeOf(string type, string base64)
    {
        byte[] blob = new byte[base64.Length];
        return type.Length > 0
            && Convert.TryFromBase64String(base64, blob, out int length)
            && length > 4 + type.Length
            && BinaryPrimitives.ReadInt32BigEndian(blob) == type.Length
            && blob.AsSpan(4, type.Length).SequenceEqual(Encoding.UTF8.GetBytes(type));
    }
}
