using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Api.Accounts;

/// <summary>What a valid token proves.</summary>
/// <param name="Link">The link with which a user has logged in. Null if the account is a token.</param>
internal sealed record Grant(Account Account, DateTimeOffset ExpiresAt, LoginLink? Link);

/// <summary>Reads users and tokens from the settings of the cluster, and verifies their secrets.</summary>
internal sealed class StoredAccounts(CatalogView view)
{
    private const string SettingPrefix = "account/", SecretPrefix = "kcore_";
    private const int SecretDigits = 64;

    public IEnumerable<Account> All =>
        view.Settings.Keys.Where(k => k.StartsWith(SettingPrefix, StringComparison.Ordinal)).Select(k => Find(k[SettingPrefix.Length..])).OfType<Account>();

    public static string SettingOf(string name) => SettingPrefix + name.ToLowerInvariant();

    public static string SettingOf(Account user, LoginLink link) =>
        string.Create(CultureInfo.InvariantCulture, $"login/{user.Name.ToLowerInvariant()}/{link.Slot}");

    /// <summary>Returns a token or the code of a link. It contains the name, so that a check reads only one account.</summary>
    public static string NewSecret(string name) => $"{SecretPrefix}{name}_{RandomNumberGenerator.GetHexString(SecretDigits, lowercase: true)}";

    /// <summary>A secret has 256 random bits. Its hash therefore needs no salt, and the time of comparing hashes reveals nothing useful.</summary>
    public static string HashOf(string secret) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(secret)));

    public Account? Find(string name) => Read(SettingOf(name), AccountJson.Default.Account) is { } account && Enum.IsDefined(account.Role) ? account : null;

    /// <returns>Null if the token is unknown, revoked or expired.</returns>
    public Grant? Verify(string token, DateTimeOffset now)
    {
        if (NamedIn(token, now) is not { } account)
        {
            return null;
        }

        string hash = HashOf(token);
        IEnumerable<Grant> logins =
            from link in account.Links
            let session = SessionOf(account, link)
            where session is not null && session.TokenHash == hash && now < session.ExpiresAt
            select new Grant(account, session.ExpiresAt, link);
        return account.TokenHash == hash && account.ExpiresAt is { } end ? new Grant(account, end, null) : logins.FirstOrDefault();
    }

    /// <returns>Null if the code is unknown, used or expired.</returns>
    public (Account User, LoginLink Link)? UnusedLink(string code, DateTimeOffset now) =>
        NamedIn(code, now) is { } user && user.Links.FirstOrDefault(l => l.Hash == HashOf(code)) is { } link
        && now < link.ExpiresAt && SessionOf(user, link) is null
            ? (user, link)
            : null;

    private Account? NamedIn(string secret, DateTimeOffset now) =>
        secret.Length - SecretPrefix.Length - SecretDigits - 1 is > 0 and <= Account.NameMax and var length
        && Find(secret.Substring(SecretPrefix.Length, length)) is { } account && (account.ExpiresAt is null || now < account.ExpiresAt)
            ? account
            : null;

    private LoginSession? SessionOf(Account user, LoginLink link) =>
        Read(SettingOf(user, link), AccountJson.Default.LoginSession) is { } session && session.LinkHash == link.Hash ? session : null;

    private T? Read<T>(string setting, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return view.Settings.GetValueOrDefault(setting)?.Value is { Length: > 0 } text ? JsonSerializer.Deserialize(text, type) : null;
        }
        catch (JsonException)
        {
            // A newer version wrote it. It grants nothing here.
            return null;
        }
    }
}
