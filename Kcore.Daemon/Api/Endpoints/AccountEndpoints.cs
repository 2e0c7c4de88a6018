using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Api.Access;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Requests;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of users, tokens and logins.</summary>
internal sealed class AccountEndpoints(AccountService accounts, LoginService logins) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Post<LoginRequest, LoginReply>(Anybody, "/v1/login", "logIn", "Exchanges the code of a login link, or a name and a password, for a token.")
            .Answers((call, request) =>
                logins.LoginAsync(request, WebConnection.PeerOf(call.Http), call.Caller?.ForwardedBy is not null, call.Token))
            .Shows(Shown.All),
        Get<ImmutableArray<LoginInfo>>(Viewer, "/v1/logins", "listLogins", "Lists the caller's logins, or all for an admin.")
            .Answers(call => logins.List(call.Caller?.Grant)).Shows(Shown.All),
        Delete<ChangeReceipt>(Viewer, "/v1/logins/{id}", "deleteLogin", "Ends a login. Only an admin can end those of others.")
            .Answers(call => logins.DeleteAsync(call.Caller?.Grant, call.Value("id"), call.Token))
            .Shows(Shown.All) with { Revokes = true },
        Post<TotpOffer>(Viewer, "/v1/totp/offer", "offerTotp", "Returns a new secret for a second factor, and changes nothing.")
            .Answers(call => logins.OfferTotp(call.Caller?.Grant)).Shows(Shown.All) with { IsForSetup = true },
        Post<SetTotpRequest, ChangeReceipt>(Viewer, "/v1/totp", "setTotp",
            "Adds the second factor of the caller, or removes it if `secret` is missing. The user's other logins end.")
            .Answers((call, request) => logins.SetTotpAsync(call.Caller?.Grant, request, WebConnection.PeerOf(call.Http), call.Token))
            .Shows(Shown.All) with { IsForSetup = true },
        Post<SetPasswordRequest, ChangeReceipt>(Viewer, "/v1/password", "setPassword", "Sets the password of the caller, and ends the user's other logins.")
            .Answers((call, request) => logins.SetPasswordAsync(call.Caller?.Grant, request, WebConnection.PeerOf(call.Http), call.Token))
            .Shows(Shown.All) with { IsForSetup = true },
        Post<ChangeReceipt>(Viewer, "/v1/logout", "logOut", "Revokes the token of the request.")
            .Answers(call => LogoutAsync(GrantOf(call), call.Token)).Shows(Shown.All) with { Revokes = true, IsForSetup = true },
        Get<AccountInfo>(Viewer, "/v1/whoami", "whoAmI", "Returns name, role and VMs of the caller. `operations` lists what the role allows.")
            .Answers(call => Describe(call.Caller) with { Operations = RouteTable.OperationsOf(call) })
            .Shows(Shown.All) with { IsForSetup = true },
        Get<ImmutableArray<AccountInfo>>(Admin, "/v1/users", "listUsers", "Lists the users.")
            .Answers(_ => accounts.List(AccountKind.User)),
        Post<CreateAccountRequest, AccountReceipt>(Admin, "/v1/users", "createUser", "Creates a user, or another login link for one.")
            .Answers((call, request) => accounts.CreateAsync(AccountKind.User, request, call.Caller, call.Token)),
        Patch<SetUserRequest, ChangeReceipt>(Admin, "/v1/users/{name}", "setUser", "Changes a user's role, or resets the second factor.")
            .Answers((call, request) => accounts.SetUserAsync(call.Name, request, call.Caller, call.Token)) with { Revokes = true },
        Delete<ChangeReceipt>(Admin, "/v1/users/{name}?tokens!&keepTokens!", "deleteUser",
            "Deletes a user with all links, logins and tokens. With `keepTokens` or `tokens=false`, the tokens stay without a user.")
            .Answers(call => accounts.DeleteUserAsync(call.Name, KeepsTokens(call), call.Token)) with { Revokes = true },
        Get<ImmutableArray<AccountInfo>>(Admin, "/v1/tokens", "listTokens", "Lists the tokens, without their secrets.")
            .Answers(_ => accounts.List(AccountKind.Token)),
        Post<CreateAccountRequest, AccountReceipt>(Admin, "/v1/tokens", "createToken", "Creates a token.")
            .Answers((call, request) => accounts.CreateAsync(AccountKind.Token, request, call.Caller, call.Token)),
        Patch<RenewTokenRequest, ChangeReceipt>(Admin, "/v1/tokens/{name}", "renewToken", "Gives a token another end. Its secret stays the same.")
            .Answers((call, request) => accounts.RenewAsync(call.Name, request, call.Caller, call.Token)),
        Delete<ChangeReceipt>(Admin, "/v1/tokens/{name}", "deleteToken", "Revokes a token.")
            .Answers(call => accounts.DeleteTokenAsync(call.Name, call.Token)) with { Revokes = true },
    ];

    private static bool KeepsTokens(ApiCall call)
    {
        bool keeps = call.Flag("keepTokens", usual: !call.Flag("tokens", usual: true));
        return keeps == call.Flag("tokens", usual: !keeps)
            ? throw Errors.Invalid("the tokens cannot be both kept and deleted", Remedy.Run("kctl delete user --help"))
            : keeps;
    }

    private static Grant GrantOf(ApiCall call) =>
        call.Caller?.Grant ?? throw Errors.Precondition("the request has no token to revoke");

    private Task<ChangeReceipt> LogoutAsync(Grant grant, CancellationToken token) =>
        grant.Login is { } login ? logins.LogoutAsync(grant.Account, login, token) : accounts.DeleteTokenAsync(grant.Account.Name, token);

    private AccountInfo Describe(ApiCaller? caller) => caller?.Grant is { } grant
        ? accounts.Describe(grant)
        : new AccountInfo(SystemUser.NameOf(caller?.UserId ?? ApiCaller.Nobody), Account.NameOf(Role.Admin), null, null);
}
