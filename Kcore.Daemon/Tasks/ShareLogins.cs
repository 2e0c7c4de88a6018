using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Tasks;

/// <summary>
/// The passwords of SMB shares, as settings of the cluster that no answer of the API contains. Each belongs to a user of a server
/// (<see cref="Transfers.Shares.ShareAddress.Login"/>), so a schedule that moves to another server does not take it along.
/// </summary>
internal static class ShareLogins
{
    private const string Prefix = "share-secret/";

    /// <summary>A login may be too long for the name of a setting.</summary>
    public static string SettingOf(string login) =>
        Prefix + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(login)), 0, 16);

    public static string ValueOf(string login, string password) => $"{login}\n{password}";

    /// <summary>Returns the passwords by their logins.</summary>
    public static ImmutableDictionary<string, string> In(CatalogView view) => (
        from setting in view.Settings.Values
        where setting.Name.StartsWith(Prefix, StringComparison.Ordinal)
        let lines = setting.Value.Split('\n')
        where lines.Length == 2 && SettingOf(lines[0]) == setting.Name
        select lines).ToImmutableDictionary(lines => lines[0], lines => lines[1], StringComparer.Ordinal);
}
