using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Accounts;

/// <summary>What a valid token proves.</summary>
/// <param name="Account">With the rights that are in effect.</param>
/// <param name="Login">Null if the account is a token.</param>
internal sealed record Grant(Account Account, DateTimeOffset ExpiresAt, UserLogin? Login)
{
    /// <summary>The user of the login or the token. Null for a token that belongs to no user.</summary>
    public Account? User { get; init; }

    /// <summary>The cluster requires a second factor, and this user has none.</summary>
    public bool MustAddTotp { get; init; }
}

/// <summary>A login of a user that has not been ended. It may have expired.</summary>
/// <param name="Link">Null for a login with the password.</param>
internal sealed record UserLogin(int Slot, string TokenHash, DateTimeOffset ExpiresAt, LoginLink? Link)
{
    public string Id => TokenHash[..12];
}

/// <summary>Reads users and tokens from the settings of the cluster, and verifies their secrets.</summary>
internal sealed class StoredAccounts(CatalogView view)
{
    /// <summary>A further login with the password ends the one that was unused for the longest time.</summary>
    public const int PasswordLoginsMax = 16;

    /// <summary>The setting that requires a second factor of all users, unless it is empty.</summary>
    public const string RequireTotpSetting = "require-totp";

    private const string SettingPrefix = "account/", SecretPrefix = "kcore_";
    private const int SecretDigits = 64;

    public IEnumerable<Account> All =>
        view.Settings.Keys.Where(k => k.StartsWith(SettingPrefix, StringComparison.Ordinal)).Select(k => Find(k[SettingPrefix.Length..])).OfType<Account>();

    public bool RequiresTotp => view.Settings.GetValueOrDefault(RequireTotpSetting) is { Value.Length: > 0 };

    private static IEnumerable<int> PasswordSlots => Enumerable.Range(Account.LinksMax, PasswordLoginsMax);

    public static string SettingOf(string name) => SettingPrefix + name.ToLowerInvariant();

    public static string LoginSettingOf(Account user, int slot) => string.Create(CultureInfo.InvariantCulture, $"login/{user.Name.ToLowerInvariant()}/{slot}");

    public static string ExtensionSettingOf(Account user, int slot) =>
        string.Create(CultureInfo.InvariantCulture, $"used/{user.Name.ToLowerInvariant()}/{slot}");

    public static string OriginSettingOf(Account user, int slot) =>
        string.Create(CultureInfo.InvariantCulture, $"from/{user.Name.ToLowerInvariant()}/{slot}");

    public static string CodesSettingOf(string user) => $"codes/{user.ToLowerInvariant()}";

    public static string PasswordSettingOf(Account user) => $"password/{user.Name.ToLowerInvariant()}";

    public static string OriginSettingOf(Account token) => $"creator/{token.Name.ToLowerInvariant()}";

    /// <summary>Returns a token or the code of a link. It contains the name, so that a check reads only one account.</summary>
    public static string NewSecret(string name) =>
        $"{SecretPrefix}{UserName.ToSecret(name)}_{RandomNumberGenerator.GetHexString(SecretDigits, lowercase: true)}";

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
        if (account.TokenHash == hash && account.ExpiresAt is { } end)
        {
            return new Grant(account, end, null) { User = UserOf(account) };
        }

