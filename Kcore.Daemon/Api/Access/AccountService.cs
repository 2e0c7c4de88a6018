using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Api.Accounts;
using Kcore.Daemon.Api.Requests;
using Kcore.Daemon.Api.Web;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Storage.Events;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Access;

internal enum AccountKind
{
    User,
    Token,
}

/// <summary>Creates and deletes users and tokens. None of this needs a quorum.</summary>
internal sealed class AccountService(LocalNode self, ClusterLoop cluster, CatalogHub catalog, EventLog events, TimeProvider time) : IDisposable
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
    public Task<ChangeReceipt> DeleteAsync(AccountKind kind, string name, CancellationToken token) => InTurnAsync(() => RemoveAsync(kind, name), token);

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
            : throw new RefusedException(
                ErrorCode.AlreadyExists,
                $"{Word(KindOf(present))} '{present.Name}' exists already, as {RightsOf(present)}",
                ["to change it, delete it and create it again", "a user gets another link if the command has no options"],
                KindOf(present) == AccountKind.User ? $"kctl delete user {present.Name}" : $"kctl delete token {present.Name}");

    private AccountInfo Describe(Account account) =>
        account.Describe() with { HasPassword = KindOf(account) == AccountKind.User ? Stored.PasswordOf(account) is not null : null };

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
            throw new RefusedException(
                ErrorCode.PermissionDenied, "only root and admins can give the role admin, because it includes the rights of root", ["it works with sudo"]);
        }

        if (OlderNodes.Below(Account.Level, catalog.Current.Current) is { } older)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"node {older.Name} runs version {older.Version}, which does not know roles",
                [$"upgrade kcored on {older.Name}"],
                "kctl get nodes -o wide");
        }
    }

    private string LoginPage()
    {
        CatalogSnapshot now = catalog.Current.Current;
        return HttpsSetting.PortOf(now) is { } port
            && now.Gossip.Members.Find(self.Id) is { } member
                ? $"{HttpsSetting.UrlOf(now, member.Endpoint.Address, port)}/login"
                : throw new RefusedException(
                    ErrorCode.FailedPrecondition, "a user cannot log in, because HTTPS is off", next: "kctl set cluster --https 8443");
    }

    private Account Find(AccountKind kind, string name) => Stored.Find(name.Trim()) is { } found && KindOf(found) == kind ? found : throw new RefusedException(
        ErrorCode.NotFound, $"{Word(kind)} '{name}' does not exist", next: kind == AccountKind.User ? "kctl get users" : "kctl get tokens");

    private async Task<ChangeReceipt> RemoveAsync(AccountKind kind, string name)
    {
        Account account = Find(kind, name);
        await SetAsync(StoredAccounts.SettingOf(account.Name), "");
        if (Stored.PasswordOf(account) is not null)
        {
            await SetAsync(StoredAccounts.PasswordSettingOf(account), "");
        }

        events.Add($"{kind}Deleted", $"{Word(kind)} '{account.Name}' deleted", self.Id.ToString());
        ImmutableArray<string> late =
        [
            .. from member in catalog.Current.Current.Gossip.Members.Members
               where member.Status is MemberStatus.Suspect or MemberStatus.Dead
               select $"node {member.Name} does not answer, and accepts the {Word(kind)} until it is connected again",
        ];
        return new ChangeReceipt("deleted", kind.ToString(), account.Name, self.Name) { Warnings = late.IsEmpty ? null : late };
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
