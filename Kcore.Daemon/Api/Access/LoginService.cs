using System.Collections.Immutable;
using System.Net;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Api.Web;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Events;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Access;

/// <summary>
/// Logs users in and out, and sets their credentials. Logins are settings of the cluster, so they work on all nodes and need no quorum.
/// </summary>
internal sealed class LoginService(
    LocalNode self, AccountStore store, CatalogHub catalog, NodeProxy proxy, PasswordChecks passwords, EventLog events,
    CodeChecks codes, FailedLogins failures, ClusterLoop cluster, CheckedClock time)
{
    private static readonly TimeSpan LoginLife = TimeSpan.FromDays(30), ExtensionInterval = TimeSpan.FromDays(1);

    /// <summary>How long a login waits for the node that redeems its link, and then for the token to reach this node.</summary>
    private static readonly TimeSpan PeerTimeout = TimeSpan.FromSeconds(5);

    private StoredAccounts Stored => store.Stored;

    /// <summary>Exchanges the code of a link, or a name and a password, for a token.</summary>
    /// <exception cref="RefusedException">InvalidArgument, Unauthenticated, ResourceExhausted or Unavailable.</exception>
    /// <param name="isForwarded">Another node asks to redeem a link, and only that node knows the client.</param>
    public async Task<LoginReply> LoginAsync(LoginRequest request, IPAddress client, bool isForwarded, CancellationToken token)
    {
        LoginReply reply = await (request switch
        {
            { Code: { } code, Name: null, Password: null } => UseLinkAsync(code.Trim(), request.Totp, client, isForwarded, token),
            { Code: null, Name: { } name, Password: { } password } => UsePasswordAsync(name.Trim(), password, request.Totp, client, token),
            _ => throw Errors.Invalid("a login needs either the code of a link, or a name and a password"),
        });
        DateTimeOffset now = time.GetUtcNow();
        if (!isForwarded && Stored.Verify(reply.Token, now) is { Account: var user, Login: { } login })
        {
            string origin = JsonSerializer.Serialize(new LoginOrigin(login.TokenHash, now, $"{client}"), AccountJson.Default.LoginOrigin);
            await store.TrySetAsync(StoredAccounts.OriginSettingOf(user, login.Slot), origin, Timeout.InfiniteTimeSpan);
        }

        return reply;
    }

    public ImmutableArray<LoginInfo> List(Grant? caller) =>
    [
        .. from seen in SeenBy(caller)
           let login = seen.Login
           let origin = Stored.OriginOf(seen.User, login)
           orderby origin?.StartedAt descending
           select new LoginInfo(
               login.Id, seen.User.Name, login.Link is null ? "password" : "link", login.ExpiresAt,
               login.TokenHash == caller?.Login?.TokenHash, origin?.StartedAt, origin?.Address),
    ];

    /// <exception cref="RefusedException">NotFound.</exception>
    public Task<ChangeReceipt> DeleteAsync(Grant? caller, string id, CancellationToken token) => store.InTurnAsync(
        async () =>
        {
            if (SeenBy(caller).FirstOrDefault(s => s.Login.Id.Equals(id.Trim(), StringComparison.OrdinalIgnoreCase))
                is not ({ } user, { } login))
            {
                throw Errors.NotFound($"there is no login with the id '{id}'", Remedy.ListLogins);
            }

            await EndAsync(user, login);
            events.Add(EventTypes.LoginEnded, $"login {login.Id} of user '{user.Name}' was ended", self.Id.ToString());
            ImmutableArray<string> warnings = [.. store.StillAccepting("the login")];
            return new ChangeReceipt("deleted", "Login", login.Id, self.Name) { Warnings = warnings.IsEmpty ? null : warnings };
        },
        token);

    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public TotpOffer OfferTotp(Grant? grant)
    {
        Account user = CheckTotpChange(grant, adds: true).User;
        ClusterRef own = cluster.State.Current.Cluster ?? throw Errors.Precondition("this node is in no cluster yet", Remedy.ShowStatus);
        return TotpSecret.Offer(user.Name, own.Id, PublicUrl.Of(catalog.Current.Current));
    }

    /// <summary>Adds or removes the second factor of the caller, and ends the other logins of this user.</summary>
    /// <inheritdoc cref="SetPasswordAsync" path="/exception"/>
    public async Task<ChangeReceipt> SetTotpAsync(Grant? grant, SetTotpRequest request, IPAddress client, CancellationToken token)
    {
        TotpSecret? wanted = request.Secret is { } key ? TotpSecret.Of(key) : null;
        (Account user, _) = CheckTotpChange(grant, adds: wanted is not null);
        if (!await passwords.VerifyAsync(client, user.Name, request.Password, Stored.PasswordOf(user)?.Hash, token))
        {
            throw Errors.Denied("the password is wrong");
        }

        await codes.UseAsync(user with { Totp = wanted ?? user.Totp }, request.Totp, client, ErrorCode.PermissionDenied, token);
        return await store.InTurnAsync(() => StoreAsync(grant, wanted), token);
    }

    /// <summary>Sets the password of the caller, and ends the other logins and the unused links of this user.</summary>
    /// <exception cref="RefusedException">InvalidArgument, FailedPrecondition, PermissionDenied, ResourceExhausted or Unavailable.</exception>
    public async Task<ChangeReceipt> SetPasswordAsync(Grant? grant, SetPasswordRequest request, IPAddress client, CancellationToken token)
    {
        if (grant is not { Account: var user, Login: { } own } || user.Identity() is not { } identity)
        {
            throw Errors.Precondition("only a user who has logged in over HTTPS has a password");
        }

        PasswordHash.CheckNew(request.Password);
        if ((request.CurrentPassword is not null || !Stored.MayResetPassword(grant))
            && !await passwords.VerifyAsync(client, user.Name, request.CurrentPassword ?? "", Stored.PasswordOf(user)?.Hash, token))
        {
            throw Errors.Denied("the current password is wrong", "a new login link from an admin sets a password without it");
        }

        var password = new UserPassword(identity, await passwords.HashAsync(request.Password, token), own.TokenHash);
        return await store.InTurnAsync(() => StoreAsync(user.Name, password), token);
    }

    public Task<ChangeReceipt> LogoutAsync(Account user, UserLogin login, CancellationToken token) => store.InTurnAsync(
        async () =>
        {
            await EndAsync(user, login);
            events.Add(EventTypes.UserLoggedOut, $"user '{user.Name}' logged out", self.Id.ToString());
            return new ChangeReceipt("logged out", nameof(AccountKind.User), user.Name, self.Name);
        },
        token);

    /// <summary>Moves the end of a login that is in use, at most once a day. It waits for no other change, because the next request tries again.</summary>
    public async Task ExtendAsync(Grant grant)
    {
        DateTimeOffset end = EndFor(grant.Account);
        if (grant.Login is { } login && end - login.ExpiresAt >= ExtensionInterval)
        {
            string extension = JsonSerializer.Serialize(new LoginExtension(login.TokenHash, end), AccountJson.Default.LoginExtension);
            await store.TrySetAsync(StoredAccounts.ExtensionSettingOf(grant.Account, login.Slot), extension, TimeSpan.Zero);
        }
    }

    /// <summary>Admins and the users of the Unix socket see all logins, and other users their own.</summary>
    private IEnumerable<(Account User, UserLogin Login)> SeenBy(Grant? caller) =>
        from user in caller is { Account.Role: not Role.Admin } ? [caller.Account] : Stored.All
        from login in Stored.LoginsOf(user)
        where time.GetUtcNow() < login.ExpiresAt
        select (user, login);

    /// <summary>Reads a user again. The login may have ended while its request waited for a hash.</summary>
    private Account LoggedIn(string name, string tokenHash) =>
        Stored.Find(name) is { } user && Stored.LoginsOf(user).Any(l => l.TokenHash == tokenHash)
            ? user
            : throw new RefusedException(ErrorCode.Unauthenticated, "the login has ended");

    private (Account User, UserLogin Own) CheckTotpChange(Grant? grant, bool adds)
    {
        UserLogin own = grant?.Login ?? throw Errors.Precondition("only a user who has logged in over HTTPS can have a second factor");
        Account user = LoggedIn(grant.Account.Name, own.TokenHash);
        if (adds == (user.Totp is not null))
        {
            throw Errors.Precondition($"user '{user.Name}' has {(adds ? "a second factor already" : "no second factor")}");
        }

        // A node that is cut off would accept the password alone. On that node, the change could undo a deletion or a change of the role.
        string[] silent = [.. store.SilentNodes];
        if (silent is [])
        {
            return (user, own);
        }

        string cause = $"all nodes must learn of this change, but node {silent[0]} does not answer";
        if (!adds || !Stored.RequiresTotp)
        {
            throw Errors.Precondition(cause, Remedy.ListNodes);
        }

        // The user can do nothing else, so a dead node must not prevent the setup. A node that is cut off still refuses it.
        int alive = catalog.Current.Current.Gossip.Members.Members.Count(m => m.Status == MemberStatus.Alive);
        return alive > silent.Length ? (user, own) : throw Errors.Precondition(
            cause, Remedy.Run("kctl set cluster --require-totp off"), "root or an admin can lift the requirement of a second factor");
    }

    private DateTimeOffset EndFor(Account user) => user.Within(time.GetUtcNow() + LoginLife);

    private (Account User, LoginLink Link) LinkOf(string code) => Stored.UnusedLink(code, time.GetUtcNow()) ?? throw new RefusedException(
        ErrorCode.Unauthenticated,
        "this login link is unknown, was used already, or has expired",
        ["a newer link or a new password also ends a link", "an admin creates another one with kctl create user"]);

    /// <summary>Nodes that agree on who is alive choose the same node, so only one of them accepts a code.</summary>
    private NodeId RedeemerOf(LoginLink link)
    {
        NodeId[] alive = [.. catalog.Current.Current.Gossip.Members.Members.Where(m => m.Status == MemberStatus.Alive).Select(m => m.Id), self.Id];
        return NodeId.TryParse(link.Node, out NodeId issuer) && alive.Contains(issuer) ? issuer : alive.MinBy(id => id.Value);
    }

    private async Task<LoginReply> UseLinkAsync(string code, string? totp, IPAddress client, bool isForwarded, CancellationToken token)
    {
        if (!isForwarded && Stored.UnusedLink(code, time.GetUtcNow()) is null)
        {
            failures.Add(Credential.Link, Stored.NamedIn(code, time.GetUtcNow())?.Name, client);
        }

        (Account user, LoginLink link) = LinkOf(code);
        await codes.UseAsync(user, totp, client, ErrorCode.Unauthenticated, token);

        // Another node would ask for the second factor again, but its code works once.
        NodeId redeemer = user.Totp is null ? RedeemerOf(link) : self.Id;
        if (redeemer == self.Id || await AskAsync(redeemer, code, token) is not { } reply)
        {
            // If two nodes accept a code, both write the same setting. Only one of the logins survives the merge.
            return await store.InTurnAsync(() => RedeemAsync(user, code), token);
        }

        await catalog.Current.WhenAsync(s => new StoredAccounts(s.View).Verify(reply.Token, time.GetUtcNow()) is not null, PeerTimeout, time, token);
        return reply;
    }

    /// <returns>Null if the node does not answer.</returns>
    private async Task<LoginReply?> AskAsync(NodeId node, string code, CancellationToken token)
    {
        using var timeout = new CancellationTokenSource(PeerTimeout, time);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(token, timeout.Token);
        try
        {
            return await proxy.SendAsync(
                node, HttpMethod.Post, Routes.Login, new LoginRequest(code), ApiJson.Default.LoginRequest, ApiJson.Default.LoginReply, null, ended.Token);
        }
        catch (Exception e) when (e is OperationCanceledException or RefusedException { Problem.Code: ErrorCode.Unavailable })
        {
            token.ThrowIfCancellationRequested();
            return null;
        }
    }

    private async Task<LoginReply> RedeemAsync(Account user, string code)
    {
        LoginLink link = LinkOf(code).Link;
        return await BeginAsync(
            user, link.Slot, (hash, end) => JsonSerializer.Serialize(new LoginSession(link.Hash, hash, end), AccountJson.Default.LoginSession));
    }

    private async Task<LoginReply> UsePasswordAsync(string name, string given, string? totp, IPAddress client, CancellationToken token)
    {
        Account? user = Stored.FindValid(name, time.GetUtcNow());
        PasswordHash? password = user is null ? null : Stored.PasswordOf(user)?.Hash;
        if (!await passwords.VerifyAsync(client, name, given, password, token) || user is null || password is null)
        {
            throw new RefusedException(ErrorCode.Unauthenticated, "the name or the password is wrong");
        }

        await codes.UseAsync(user, totp, client, ErrorCode.Unauthenticated, token);
        return await store.InTurnAsync(() => BeginAsync(user, Stored.SlotForPasswordLogin(user), Login), token);

        string Login(string hash, DateTimeOffset end) =>
            JsonSerializer.Serialize(new PasswordLogin(password.Salt, hash, end), AccountJson.Default.PasswordLogin);
    }

    /// <param name="setting">Returns the stored text for the hash of a token and its end.</param>
    private async Task<LoginReply> BeginAsync(Account user, int slot, Func<string, DateTimeOffset, string> setting)
    {
        if (Stored.Find(user.Name)?.Totp != user.Totp)
        {
            throw new RefusedException(ErrorCode.Unauthenticated, "the second factor was changed during the login");
        }

        var reply = new LoginReply(StoredAccounts.NewSecret(user.Name), EndFor(user));
        await store.SetAsync(StoredAccounts.LoginSettingOf(user, slot), setting(StoredAccounts.HashOf(reply.Token), reply.ExpiresAt));
        using IDisposable onBehalf = events.Actors.Begin(new EventActor(user.Name, null, self.Name, "page"), "", []);
        events.Add(EventTypes.UserLoggedIn, $"user '{user.Name}' logged in", self.Id.ToString());
        return reply;
    }

    private async Task<ChangeReceipt> StoreAsync(string name, UserPassword password)
    {
        Account user = LoggedIn(name, password.SetBy);

        // The logins with the former password end with it.
        IEnumerable<LoginLink> used =
            Stored.LoginsOf(user).Where(l => l.TokenHash != password.SetBy).Select(l => l.Link).OfType<LoginLink>();
        foreach (LoginLink other in used.Concat(Stored.OpenLinksOf(user, time.GetUtcNow())))
        {
            await EndAsync(user, other);
        }

        await store.SetAsync(StoredAccounts.PasswordSettingOf(user), JsonSerializer.Serialize(password, AccountJson.Default.UserPassword));
        events.Add(EventTypes.PasswordChanged, $"user '{user.Name}' has set a password", self.Id.ToString());
        return new ChangeReceipt("set", "Password", user.Name, self.Name);
    }

    private async Task<ChangeReceipt> StoreAsync(Grant? grant, TotpSecret? wanted)
    {
        (Account user, UserLogin own) = CheckTotpChange(grant, adds: wanted is not null);
        foreach (UserLogin other in Stored.LoginsOf(user).Where(l => l.TokenHash != own.TokenHash))
        {
            await EndAsync(user, other);
        }

        await store.SetAsync(LoggedIn(user.Name, own.TokenHash) with { Totp = wanted });
        string verb = wanted is null ? "removed" : "added", text = $"user '{user.Name}' has {verb} the second factor";
        events.Add(wanted is null ? EventTypes.SecondFactorRemoved : EventTypes.SecondFactorAdded, text, self.Id.ToString());
        return new ChangeReceipt(verb, "SecondFactor", user.Name, self.Name);
    }

    private Task EndAsync(Account user, UserLogin login) =>
        login.Link is { } link ? EndAsync(user, link) : store.SetAsync(StoredAccounts.LoginSettingOf(user, login.Slot), "");

    /// <summary>The session of a link stays, because it marks the link as used.</summary>
    private Task EndAsync(Account user, LoginLink link) => store.SetAsync(
        StoredAccounts.LoginSettingOf(user, link.Slot),
        JsonSerializer.Serialize(new LoginSession(link.Hash, null, time.GetUtcNow()), AccountJson.Default.LoginSession));
}
