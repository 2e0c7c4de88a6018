using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Storage.Events;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api;

/// <summary>Lets the events that a request causes name its user.</summary>
internal sealed class RequestActors(LocalNode self, EventLog events)
{
    /// <summary>The login id of a process that descends from no login, such as a service (proc(5)).</summary>
    private const uint NoLogin = uint.MaxValue;

    public async Task ServeAsync(HttpContext context, RequestDelegate next)
    {
        HttpRequest request = context.Request;
        if (HttpMethods.IsGet(request.Method) || ApiCaller.Of(context) is not { } caller)
        {
            await next(context);
            return;
        }

        EventActor? actor = caller.ForwardedBy is null ? Local(caller, request.Headers.UserAgent.ToString()) : caller.Actor;
        actor = actor is not null && caller.UserId == ApiCaller.Nobody ? actor with { IsLimited = true } : actor;

        // Routing ignores case and a final slash. Another spelling must not hide the user.
        string[] path = request.Path.StartsWithSegments(Routes.Vms, StringComparison.OrdinalIgnoreCase, out PathString rest)
            ? rest.Value!.TrimEnd('/').Split('/')
            : [];
        (string vm, ImmutableArray<string> types) = path is [_, var name, .. var below]
            ? (name.Split('@')[0], EventsOf(request.Method, [.. below.Select(segment => segment.ToLowerInvariant())]))
            : ("", []);
        using IDisposable onBehalf = events.Actors.Begin(actor, vm, types);
        await next(context);
    }

    /// <summary>Returns the events that the loop of a VM records for a request.</summary>
    /// <param name="below">The segments of the path after the name of the VM.</param>
    private static ImmutableArray<string> EventsOf(string method, string[] below) => (HttpMethods.IsDelete(method), below) switch
    {
        (true, []) => ["VmDeleted"],
        (true, ["disks", _]) => ["VmDiskDetached"],
        (true, ["nics", _]) => ["VmNicDetached"],
        (false, ["nics"]) => ["VmNicAttached"],
        (false, ["rename"]) => ["VmRenamed"],
        (false, ["start"]) => ["VmStarted"],
        (false, ["stop"]) => ["VmStopped", "VmKilled"],
        (false, ["restart"]) => ["VmStopped", "VmKilled", "VmStarted"],
        _ => [],
    };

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
