using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Api.Web;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Events;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Requests;

namespace Kcore.Daemon.Api.Access;

internal enum AccountKind
{
    User,
    Token,
}

/// <summary>Creates, changes and deletes users and tokens. None of this needs a quorum.</summary>
internal sealed class AccountService(LocalNode self, AccountStore store, CatalogHub catalog, EventLog events, CheckedClock time)
{
    private static readonly TimeSpan LinkLife = TimeSpan.FromDays(1), TokenLife = TimeSpan.FromDays(90);

    private StoredAccounts Stored => store.Stored;

    public ImmutableArray<AccountInfo> List(AccountKind kind) =>
        [.. Stored.All.Where(a => KindOf(a) == kind).Select(Stored.InEffect).Select(Describe)];

    /// <summary>Describes the caller of a request.</summary>
    public AccountInfo Describe(Grant grant) => Describe(grant.Account) with
    {
        ExpiresAt = grant.ExpiresAt,
        MayResetPassword = grant.Login is null ? null : Stored.MayResetPassword(grant),
        MustAddTotp = grant.MustAddTotp ? true : null,
    };

    /// <exception cref="RefusedException">InvalidArgument, AlreadyExists, PermissionDenied or FailedPrecondition.</exception>
    public Task<AccountReceipt> CreateAsync(AccountKind kind, CreateAccountRequest request, ApiCaller? caller, CancellationToken token) =>
        store.InTurnAsync(() => StoreAsync(kind, request, caller), token);

    /// <exception cref="RefusedException">NotFound.</exception>
    public Task<ChangeReceipt> DeleteTokenAsync(string name, CancellationToken token) => store.InTurnAsync(
        async () =>
        {
            Account account = Find(AccountKind.Token, name);
            await RemoveAsync(account);
            return Deleted(AccountKind.Token, account.Name, []);
        },
        token);

    /// <summary>Changes the rights or the expiry of a user, or removes the second factor. The password and the logins stay.</summary>
    /// <exception cref="RefusedException">NotFound, InvalidArgument or PermissionDenied.</exception>
    public Task<ChangeReceipt> SetUserAsync(string name, SetUserRequest request, ApiCaller? caller, CancellationToken token) =>
        store.InTurnAsync(() => ChangeAsync(Find(AccountKind.User, name), request, caller), token);

    /// <summary>Deletes a user with the tokens of this user. Also works for the tokens of a user that is gone already.</summary>
    /// <param name="keepsTokens">The tokens stay with their present rights, and then belong to no user.</param>
    /// <exception cref="RefusedException">NotFound.</exception>
    public Task<ChangeReceipt> DeleteUserAsync(string name, bool keepsTokens, CancellationToken token) =>
        store.InTurnAsync(() => RemoveUserAsync(name.Trim(), keepsTokens), token);

    /// <summary>Gives a token another end, also after it has expired.</summary>
    /// <exception cref="RefusedException">NotFound, InvalidArgument, PermissionDenied or FailedPrecondition.</exception>
    public Task<ChangeReceipt> RenewAsync(
        string name, RenewTokenRequest request, ApiCaller? caller, CancellationToken token) => store.InTurnAsync(
        async () =>
        {
            Account account = Find(AccountKind.Token, name);
            CheckCreation(account, caller);
            if (Stored.HasLostUser(account))
            {
                ImmutableArray<string> rescue = TokenExpiry.RescueOf(account, Stored) is { } hint ? [hint] : [];
                throw Errors.Precondition(TokenExpiry.LossOf(account, Stored), Remedy.ListTokens, rescue);
            }

            DateTimeOffset wanted = Account.EndOf(request.ExpiresAfterSeconds, time.GetUtcNow()) ?? time.GetUtcNow() + TokenLife;
            Account? user = Stored.UserOf(account);
            DateTimeOffset end = user?.Within(wanted) ?? wanted;
            await store.SetAsync(account.BoundTo(user) with { ExpiresAt = end });
            string text = string.Create(CultureInfo.InvariantCulture, $"token '{account.Name}' works until {end.UtcDateTime:u}");
            text += end < wanted ? ", when its user expires" : "";
            events.Add(EventTypes.TokenRenewed, text, self.Id.ToString());
            return new ChangeReceipt("renewed", nameof(AccountKind.Token), account.Name, self.Name) { Warnings = [text] };
        },
        token);

    private static AccountKind KindOf(Account account) => account.TokenHash is null ? AccountKind.User : AccountKind.Token;

    private static string Word(AccountKind kind) => kind == AccountKind.User ? "user" : "token";

    /// <summary>Returns the user if the request asks for nothing but another link.</summary>
    private static Account Unchanged(Account present, AccountKind kind, CreateAccountRequest request, DateTimeOffset now)
    {
        string cause = $"{Word(KindOf(present))} '{present.Name}' exists already, as {present.Rights()}";
        if (KindOf(present) == AccountKind.Token)
        {
            throw Errors.Exists(cause, Remedy.Run($"kctl delete token {present.Name}"), "to change it, delete it and create it again");
        }

        return kind == AccountKind.User && request.ExpiresAfterSeconds is null
            && (request is { Role: null, Vms: null } || Account.Of(request, isUser: true, now).Rights() == present.Rights())
                ? present
                : throw Errors.Exists(
                    cause, Remedy.ListUsers, "kctl set user changes the role", "a user gets another link if the command has no options");
    }

