using System.Text;
using Kcore.Client;

namespace Kcore.Transfers.Shares;

/// <summary>The password of the user of an SMB share. No error repeats it. Pure.</summary>
public static class SharePassword
{
    public const string Flag = "--share-password-file";

    private const int BytesMax = 256;

    /// <summary>Returns the password in the text of a file.</summary>
    /// <param name="place">The directory for which the password is meant.</param>
    /// <exception cref="ProblemException">The text is not one line, or the place has no user.</exception>
    public static string Check(string place, string text)
    {
        ShareAddress? share = ShareAddress.Parse(place);
        if (share?.User is null)
        {
            string example = share is { IsSmb: true } ? share.Login + share.Path : "nas/backup";
            throw ProblemException.Invalid($"{place} takes no password; that needs an SMB share with a user: smb://USER@{example}");
        }

        string password = text.TrimStart('\ufeff').Trim('\r', '\n');
        return password.Length > 0 && !password.Any(char.IsControl) && Encoding.UTF8.GetByteCount(password) <= BytesMax
            ? password
            : throw ProblemException.Invalid($"the password of a share must be one line of 1 to {BytesMax} bytes");
    }

    /// <summary>Returns the file for the option <c>credentials</c> of mount.cifs(8).</summary>
    internal static string Credentials(string user, string password) => user.Split(';') is [var domain, var name]
        ? $"domain={domain}\n{Credentials(name, password)}"
        : $"username={user}\npassword={password}\n";
}
