using System.Collections.Immutable;
using System.Text;
using Kcore.Client;

namespace Kcore.Transfers.Offsite;

/// <summary>
/// The content of a password file. One line has the password of the repository. Further lines can have the credentials of its server, as variables of
/// restic: <c>AWS_ACCESS_KEY_ID=…</c>. No error repeats a part of the text. Pure.
/// </summary>
public sealed class RepositorySecret
{
    /// <summary>The limit of the text, which is stored in one setting of the cluster.</summary>
    public const int BytesMax = 2048;

    private const string PasswordVariable = "RESTIC_PASSWORD";

    /// <summary>The variables of the servers that restic knows. Others could make restic run a program.</summary>
    private static readonly string[] Prefixes = ["AWS_", "AZURE_", "B2_", "GOOGLE_", "OS_", "ST_", "RCLONE_CONFIG_", "RESTIC_REST_"];

    private RepositorySecret(ImmutableSortedDictionary<string, string> variables) => Variables = variables;

    /// <summary>The environment for restic.</summary>
    internal ImmutableSortedDictionary<string, string> Variables { get; }

    /// <exception cref="ProblemException">The text has no password or several, or is too long.</exception>
    public static RepositorySecret Parse(string text)
    {
        if (Encoding.UTF8.GetByteCount(text) > BytesMax || text.Contains('\0', StringComparison.Ordinal))
        {
            throw ProblemException.Invalid($"the password file must be text of at most {BytesMax} bytes");
        }

        string[] lines = text.TrimStart('\ufeff').Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        ImmutableSortedDictionary<string, string>.Builder variables = ImmutableSortedDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        List<string> others = [];
        foreach (string line in lines)
        {
            if (VariableIn(line) is var (name, value))
            {
                variables[name] = value;
            }
            else
            {
                others.Add(line);
            }
        }

        // A password can begin with #, so such a line is a comment only if another line has the password.
        List<string> passwords = [.. others.Where(line => line[0] != '#')];
        passwords.AddRange(variables.TryGetValue(PasswordVariable, out string? named) ? [named] : passwords.Count == 0 ? others : []);
        variables[PasswordVariable] = passwords is [{ Length: > 0 } password] ? password : throw ProblemException.Invalid(
            passwords.Count > 1 ? "the password file has more than one line that could be the password" : "the password file has no password",
            null,
            "one line has the password; further lines can have credentials, such as AWS_ACCESS_KEY_ID=KEY");
        return new RepositorySecret(variables.ToImmutable());
    }

    /// <summary>Removes all secrets from a message of restic.</summary>
    internal string Hide(string message) => Variables
        .Where(variable => !variable.Key.Contains("REGION", StringComparison.Ordinal) && variable.Value.Length > 3)
        .SelectMany(variable => (string[])[variable.Value, Uri.EscapeDataString(variable.Value)])
        .OrderByDescending(secret => secret.Length)
        .Aggregate(message, (text, secret) => text.Replace(secret, "***", StringComparison.Ordinal));

    private static (string Name, string Value)? VariableIn(string line)
    {
        const string Export = "export ";
        if ((line.StartsWith(Export, StringComparison.Ordinal) ? line[Export.Length..] : line).Split('=', 2, StringSplitOptions.TrimEntries)
            is not [var name, var value])
        {
            return null;
        }

        // ~/.aws/credentials has the names in lower case.
        name = name.StartsWith("aws_", StringComparison.Ordinal) ? name.ToUpperInvariant() : name;
        bool isKnown = name == PasswordVariable || Array.Exists(Prefixes, prefix => name.StartsWith(prefix, StringComparison.Ordinal));
        return isKnown && name.All(c => char.IsAsciiLetterOrDigit(c) || c == '_')
            ? (name, value is ['"', .. var text, '"'] ? text : value is ['\'', .. var literal, '\''] ? literal : value)
            : null;
    }
}