    private static IEnumerable<string> Listed(string text, IEnumerable<Account> tokens) =>
        string.Join(", ", tokens.Select(t => t.Name)) is { Length: > 0 } names ? [$"{text}: {names}"] : [];

    private AccountInfo Describe(Account account) => Stored.OriginOf(account) is { } origin
        ? account.Describe() with { CreatedBy = origin.CreatedBy, User = origin.User }
        : KindOf(account) == AccountKind.Token ? account.Describe()
        : account.Describe() with { HasPassword = Stored.PasswordOf(account) is not null, HasTotp = account.Totp is not null };

    private TokenOrigin OriginFor(string hash, ApiCaller? caller) => caller?.Grant is { } creator
        ? new TokenOrigin(hash, creator.Account.Name, creator.User?.Name)
        : new TokenOrigin(hash, $"{SystemUser.NameOf(caller?.UserId ?? ApiCaller.Nobody)}@{self.Name}", null);

    private async Task<AccountReceipt> StoreAsync(AccountKind kind, CreateAccountRequest request, ApiCaller? caller)
    {
        DateTimeOffset now = time.GetUtcNow();
        Account? present = Stored.FindValid(request.Name.Trim(), now);
        Account account = present is null ? Account.Of(request, kind == AccountKind.User, now) : Unchanged(present, kind, request, now);
        CheckCreation(account, caller);

        string secret = StoredAccounts.NewSecret(account.Name), hash = StoredAccounts.HashOf(secret);
        AccountReceipt receipt;
        if (kind == AccountKind.Token)
        {
            // The user comes from the request, because the caller may have been deleted while this change waited for its turn.
            Account? user = caller?.Grant?.User;
            DateTimeOffset wanted = account.ExpiresAt ?? now + TokenLife;
            receipt = new AccountReceipt("created", account.Name, null, secret, user?.Within(wanted) ?? wanted);
            account = account.BoundTo(user) with { TokenHash = hash, ExpiresAt = receipt.ExpiresAt };

            // The origin comes first, so that a crash leaves no token without one.
            await SetOriginAsync(account, OriginFor(hash, caller));
        }
        else
        {
            DateTimeOffset end = account.Within(now + LinkLife);
            receipt = new AccountReceipt(present is null ? "created" : "updated", account.Name, $"{LoginPage()}#{secret}", null, end);
            account = account.WithLink(hash, end, self.Id.ToString());

            // A token of version 0.4.0 knows only the name of its user, so it would work again for a new user with this name.
            await RemoveAsync(present is null ? [.. Stored.TokensOf(account.Name)] : []);
        }

        await store.SetAsync(account);
        string text = $"{Word(kind)} '{account.Name}': {account.Rights()}";
        EventType created = kind == AccountKind.User ? EventTypes.UserCreated : EventTypes.TokenCreated;
        events.Add(present is null ? created : EventTypes.LoginLinkCreated, text, self.Id.ToString());
        return receipt;
    }

    private async Task<ChangeReceipt> ChangeAsync(Account before, SetUserRequest request, ApiCaller? caller)
    {
        Account user = before.With(request.Role, request.Vms) with
        {
            Totp = request.ResetTotp == true ? null : before.Totp,
            ExpiresAt = request.ExpiresAfterSeconds switch
            {
                null => before.ExpiresAt,
                0 => null,
                long seconds => Account.EndOf(seconds, time.GetUtcNow()),
            },
        };
        var receipt = new ChangeReceipt("updated", nameof(AccountKind.User), user.Name, self.Name);
        bool keepsRights = user.Rights() == before.Rights();
        if (keepsRights && user.Totp == before.Totp && user.ExpiresAt == before.ExpiresAt)
        {
            return new ChangeReceipt("unchanged", nameof(AccountKind.User), user.Name, self.Name);
        }

        CheckCreation(user, caller);
        await store.SetAsync(user);
        if (user.Totp != before.Totp)
        {
            events.Add(EventTypes.SecondFactorRemoved, $"the second factor of user '{user.Name}' was reset", self.Id.ToString());
        }

        if (user.ExpiresAt != before.ExpiresAt)
        {
            string end =
                user.ExpiresAt is null ? "has no end" : string.Create(CultureInfo.InvariantCulture, $"ends at {user.ExpiresAt:u}");
            events.Add(EventTypes.UserExpiryChanged, $"the access of user '{user.Name}' now {end}", self.Id.ToString());
        }

        ImmutableArray<string> lockout = user.ExpiresAt != before.ExpiresAt && IsLastAdminToExpire(user)
            ? ["no admin can log in after that time; root can still add one with kctl on a host"]
            : [];
        if (keepsRights)
        {
            return receipt with { Warnings = lockout.IsEmpty ? null : lockout };
        }

        events.Add(EventTypes.RoleChanged, $"user '{user.Name}' is now {user.Rights()}, and was {before.Rights()}", self.Id.ToString());
        Account[] tokens = [.. Stored.TokensOf(user.Name)];
        ImmutableArray<string> warnings =
        [
            .. lockout,
            .. Listed("the tokens of this user have at most these rights", tokens),
            .. store.StillAccepting("the former role"),
            .. tokens is [] ? [] : Lacking(Feature.TokensOfUsers),
        ];
        return receipt with { Warnings = warnings.IsEmpty ? null : warnings };
    }

