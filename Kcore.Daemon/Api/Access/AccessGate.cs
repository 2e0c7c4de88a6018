using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kcore.Daemon.Api.Access;

/// <summary>
/// Checks each request that has a token or comes from the web process. The node that receives a request decides before it forwards anything, and filters the
/// answer. Other nodes trust it, because a node has the cluster key anyway.
/// </summary>
internal sealed class AccessGate(
    CatalogHub catalog, LoginService logins, NamedObjects objects, DiskLists disks, TransferWorkers workers, CheckedClock time)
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
                if (ApiRoute.Of(context)?.Request == typeof(CreateVmRequest))
                {
                    return CreateForJobAsync(context, actor.User, job, serve);
                }
            }

            return serve(context);
        }

        ApiRoute? route = ApiRoute.Of(context);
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

        return ServeAsync(context, grant, route ?? throw RouteTable.NoSuchResource(), serve);
    }

    private static string TokenOf(HttpContext context) =>
        context.Request.Headers.Authorization is [{ } header] && header.StartsWith(Scheme + " ", StringComparison.OrdinalIgnoreCase)
            ? header[Scheme.Length..].Trim()
            : "";

    /// <summary>Otherwise the entries of other teams would fill the limit of a list, before the filter removes them.</summary>
    private static void SelectOwnVms(HttpRequest request, Account account, ApiRoute route)
    {
        if (account.Vms is null || request.Query.ContainsKey(ApiRoute.VmPatterns) || route.Query.All(p => p.Name != ApiRoute.VmPatterns))
        {
            return;
        }

        request.QueryString =
            account.Vms.Value.Aggregate(request.QueryString, (query, pattern) => query.Add(ApiRoute.VmPatterns, pattern));
    }

    private static async Task CreateForJobAsync(HttpContext context, string user, JobGrant job, RequestDelegate serve)
    {
        AccessRules.CheckJob(user, RequestJson.Parse(await KeepBodyAsync(context), ApiJson.Default.CreateVmRequest), job.ChangesNetworks);
        await serve(context);
    }

    /// <summary>Returns the body of a request, which the handler can then read again.</summary>
    private static async Task<byte[]> KeepBodyAsync(HttpContext context)
    {
        byte[] body = await ApiMessage.BytesAsync(context);
        context.Request.Body = new MemoryStream(body);
        return body;
    }

    private Grant? Verify(string secret, CatalogSnapshot now) => new StoredAccounts(now.View).Verify(secret, time.GetUtcNow());

    private async Task ServeAsync(HttpContext context, Grant grant, ApiRoute route, RequestDelegate serve)
    {
        Account account = grant.Account;
        if (route.AwaitsTotp(grant))
        {
            Problem denial = Errors.Denied(
                $"user '{account.Name}' has no second factor, which this cluster requires", "open the web UI to set it up").Problem;
            throw new RefusedException(denial with { Reason = Reasons.TotpNotSetUp });
        }

        await logins.ExtendAsync(grant);
        using var served = new CancellationTokenSource();
        Task watch = route.Revokes ? Task.CompletedTask : AbortWhenInvalidAsync(context, route, account.Rights(), served.Token);
        try
        {
            if (account.Role != Role.Admin)
            {
                await CheckAsync(context, account, route);
                SelectOwnVms(context.Request, account, route);
            }

            await (account.Role != Role.Admin && route.Filter is { } filter && filter != Shown.All
                ? AnswerLines.FilterAsync(context, serve, line => filter(new Sight(account, catalog.Current.Current.View), line))
                : serve(context));
        }
        finally
        {
            // Wait for the end, because the server reuses the context for another request.
            await served.CancelAsync();
            await watch.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task CheckAsync(HttpContext context, Account account, ApiRoute route)
    {
        var call = new ApiCall(context);
        var rules = new AccessRules(account);
        rules.CheckRoute(route, context.Request);
        object? body = route.Request is { } type ? AccessRules.Parse(type, await KeepBodyAsync(context)) : null;
        if (body is CreateVmRequest { Name: { } vm } && call.Flag("update") && account.Covers(vm.Trim()))
        {
            rules = new AccessRules(account, await objects.FindVmAsync(vm.Trim(), call.Token));
        }
        else if (body is SetVmRequest { InheritedGroups: not null })
        {
            rules = new AccessRules(account, await objects.FindVmAsync(call.Name, call.Token));
        }

        rules.Check(body);
        if (route.Path == Routes.Tasks + "/{id}")
        {
            rules.CheckTask(await objects.FindTaskAsync(call.Value("id"), call.Token));
        }

        string? kept = route.Path == Routes.KeptDisks + "/{disk}" ? call.Value("disk") : (body as AttachDiskRequest)?.From;
        if (account.Vms is not null && !string.IsNullOrWhiteSpace(kept))
        {
            rules.CheckKeptDisk(kept, await disks.KeptAsync(kept, call.Caller, call.Token));
        }
    }

    /// <summary>Also ends the request if the rights of its user change, or if the user must add a second factor.</summary>
    private async Task AbortWhenInvalidAsync(HttpContext context, ApiRoute route, string rights, CancellationToken served)
    {
        string secret = TokenOf(context);
        while (Valid(catalog.Current.Current) is { } grant)
        {
            long ticks = Math.Clamp((grant.ExpiresAt - time.GetUtcNow()).Ticks, TimeSpan.TicksPerMillisecond, ClockCheck.Ticks);
            await catalog.Current.WhenAsync(now => Valid(now) is null, TimeSpan.FromTicks(ticks), time, served);
        }

        context.Abort();

        Grant? Valid(CatalogSnapshot now) =>
            Verify(secret, now) is { } found && found.Account.Rights() == rights && !route.AwaitsTotp(found) ? found : null;
    }
}
