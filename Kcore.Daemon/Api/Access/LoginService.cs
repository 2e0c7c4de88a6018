using System.Data.Common;
using System.Net;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Api.Accounts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Storage.Events;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Access;

/// <summary>Logs users in and out, and sets their passwords. Logins are settings of the cluster, so they are valid on all nodes and need no quorum.</summary>
internal sealed class LoginService(
    LocalNode self, ClusterLoop cluster, CatalogHub catalog, NodeProxy proxy, PasswordChecks passwords, EventLog events,
    CheckedClock time) : IDisposable
{
    private static readonly TimeSpan LoginLife = TimeSpan.FromDays(30), ExtensionInterval = TimeSpan.FromDays(1);

    /// <summary>How long a login waits for the node that redeems its link, and then for the token to reach this node.</summary>
    private static readonly TimeSpan PeerTimeout = TimeSpan.FromSeconds(5);

    private readonly SemaphoreSlim _turn = new(1);

    private StoredAccounts Stored => new(catalog.Current.Current.View);

    /// <summary>Exchanges the code of a link, or a name and a password, for a token.</summary>
    /// <exception cref="RefusedException">InvalidArgument, Unauthenticated, ResourceExhausted or Unavailable.</exception>
    public Task<LoginReply> LoginAsync(LoginRequest request, IPAddress client, CancellationToken token) => request switch
    {
        { Code: { } code, Name: null, Password: null } => UseLinkAsync(code.Trim(), token),
        { Code: null, Name: { } name, Password: { } password } => UsePasswordAsync(name.Trim(), password, client, token),
        _ => throw Errors.Invalid("a login needs either the code of a link, or a name and a password"),
    };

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
        return await InTurnAsync(() => StoreAsync(user.Name, password), token);
    }

    public Task<ChangeReceipt> LogoutAsync(Account user, UserLogin login, CancellationToken token) => InTurnAsync(
        async () =>
        {
            await (login.Link is { } link ? EndAsync(user, link) : SetAsync(StoredAccounts.LoginSettingOf(user, login.Slot), ""));
            events.Add("UserLoggedOut", $"user '{user.Name}' logged out", self.Id.ToString());
            return new ChangeReceipt("logged out", nameof(AccountKind.User), user.Name, self.Name);
        },
        token);

    /// <summary>Moves the end of a login that is in use, at most once a day. It waits for no other change, because the next request tries again.</summary>
    public async Task ExtendAsync(Grant grant)
    {
        DateTimeOffset end = EndFor(grant.Account);
        if (grant.Login is not { } login || end - login.ExpiresAt < ExtensionInterval || !await _turn.WaitAsync(TimeSpan.Zero))
        {
            return;
        }

        try
        {
            string extension = JsonSerializer.Serialize(new LoginExtension(login.TokenHash, end), AccountJson.Default.LoginExtension);
            await SetAsync(StoredAccounts.ExtensionSettingOf(grant.Account, login.Slot), extension);
        }
        catch (Exception e) when (e is RefusedException or IOException or DbException)
        {
            // The login is still valid, so its request must also work on a node that cannot write.
        }
        finally
        {
            _turn.Release();
        }
    }

    public void Dispose() => _turn.Dispose();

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

    private async Task<LoginReply> UseLinkAsync(string code, CancellationToken token)
    {
        NodeId redeemer = RedeemerOf(LinkOf(code).Link);
        if (redeemer == self.Id || await AskAsync(redeemer, code, token) is not { } reply)
        {
            // If two nodes accept a code, both write the same setting. Only one of the logins survives the merge.
            return await InTurnAsync(() => RedeemAsync(code), token);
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

    private async Task<LoginReply> RedeemAsync(string code)
    {
        (Account user, LoginLink link) = LinkOf(code);
        return await BeginAsync(
            user, link.Slot, (hash, end) => JsonSerializer.Serialize(new LoginSession(link.Hash, hash, end), AccountJson.Default.LoginSession));
    }

    private async Task<LoginReply> UsePasswordAsync(string name, string given, IPAddress client, CancellationToken token)
    {
        Account? user = Stored.FindValid(name, time.GetUtcNow());
        PasswordHash? password = user is null ? null : Stored.PasswordOf(user)?.Hash;
        if (!await passwords.VerifyAsync(client, name, given, password, token) || user is null || password is null)
        {
            throw new RefusedException(ErrorCode.Unauthenticated, "the name or the password is wrong");
        }

        return await InTurnAsync(() => BeginAsync(user, Stored.SlotForPasswordLogin(user), Login), token);

        string Login(string hash, DateTimeOffset end) =>
            JsonSerializer.Serialize(new PasswordLogin(password.Salt, hash, end), AccountJson.Default.PasswordLogin);
    }

    /// <param name="setting">Returns the stored text for the hash of a token and its end.</param>
    private async Task<LoginReply> BeginAsync(Account user, int slot, Func<string, DateTimeOffset, string> setting)
    {
        var reply = new LoginReply(StoredAccounts.NewSecret(user.Name), EndFor(user));
        await SetAsync(StoredAccounts.LoginSettingOf(user, slot), setting(StoredAccounts.HashOf(reply.Token), reply.ExpiresAt));
        using IDisposable onBehalf = events.Actors.Begin(new EventActor(user.Name, null, self.Name, "page"), "", []);
        events.Add("UserLoggedIn", $"user '{user.Name}' logged in", self.Id.ToString());
        return reply;
    }

    private async Task<ChangeReceipt> StoreAsync(string name, UserPassword password)
    {
        // The login may have ended while its request waited for the hashes.
        if (Stored.Find(name) is not { } user || !Stored.LoginsOf(user).Any(l => l.TokenHash == password.SetBy))
        {
            throw new RefusedException(ErrorCode.Unauthenticated, "the login has ended");
        }

        // The logins with the former password end with it.
        IEnumerable<LoginLink> used =
            Stored.LoginsOf(user).Where(l => l.TokenHash != password.SetBy).Select(l => l.Link).OfType<LoginLink>();
        foreach (LoginLink other in used.Concat(Stored.OpenLinksOf(user, time.GetUtcNow())))
        {
            await EndAsync(user, other);
        }

        await SetAsync(StoredAccounts.PasswordSettingOf(user), JsonSerializer.Serialize(password, AccountJson.Default.UserPassword));
        events.Add("PasswordChanged", $"user '{user.Name}' has set a password", self.Id.ToString());
        return new ChangeReceipt("set", "Password", user.Name, self.Name);
    }

    /// <summary>The session of a link stays, because it marks the link as used.</summary>
    private Task EndAsync(Account user, LoginLink link) => SetAsync(
        StoredAccounts.LoginSettingOf(user, link.Slot),
        JsonSerializer.Serialize(new LoginSession(link.Hash, null, time.GetUtcNow()), AccountJson.Default.LoginSession));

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