    private bool IsLastAdminToExpire(Account user) =>
        user is { Role: Role.Admin, ExpiresAt: not null }
        && Stored.All.Where(other => other.Name != user.Name && other.Role == Role.Admin && KindOf(other) == AccountKind.User)
            .All(other => other.ExpiresAt <= user.ExpiresAt);

    private IEnumerable<string> Lacking(Feature feature) =>
        catalog.Current.Current.Lacking(feature).Select(node => feature.LackOf(node.Value.Name, node.Value.Version));

    private static void CheckCreation(Account account, ApiCaller? caller)
    {
        if (account.Role == Role.Admin && caller is not { UserId: 0 })
        {
            throw Errors.Denied(
                "only root and admins can give the role admin, because it includes the rights of root", "it works with sudo");
        }
    }

    private string LoginPage()
    {
        CatalogSnapshot now = catalog.Current.Current;
        return HttpsSetting.PortOf(now) is { } port
            && now.Gossip.Members.Find(self.Id) is { } member
                ? $"{HttpsSetting.UrlOf(now, now.HostAddressOf(member), port)}/login"
                : throw Errors.Precondition("a user cannot log in, because HTTPS is off", Remedy.ServeHttps);
    }

    private Account Find(AccountKind kind, string name) =>
        Stored.Find(name.Trim()) is { } found && KindOf(found) == kind ? found : throw Errors.NotFound(
        $"{Word(kind)} '{name}' does not exist", kind == AccountKind.User ? Remedy.ListUsers : Remedy.ListTokens);

    private async Task<ChangeReceipt> RemoveUserAsync(string name, bool keepsTokens)
    {
        Account[] tokens = [.. Stored.TokensOf(name)];
        Account? user = tokens.Length > 0 && Stored.Find(name) is not { TokenHash: null } ? null : Find(AccountKind.User, name);

        // The tokens of an earlier user with this name must not return with those of the present one.
        Account[] kept = [.. tokens.Where(token => keepsTokens && (user is null || !Stored.HasLostUser(token)))];
        Account[] ending = [.. tokens.ExceptBy(kept.Select(token => token.Name), token => token.Name)];
        foreach (Account token in kept)
        {
            await KeepAsync(token, user);
        }

        await RemoveAsync(user is null ? ending : [.. ending, user]);

        // Only admins can create tokens.
        IEnumerable<Account> unknown =
            Stored.All.Where(a => user?.Role == Role.Admin && a.TokenHash is not null && Stored.OriginOf(a) is null);
        return Deleted(AccountKind.User, user?.Name ?? name,
        [
            .. Listed("the tokens of this user were deleted too", ending),
            .. Listed("these tokens stay, and now belong to no user", kept),
            .. Listed("these tokens stay, and their creator is not known", unknown),
        ]);
    }

    /// <summary>Separates a token from its user. The rights come first, so that a crash cannot leave it with more of them.</summary>
    private async Task KeepAsync(Account token, Account? user)
    {
        TokenOrigin? origin = Stored.OriginOf(token);
        await store.SetAsync((user is null ? token : token.WithinRightsOf(user)).BoundTo(null));
        if (origin is not null)
        {
            await SetOriginAsync(token, origin with { User = null });
        }
    }

    private Task SetOriginAsync(Account token, TokenOrigin origin) =>
        store.SetAsync(StoredAccounts.OriginSettingOf(token), JsonSerializer.Serialize(origin, AccountJson.Default.TokenOrigin));

    private async Task RemoveAsync(params Account[] accounts)
    {
        foreach (Account account in accounts)
        {
            foreach (string setting in Stored.SettingsOf(account))
            {
                await store.SetAsync(setting, "");
            }

            AccountKind kind = KindOf(account);
            EventType deleted = kind == AccountKind.User ? EventTypes.UserDeleted : EventTypes.TokenDeleted;
            events.Add(deleted, $"{Word(kind)} '{account.Name}' deleted", self.Id.ToString());
        }
    }

    private ChangeReceipt Deleted(AccountKind kind, string name, IEnumerable<string> notes)
    {
        ImmutableArray<string> warnings = [.. notes, .. store.StillAccepting($"the {Word(kind)}")];
        return new ChangeReceipt("deleted", kind.ToString(), name, self.Name) { Warnings = warnings.IsEmpty ? null : warnings };
    }
}
