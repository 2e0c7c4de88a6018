using Kcore.Client;

namespace Kcore.Transfers.Offsite;

/// <summary>A repository of restic.</summary>
/// <param name="Address">As from <see cref="Check"/>.</param>
/// <param name="Secret">The text of the password file (<see cref="RepositorySecret"/>).</param>
public sealed record ResticRepository(string Address, string Secret)
{
    private const int AddressMax = 400;

    private static readonly string[] Kinds = ["sftp", "s3", "rest", "rclone", "local", "b2", "azure", "gs", "swift"];

    /// <summary>Returns whether a text names a repository rather than a file.</summary>
    public static bool IsAddress(string text) => text.Trim().Split(':', 2) is [var kind, _] && Kinds.Contains(kind, StringComparer.OrdinalIgnoreCase);

    /// <summary>Checks the name of a repository, and returns its usual form. Pure.</summary>
    /// <exception cref="ProblemException">The name is not one of restic's, or contains a credential. The error never repeats it.</exception>
    public static string Check(string text)
    {
        string address = text.Trim() is ['/', ..] path ? $"local:{path}" : text.Trim();
        if (!IsAddress(address) || address.Length > AddressMax || address.Any(char.IsControl)
            || address.Split(':', 2) is not [var given, { Length: > 0 } place])
        {
            throw ProblemException.Invalid(
                "the repository must begin with sftp:, s3:, rest:, rclone: or local:",
                null,
                $"for example sftp:backup@far.example:/srv/kcore, or s3:https://s3.example/bucket; at most {AddressMax} characters");
        }

        string kind = given.ToLowerInvariant();
        RefuseCredential(address);
        return kind == "local" && place[0] != '/' ? throw ProblemException.Invalid("the path after local: must begin with '/'")
            : kind == "sftp" && place.TrimStart('/').Split('@').Any(part => part.StartsWith('-'))
                ? throw ProblemException.Invalid("the name of a host or a user cannot begin with '-'")
            : $"{kind}:{place}";
    }

    /// <summary>Checks a text that may be meant as the name of a repository. Pure.</summary>
    /// <exception cref="ProblemException">It contains a credential.</exception>
    public static void RefuseCredential(string text)
    {
        string[] parts = text.Trim().Split(':', 2);
        bool hasOne = !IsAddress(text) ? text.Contains("://", StringComparison.Ordinal) && HasPassword(text) : parts[0].ToLowerInvariant() switch
        {
            "local" => false,
            "rclone" => parts[1].Split(':').SkipLast(1).Any(part => part.Contains('=')),
            _ => HasPassword(parts[1]),
        };
        if (hasOne)
        {
            throw ProblemException.Invalid(
                "the name of the repository contains a credential, which others could read",
                null,
                "remove it, and add lines such as RESTIC_REST_USERNAME=NAME and RESTIC_REST_PASSWORD=PASSWORD to the password file");
        }
    }

    /// <summary>Checks the password, and creates the repository if it does not exist.</summary>
    /// <exception cref="ProblemException">The repository cannot be used.</exception>
    public void Prepare(TransferContext context) => new Restic(context, this).Open(creates: true);

    /// <summary>Leaves out the secret.</summary>
    public override string ToString() => Address;

    /// <summary>Outside a URL, <c>:/</c> separates a host from a path, which may contain an <c>@</c>.</summary>
    private static bool HasPassword(string place) => place.LastIndexOf('@') is >= 0 and var end && place[..end].Split("//", 2) switch
    {
        [var scheme, var user] when scheme.TrimEnd(':').All(char.IsAsciiLetter) => user.Contains(':'),
        _ => place[..end].Split(':', 2) is [_, not ['/', ..]],
    };
}
