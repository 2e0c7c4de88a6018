using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Accounts;

/// <summary>Finds tokens that end soon, have just ended, or have lost their user. Their programs would fail without notice.</summary>
internal sealed class TokenExpiry(ICatalog catalog, CheckedClock time) : IFindingSource
{
    private static readonly TimeSpan Notice = TimeSpan.FromDays(7);

    private readonly Lock _reading = new();
    private Reading? _read;

    private sealed record Reading(object Settings, (Account Token, Account? User)[] Tokens, Finding[] WithoutUser);

    public IEnumerable<Finding> Findings
    {
        get
        {
            CatalogView view = catalog.Current.Current.View;
            lock (_reading)
            {
                if (_read is null || !ReferenceEquals(_read.Settings, view.Settings))
                {
                    _read = Read(view);
                }

                return Finding.ClusterWide(Of(_read.Tokens, time.GetUtcNow()).Concat(_read.WithoutUser));
            }
        }
    }

    /// <summary>Both findings are events: a token that expires has not solved the warning that it will.</summary>
    /// <param name="tokens">As they are in effect, each with its user.</param>
    internal static IEnumerable<Finding> Of(IEnumerable<(Account Token, Account? User)> tokens, DateTimeOffset now) =>
        from pair in tokens
        let token = pair.Token
        where (token.ExpiresAt - now)?.Duration() < Notice
        let isOver = token.ExpiresAt <= now
        let kind = isOver ? FindingKinds.TokenExpired : FindingKinds.TokenExpires
        let verb = isOver ? "has expired" : "expires"
        let text = string.Create(CultureInfo.InvariantCulture, $"token '{token.Name}' {verb} at {token.ExpiresAt?.UtcDateTime:u}")
        select pair.User is { } user && user.ExpiresAt == token.ExpiresAt
            ? kind.For(token.Name, $"{text}, with its user '{user.Name}'", Remedy.ListUsers)
            : kind.For(token.Name, text, Remedy.RenewToken(token.Name));

    /// <summary>Says why a token that has lost its user is refused.</summary>
    internal static string LossOf(Account token, StoredAccounts stored)
    {
        string user = stored.OriginOf(token)?.User is { } name ? $"user '{name}'" : "user";
        return $"token '{token.Name}' no longer works, because its {user} was deleted";
    }

    /// <summary>Says how such a token can work again. Null if it cannot, because another user has the name.</summary>
    internal static string? RescueOf(Account token, StoredAccounts stored) =>
        stored.OriginOf(token)?.User is { } user && stored.Find(user) is not { TokenHash: null }
            ? $"{Keeping(user)} lets the tokens of this user work again"
            : null;

    private static Remedy Keeping(string user) => Remedy.Run($"kctl delete user {user} --keep-tokens");

    private static Reading Read(CatalogView view)
    {
        var stored = new StoredAccounts(view);
        Account[] tokens = [.. stored.All.Where(account => account.TokenHash is not null)];
        return new Reading(
            view.Settings,
            [.. tokens.Select(token => (stored.InEffect(token), stored.UserOf(token)))],
            [.. tokens.Where(stored.HasLostUser).Select(token => WithoutUser(token, stored))]);
    }

    private static Finding WithoutUser(Account token, StoredAccounts stored)
    {
        Remedy deletion = Remedy.Run($"kctl delete token {token.Name}");
        Finding finding = FindingKinds.TokenWithoutUser.For(token.Name, LossOf(token, stored), deletion);
        return RescueOf(token, stored) is { } rescue ? finding.WithHint(rescue) : finding;
    }
}
