using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Api.Accounts;
using Kcore.Daemon.Api.Requests;
using Kcore.Daemon.Api.Web;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Storage.Events;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Access;

internal enum AccountKind
{
    User,
    Token,
}

/// <summary>Creates and deletes users and tokens. None of this needs a quorum.</summary>
internal sealed class AccountService(LocalNode self, ClusterLoop cluster, CatalogHub catalog, EventLog events, CheckedClock time)
    : IDisposable
{
    private static readonly TimeSpan LinkLife = TimeSpan.FromDays(1), TokenLife = TimeSpan.FromDays(90);

    private readonly SemaphoreSlim _turn = new(1);

    private StoredAccounts Stored => new(catalog.Current.Current.View);

    public ImmutableArray<AccountInfo> List(AccountKind kind) => [.. Stored.All.Where(a => KindOf(a) == kind).Select(Describe)];

    /// <summary>Describes the caller of a request.</summary>
    public AccountInfo Describe(Grant grant) =>
        Describe(grant.Account) with { ExpiresAt = grant.ExpiresAt, MayResetPassword = grant.Login is null ? null : Stored.MayResetPassword(grant) };

    /// <exception cref="RefusedException">InvalidArgument, AlreadyExists, PermissionDenied or FailedPrecondition.</exception>
    public Task<AccountReceipt> CreateAsync(AccountKind kind, CreateAccountRequest request, ApiCaller? caller, CancellationToken token) =>
        InTurnAsync(() => StoreAsync(kind, request, caller), token);

    /// <exception cref="RefusedException">NotFound.</exception>
    public Task<ChangeReceipt> DeleteTokenAsync(string name, CancellationToken token) => InTurnAsync(
        async () =>
        {
            Account account = Find(AccountKind.Token, name);
            await RemoveAsync(account);
            return Deleted(AccountKind.Token, account.Name, []);
        },
        token);

    /// <summary>Deletes a user, and names the tokens of this user.</summary>
    /// <param name="withTokens">Deletes these tokens too, also if the user was deleted before.</param>
    /// <exception cref="RefusedException">NotFound.</exception>
    public Task<ChangeReceipt> DeleteUserAsync(string name, bool withTokens, CancellationToken token) =>
        InTurnAsync(() => RemoveUserAsync(name.Trim(), withTokens), token);

    /// <summary>Gives a token another end, also after it has expired.</summary>
    /// <exception cref="RefusedException">NotFound, InvalidArgument or PermissionDenied.</exception>
    public Task<ChangeReceipt> RenewAsync(string name, RenewTokenRequest request, ApiCaller? caller, CancellationToken token) => InTurnAsync(
        async () =>
        {
            Account account = Find(AccountKind.Token, name);
            CheckCreation(account, caller);
            DateTimeOffset end = Account.EndOf(request.ExpiresAfterSeconds, time.GetUtcNow()) ?? time.GetUtcNow() + TokenLife;
            await SetAsync(StoredAccounts.SettingOf(account.Name), JsonSerializer.Serialize(account with { ExpiresAt = end }, AccountJson.Default.Account));
            string text = string.Create(CultureInfo.InvariantCulture, $"token '{account.Name}' works until {end.UtcDateTime:u}");
            events.Add("TokenRenewed", text, self.Id.ToString());
            return new ChangeReceipt("renewed", nameof(AccountKind.Token), account.Name, self.Name) { Warnings = [text] };
        },
        token);

    public void Dispose() => _turn.Dispose();

    private static AccountKind KindOf(Account account) => account.TokenHash is null ? AccountKind.User : AccountKind.Token;

    private static string Word(AccountKind kind) => kind == AccountKind.User ? "user" : "token";

    private static string RightsOf(Account account) =>
        Account.NameOf(account.Role) + (account.Vms is { } vms ? $" of the VMs {string.Join(", ", vms)}" : "");

    /// <summary>Returns the user if the request asks for nothing but another link.</summary>
    private static Account Unchanged(Account present, AccountKind kind, CreateAccountRequest request, DateTimeOffset now) =>
        kind == AccountKind.User && KindOf(present) == kind && request.ExpiresAfterSeconds is null
        && (request is { Role: null, Vms: null } || RightsOf(Account.Of(request, now)) == RightsOf(present))
            ? present
            : throw Errors.Exists(
                $"{Word(KindOf(present))} '{present.Name}' exists already, as {RightsOf(present)}",
                KindOf(present) == AccountKind.User
                    ? Remedy.Run($"kctl delete user {present.Name}")
                    : Remedy.Run($"kctl delete token {present.Name}"),
                "to change it, delete it and create it again",
                "a user gets another link if the command has no options");

    private static IEnumerable<string> Listed(string text, IEnumerable<Account> tokens, string end = "") =>
        string.Join(", ", tokens.Select(t => t.Name)) is { Length: > 0 } names ? [$"{text}: {names}{end}"] : [];

    private AccountInfo Describe(Account account) => Stored.OriginOf(account) is { } origin
        ? account.Describe() with { CreatedBy = origin.CreatedBy, User = origin.User }
        : account.Describe() with { HasPassword = KindOf(account) == AccountKind.User ? Stored.PasswordOf(account) is not null : null };

    private TokenOrigin OriginFor(string hash, ApiCaller? caller) => caller?.Grant?.Account is { } creator
        ? new TokenOrigin(hash, creator.Name, KindOf(creator) == AccountKind.User ? creator.Name : Stored.OriginOf(creator)?.User)
        : new TokenOrigin(hash, $"{SystemUser.NameOf(caller?.UserId ?? ApiCaller.Nobody)}@{self.Name}", null);

    private async Task<AccountReceipt> StoreAsync(AccountKind kind, CreateAccountRequest request, ApiCaller? caller)
    {
        DateTimeOffset now = time.GetUtcNow();
        Account? present = Stored.FindValid(request.Name.Trim(), now);
        Account account = present is null ? Account.Of(request, now) : Unchanged(present, kind, request, now);
        CheckCreation(account, caller);
        string secret = StoredAccounts.NewSecret(account.Name), hash = StoredAccounts.HashOf(secret);
        AccountReceipt receipt;
        if (kind == AccountKind.Token)
        {
            receipt = new AccountReceipt("created", account.Name, null, secret, account.ExpiresAt ?? now + TokenLife);
            account = account with { TokenHash = hash, ExpiresAt = receipt.ExpiresAt };

            // The origin comes first, so that a crash leaves no token without one.
            string origin = JsonSerializer.Serialize(OriginFor(hash, caller), AccountJson.Default.TokenOrigin);
            await SetAsync(StoredAccounts.OriginSettingOf(account), origin);
        }
        else
        {
            DateTimeOffset end = account.Within(now + LinkLife);
            receipt = new AccountReceipt(present is null ? "created" : "updated", account.Name, $"{LoginPage()}#{secret}", null, end);
            account = account.WithLink(hash, end, self.Id.ToString());
        }

        await SetAsync(StoredAccounts.SettingOf(account.Name), JsonSerializer.Serialize(account, AccountJson.Default.Account));
        events.Add(present is null ? $"{kind}Created" : "LoginLinkCreated", $"{Word(kind)} '{account.Name}': {RightsOf(account)}", self.Id.ToString());
        return receipt;
    }

    private void CheckCreation(Account account, ApiCaller? caller)
    {
        if (account.Role == Role.Admin && caller is not { UserId: 0 })
        {
            throw Errors.Denied(
                "only root and admins can give the role admin, because it includes the rights of root", "it works with sudo");
        }

        catalog.Current.Current.Require(Feature.Roles);
    }

    private string LoginPage()
    {
        CatalogSnapshot now = catalog.Current.Current;
        return HttpsSetting.PortOf(now) is { } port
            && now.Gossip.Members.Find(self.Id) is { } member
                ? $"{HttpsSetting.UrlOf(now, member.Endpoint.Address, port)}/login"
                : throw Errors.Precondition("a user cannot log in, because HTTPS is off", Remedy.ServeHttps);
    }

    private Account Find(AccountKind kind, string name) =>
        Stored.Find(name.Trim()) is { } found && KindOf(found) == kind ? found : throw Errors.NotFound(
        $"{Word(kind)} '{name}' does not exist", kind == AccountKind.User ? Remedy.ListUsers : Remedy.ListTokens);

    private async Task<ChangeReceipt> RemoveUserAsync(string name, bool withTokens)
    {
        Account[] tokens = [.. Stored.TokensOf(name)], ending = withTokens ? tokens : [];
        Account? user = ending.Length > 0 && Stored.Find(name) is not { TokenHash: null } ? null : Find(AccountKind.User, name);
        foreach (Account account in user is null ? ending : ending.Prepend(user))
        {
            await RemoveAsync(account);
        }

        // Only admins can create tokens.
        IEnumerable<Account> unknown =
            Stored.All.Where(a => user?.Role == Role.Admin && a.TokenHash is not null && Stored.OriginOf(a) is null);
        return Deleted(AccountKind.User, user?.Name ?? name,
        [
            .. withTokens
                ? Listed("the tokens of this user were deleted too", tokens)
                : Listed("the tokens of this user stay", tokens, $". To end them: kctl delete user {name} --tokens"),
            .. Listed("these tokens stay, and their creator is not known", unknown),
        ]);
    }

    private async Task RemoveAsync(Account account)
    {
        AccountKind kind = KindOf(account);
        foreach (string setting in Stored.SettingsOf(account))
        {
            await SetAsync(setting, "");
        }

        events.Add($"{kind}Deleted", $"{Word(kind)} '{account.Name}' deleted", self.Id.ToString());
    }

    private ChangeReceipt Deleted(AccountKind kind, string name, IEnumerable<string> notes)
    {
        ImmutableArray<string> warnings =
        [
            .. notes,
            .. from member in catalog.Current.Current.Gossip.Members.Members
               where member.Status is MemberStatus.Suspect or MemberStatus.Dead
               select $"node {member.Name} does not answer, and accepts the {Word(kind)} until it is connected again",
        ];
        return new ChangeReceipt("deleted", kind.ToString(), name, self.Name) { Warnings = warnings.IsEmpty ? null : warnings };
    }

    /// <summary>A client that disconnects does not cancel this, because the following change must see the result.</summary>
    private Task SetAsync(string setting, string value) => ClusterSetting.SetAsync(self, cluster, catalog, setting, value, CancellationToken.None);

    private async Task<T> InTurnAsync<T>(Func<Task<T>> change, CancellationToken token)
    {
        await _turn.WaitAsync(token);
        try
        {
            return await change();
        }
        finally
        {
            _turn.Release();
        }
    }
}