        UserLogin? login = LoginsOf(account).FirstOrDefault(l => l.TokenHash == hash && now < l.ExpiresAt);
        return login is null
            ? null
            : new Grant(account, login.ExpiresAt, login) { User = account, MustAddTotp = RequiresTotp && account.Totp is null };
    }

    /// <returns>The account as it is <see cref="InEffect"/>. Null if it is unknown or has expired.</returns>
    public Account? FindValid(string name, DateTimeOffset now)
    {
        Account? account = Find(name) is { } stored ? InEffect(stored) : null;
        return account?.ExpiresAt <= now ? null : account;
    }

    /// <summary>
    /// Limits a token to the present rights and the end of its user. Without that user, it has expired. Each node derives this for each
    /// request, so it does not depend on the order in which changes arrive. Other accounts stay as they are.
    /// </summary>
    public Account InEffect(Account account)
    {
        if (UserOf(account) is { } user)
        {
            return account.WithinRightsOf(user) with { ExpiresAt = user.Within(account.ExpiresAt ?? DateTimeOffset.UnixEpoch) };
        }

        return HasLostUser(account) ? account with { ExpiresAt = DateTimeOffset.UnixEpoch } : account;
    }

    /// <summary>Returns the user of a token. For a token of version 0.4.0, only the name of this user is known.</summary>
    /// <returns>Null if the token belongs to no user, or if that user was deleted.</returns>
    public Account? UserOf(Account token)
    {
        Account? named = OriginOf(token)?.User is { } name ? Find(name) : null;
        bool isSame = token.Identity() is null || token.Identity() == named?.Identity();
        return named is { TokenHash: null } && isSame ? named : null;
    }

    /// <summary>Whether an account is a token whose user was deleted: by an older version, or while the cluster was split.</summary>
    public bool HasLostUser(Account account) =>
        account.TokenHash is not null && (account.Identity() ?? OriginOf(account)?.User) is not null && UserOf(account) is null;

    /// <summary>Returns the names of all settings that an account has. The first one is the account itself.</summary>
    public IEnumerable<string> SettingsOf(Account account)
    {
        IEnumerable<int> slots = Enumerable.Range(0, Account.LinksMax + PasswordLoginsMax);
        string[] possible =
        [
            SettingOf(account.Name), PasswordSettingOf(account), OriginSettingOf(account), CodesSettingOf(account.Name),
            .. slots.Select(slot => OriginSettingOf(account, slot)),
            .. slots.Select(slot => LoginSettingOf(account, slot)), .. slots.Select(slot => ExtensionSettingOf(account, slot)),
        ];
        return possible.Where(name => view.Settings.GetValueOrDefault(name) is { Value.Length: > 0 });
    }

    public UserPassword? PasswordOf(Account user) =>
        Read(PasswordSettingOf(user), AccountJson.Default.UserPassword) is { } password && password.User == user.Identity() ? password : null;

    /// <returns>Null for a user, and for a token that an older version has created.</returns>
    public TokenOrigin? OriginOf(Account token) =>
        Read(OriginSettingOf(token), AccountJson.Default.TokenOrigin) is { } origin && origin.TokenHash == token.TokenHash ? origin : null;

    /// <returns>Null if an older version has accepted the login.</returns>
    public LoginOrigin? OriginOf(Account user, UserLogin login) =>
        Read(OriginSettingOf(user, login.Slot), AccountJson.Default.LoginOrigin) is { } origin && origin.TokenHash == login.TokenHash
            ? origin
            : null;

    public IReadOnlyList<long> UsedStepsOf(string user, string secretId) =>
        Read(CodesSettingOf(user), AccountJson.Default.UsedCodes) is { } used && used.Secret == secretId ? used.Steps : [];

    /// <summary>Returns the tokens that a user has created, directly or with other tokens. The user may have been deleted.</summary>
    public IEnumerable<Account> TokensOf(string user) =>
        All.Where(token => string.Equals(OriginOf(token)?.User, user, StringComparison.OrdinalIgnoreCase));

    /// <summary>Whether a login may set the password without the current one. Each link allows that once.</summary>
    public bool MayResetPassword(Grant grant) => grant.Login is { Link: not null } login && PasswordOf(grant.Account)?.SetBy != login.TokenHash;

    public IEnumerable<UserLogin> LoginsOf(Account user) =>
        from login in LinkLoginsOf(user).Concat(PasswordLoginsOf(user))
        let later = Read(ExtensionSettingOf(user, login.Slot), AccountJson.Default.LoginExtension)
        select later is not null && later.TokenHash == login.TokenHash ? login with { ExpiresAt = later.ExpiresAt } : login;

    /// <summary>Chooses among the free slots at random, so that simultaneous logins on two nodes rarely replace each other.</summary>
    public int SlotForPasswordLogin(Account user)
    {
        UserLogin[] logins = [.. LoginsOf(user).Where(l => l.Link is null).OrderBy(l => l.ExpiresAt)];
        int[] free = [.. PasswordSlots.Except(logins.Select(l => l.Slot))];
        return free.Length > 0 ? free[RandomNumberGenerator.GetInt32(free.Length)] : logins[0].Slot;
    }

    /// <summary>Returns the links that are neither used nor expired. Only an older node leaves more than one, or accepts them.</summary>
    public IEnumerable<LoginLink> OpenLinksOf(Account user, DateTimeOffset now) =>
        user.Links.Where(link => now < link.ExpiresAt && SessionOf(user, link) is null);

    /// <returns>Null if the code is unknown, used or expired, or if its user has a newer link.</returns>
    public (Account User, LoginLink Link)? UnusedLink(string code, DateTimeOffset now) =>
        NamedIn(code, now) is { Links: [.., var link] } user && link.Hash == HashOf(code) && OpenLinksOf(user, now).Contains(link)
            ? (user, link)
            : null;

    /// <summary>Returns the account that a secret claims to belong to. It verifies nothing.</summary>
    public Account? NamedIn(string secret, DateTimeOffset now) =>
        secret.Length - SecretPrefix.Length - SecretDigits - 1 is > 0 and <= Account.NameMax and var length
            ? FindValid(UserName.FromSecret(secret.Substring(SecretPrefix.Length, length)), now)
            : null;

    private IEnumerable<UserLogin> LinkLoginsOf(Account user) =>
        from link in user.Links
        let session = SessionOf(user, link)
        where session is { TokenHash: not null }
        select new UserLogin(link.Slot, session.TokenHash!, session.ExpiresAt, link);

    private IEnumerable<UserLogin> PasswordLoginsOf(Account user) => PasswordOf(user) is not { } password ? [] :
        from slot in PasswordSlots
        let login = Read(LoginSettingOf(user, slot), AccountJson.Default.PasswordLogin)
        where login is not null && (login.Salt == password.Hash.Salt || login.TokenHash == password.SetBy)
        select new UserLogin(slot, login.TokenHash, login.ExpiresAt, null);

    private LoginSession? SessionOf(Account user, LoginLink link) =>
        Read(LoginSettingOf(user, link.Slot), AccountJson.Default.LoginSession) is { } session && session.LinkHash == link.Hash ? session : null;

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
