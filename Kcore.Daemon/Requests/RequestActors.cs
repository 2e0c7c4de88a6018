using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Programs;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Requests;

/// <summary>Lets the events that a request causes name its user.</summary>
internal sealed class RequestActors(LocalNode self, EventLog events)
{
    /// <summary>The login id of a process that descends from no login, such as a service (proc(5)).</summary>
    private const uint NoLogin = uint.MaxValue;

    public async Task ServeAsync(HttpContext context, RequestDelegate next)
    {
        HttpRequest request = context.Request;
        ImmutableArray<EventType> caused = ApiRoute.Of(context)?.Events ?? [];

        // A read has a user only if it is a download. Those of the daemon's jobs have events of their own.
        if (ApiCaller.Of(context) is not { } caller || (HttpMethods.IsGet(request.Method) && (caused.IsEmpty || caller.Job is not null)))
        {
            await next(context);
            return;
        }

        EventActor? actor = caller.ForwardedBy is null ? Local(caller, request.Headers.UserAgent.ToString()) : caller.Actor;
        actor = actor is not null && caller.UserId == ApiCaller.Nobody ? actor with { IsLimited = true } : actor;

        using IDisposable onBehalf = events.Actors.Begin(actor, ApiMessage.Value(context, "name").Split('@')[0], caused);
        await next(context);
    }

    private EventActor Local(ApiCaller caller, string client) => caller.Job?.Actor ?? new(
        caller.Grant?.Account.Name ?? SystemUser.NameOf(caller.UserId),
        caller.ProcessId is { } pid && LoginOf(pid) is not NoLogin and var login && login != caller.UserId ? SystemUser.NameOf(login) : null,
        self.Name,
        client switch { "kctl" => "kctl", "kctl-ui" => "page", _ => "api" });

    private static uint LoginOf(int process)
    {
        try
        {
            string text = File.ReadAllText(string.Create(CultureInfo.InvariantCulture, $"/proc/{process}/loginuid"));
            return uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out uint login) ? login : NoLogin;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The process has ended, or the kernel has no audit support.
            return NoLogin;
        }
    }
}
