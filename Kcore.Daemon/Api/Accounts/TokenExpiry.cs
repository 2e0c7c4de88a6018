using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Api.Accounts;

/// <summary>Finds tokens that end soon or have just ended. The programs that use them would fail without notice.</summary>
internal sealed class TokenExpiry(ICatalog catalog, CheckedClock time) : IFindingSource
{
    private static readonly TimeSpan Notice = TimeSpan.FromDays(7);

    private readonly Lock _reading = new();
    private (object Settings, Account[] Tokens)? _read;

    public IEnumerable<Finding> Findings
    {
        get
        {
            CatalogView view = catalog.Current.Current.View;
            lock (_reading)
            {
                if (_read is not { } read || !ReferenceEquals(read.Settings, view.Settings))
                {
                    _read = read = (view.Settings, [.. new StoredAccounts(view).All.Where(a => a.TokenHash is not null)]);
                }

                return Finding.ClusterWide(Of(read.Tokens, time.GetUtcNow()));
            }
        }
    }

    /// <summary>Both findings are events: a token that expires has not solved the warning that it will.</summary>
    internal static IEnumerable<Finding> Of(IEnumerable<Account> tokens, DateTimeOffset now) =>
        from token in tokens
        where (token.ExpiresAt - now)?.Duration() < Notice
        let isOver = token.ExpiresAt <= now
        let kind = isOver ? FindingKinds.TokenExpired : FindingKinds.TokenExpires
        let verb = isOver ? "has expired" : "expires"
        select kind.For(
            token.Name,
            string.Create(CultureInfo.InvariantCulture, $"token '{token.Name}' {verb} at {token.ExpiresAt?.UtcDateTime:u}"),
            Remedy.RenewToken(token.Name));
}
