using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using static Kcore.Daemon.Api.ApiMessage;

namespace Kcore.Daemon.Api.Access;

/// <summary>Serves the routes of users, tokens and logins, and the description of the API.</summary>
internal sealed class AccessEndpoints(LocalNode self, AccountService accounts) : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes)
    {
        Map(routes, Routes.Users, AccountKind.User);
        Map(routes, Routes.Tokens, AccountKind.Token);
        routes.MapPost(
            Routes.Login, Serve(ApiJson.Default.LoginRequest, ApiJson.Default.LoginReply, (_, request, token) => accounts.LoginAsync(request, token)));
        routes.MapPost(Routes.Logout, Serve(ApiJson.Default.ChangeReceipt, (context, token) => accounts.LogoutAsync(
            ApiCaller.Of(context)?.Grant ?? throw new RefusedException(ErrorCode.FailedPrecondition, "the request has no token to revoke"), token)));
        routes.MapGet(Routes.WhoAmI, context => Reply(context, Describe(ApiCaller.Of(context)), ApiJson.Default.AccountInfo));
        routes.MapGet(Routes.OpenApi, context =>
        {
            context.Response.ContentType = "application/json";
            return context.Response.WriteAsync(OpenApiDocument.Create(self.Version).ToJsonString(), context.RequestAborted);
        });
    }

    private static AccountInfo Describe(ApiCaller? caller) => caller?.Grant is { } grant
        ? grant.Account.Describe() with { ExpiresAt = grant.ExpiresAt }
        : new AccountInfo(SystemUser.NameOf(caller?.UserId ?? ApiCaller.Nobody), Account.NameOf(Role.Admin), null, null);

    private void Map(IEndpointRouteBuilder routes, string path, AccountKind kind)
    {
        routes.MapGet(path, context => Reply(context, accounts.List(kind), ApiJson.Default.ImmutableArrayAccountInfo));
        routes.MapPost(path, Serve(ApiJson.Default.CreateAccountRequest, ApiJson.Default.AccountReceipt, (context, request, token) =>
            accounts.CreateAsync(kind, request, ApiCaller.Of(context), token)));
        routes.MapDelete(
            path + "/{name}", Serve(ApiJson.Default.ChangeReceipt, (context, token) => accounts.DeleteAsync(kind, Value(context, "name"), token)));
    }
}
