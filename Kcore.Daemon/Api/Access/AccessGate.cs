using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tasks;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kcore.Daemon.Api.Access;

/// <summary>
/// Checks each request that has a token or comes from the web process. The node that receives a request decides before it forwards anything, and filters the
/// answer. Other nodes trust it, because a node has the cluster key anyway.
/// </summary>
internal sealed class AccessGate(CatalogHub catalog, TaskBoard tasks, TargetNode target, NodeProxy proxy, TransferWorkers workers, TimeProvider time)
{
    private const string Scheme = "Bearer";
    private const int LoginBytes = 1024;

    /// <summary>Expiry follows the wall clock, which can jump.</summary>
    private static readonly TimeSpan ClockCheck = TimeSpan.FromMinutes(1);

    /// <summary>Replaces the caller of the connection with the owner of the token, for this request.</summary>
    public Task IdentifyAsync(HttpContext context, RequestDelegate serve)
    {
        bool isFromWeb = context.Features.Get<WebConnection>() is not null;
        if (!isFromWeb && workers.GrantOf(TokenOf(context)) is { } job)
        {
            context.Features.Set(ApiCaller.WithJob(job));
        }
        else if (isFromWeb || context.Request.Headers.Authorization.Count > 0)
        {
            context.Features.Set(ApiCaller.WithToken(Verify(TokenOf(context), catalog.Current.Current)));
        }

        return serve(context);
    }

    /// <exception cref="RefusedException">Unauthenticated, PermissionDenied, or NotFound for a route that is not in the <see cref="RouteTable"/>.</exception>
    public Task AuthoriseAsync(HttpContext context, RequestDelegate serve)
    {
        ApiCaller? caller = ApiCaller.Of(context);
        if (caller is null or { Grant: null, IsAnonymous: false })
        {
            if (caller?.Job is { Actor: { IsLimited: true } actor } job)
            {
                AccessRules.CheckJob(actor.User, job.Vms, context.Request);
                if (RouteTable.Find(context)?.Request == typeof(CreateVmRequest))
                {
                    return CreateForJobAsync(context, actor.User, serve);
                }
            }

            return serve(context);
        }

        ApiRoute? route = RouteTable.Find(context);
        if (route is { Audience: Audience.Anybody })
        {
            context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = LoginBytes;
            return serve(context);
        }

        if (caller.Grant is not { } grant)
        {
            context.Response.Headers.WWWAuthenticate = Scheme;
            throw new RefusedException(
                ErrorCode.Unauthenticated, "the request has no valid token", ["it is missing, has expired, or was revoked", "an admin can create a new one"]);
        }

        return ServeAsync(context, grant.Account, route ?? throw ApiServer.NoSuchResource(), serve);
    }

    private static string TokenOf(HttpContext context) =>
        context.Request.Headers.Authorization is [{ } header] && header.StartsWith(Scheme + " ", StringComparison.OrdinalIgnoreCase)
            ? header[Scheme.Length..].Trim()
            : "";

    private static async Task CreateForJobAsync(HttpContext context, string user, RequestDelegate serve)
    {
        AccessRules.CheckJob(user, RequestJson.Parse(await KeepBodyAsync(context), ApiJson.Default.CreateVmRequest));
        await serve(context);
    }

    /// <summary>Returns the body of a request, which the handler can then read again.</summary>
    private static async Task<byte[]> KeepBodyAsync(HttpContext context)
    {
        using var buffer = new MemoryStream();
        await context.Request.Body.CopyToAsync(buffer, context.RequestAborted);
        byte[] body = buffer.ToArray();
        context.Request.Body = new MemoryStream(body);
        return body;
    }

    private Grant? Verify(string secret, CatalogSnapshot now) => new StoredAccounts(now.View).Verify(secret, time.GetUtcNow());

    private async Task ServeAsync(HttpContext context, Account account, ApiRoute route, RequestDelegate serve)
    {
        using var served = new CancellationTokenSource();
        Task watch = route.Revokes ? Task.CompletedTask : AbortWhenInvalidAsync(context, served.Token);
        try
        {
            if (account.Role != Role.Admin)
            {
                await CheckAsync(context, new AccessRules(account), route);
            }

            await (AnswerFilter.For(account, route.Answer) is { } filter ? FilteredBody.ServeAsync(context, filter, serve) : serve(context));
        }
        finally
        {
            // Wait for the end, because the server reuses the context for another request.
            await served.CancelAsync();
            await watch.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task CheckAsync(HttpContext context, AccessRules rules, ApiRoute route)
    {
        rules.CheckRoute(route, context.Request);
        if (route.Path == Routes.Tasks + "/{id}")
        {
            rules.CheckTask(await FindTaskAsync(ApiMessage.Value(context, "id"), context.RequestAborted));
        }

        if (route.Request is { } type)
        {
            rules.CheckBody(type, await KeepBodyAsync(context));
        }
    }

    private async Task<TaskInfo> FindTaskAsync(string id, CancellationToken token)
    {
        if (target.Other(TaskBoard.NodeIn(id)) is not { } node)
        {
            return tasks.Find(id).Info;
        }

        TaskReport report = await proxy.SendAsync(node, HttpMethod.Get, Routes.Tasks + "?local=true", null, ApiJson.Default.TaskReport, null, token);
        return report.Tasks.FirstOrDefault(t => string.Equals(t.Id, id, StringComparison.OrdinalIgnoreCase))
            ?? throw new RefusedException(ErrorCode.NotFound, $"task '{id}' does not exist", next: "kctl get tasks");
    }

    private async Task AbortWhenInvalidAsync(HttpContext context, CancellationToken served)
    {
        string secret = TokenOf(context);
        while (Verify(secret, catalog.Current.Current) is { } grant)
        {
            long ticks = Math.Clamp((grant.ExpiresAt - time.GetUtcNow()).Ticks, TimeSpan.TicksPerMillisecond, ClockCheck.Ticks);
            await catalog.Current.WhenAsync(now => Verify(secret, now) is null, TimeSpan.FromTicks(ticks), time, served);
        }

        context.Abort();
    }
}
