using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Accounts;

/// <summary>Rules for the names of users. Unlike other names, they can be mail addresses.</summary>
internal static class UserName
{
    /// <summary>Replaces @ in a secret, because a browser sends its token as a WebSocket subprotocol, which cannot have @.</summary>
    private const char AtInSecret = '~';

    private static readonly char[] Punctuation = ['.', '@'];

    /// <summary>Trims and checks the name of a user that does not exist yet.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static string CheckNew(string? text)
    {
        string name = (text ?? "").Trim();
        if (!name.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-' or '.' or '@'))
        {
            throw Errors.Invalid("user name may hold only letters, digits, '_', '-', '.' and '@'");
        }

        // URLs lose the segments "." and "..", and a final dot looks like the end of a sentence.
        if (name.Trim(Punctuation) != name)
        {
            throw Errors.Invalid($"user name '{name}' begins or ends with '.' or '@'");
        }

        // The other rules are those of all names.
        ObjectName.CheckNew(name.Split(Punctuation)[0], "user");
        return name;
    }

    public static string ToSecret(string name) => name.Replace('@', AtInSecret);

    public static string FromSecret(string part) => part.Replace(AtInSecret, '@');
}
