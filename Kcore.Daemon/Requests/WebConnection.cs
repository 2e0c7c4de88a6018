using System.Net;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Requests;

/// <summary>A feature of each connection from the web process. That process is not trusted, so a request has only the rights of its token.</summary>
internal sealed class WebConnection
{
    /// <summary>The web process appends the address of its client to the header of a reverse proxy.</summary>
    public const string AddressHeader = "X-Forwarded-For";

    /// <summary>Returns the address that has connected to the web process, which a client cannot choose. Loopback for the ordinary socket.</summary>
    public static IPAddress PeerOf(HttpContext context) => context.Features.Get<WebConnection>() is not null
        && IPAddress.TryParse(context.Request.Headers[AddressHeader].ToString().Split(',')[^1].Trim(), out IPAddress? address)
            ? address
            : IPAddress.Loopback;

    /// <summary>Returns the address of the client, for the journal. Only the last address is certain, because a client can send any header.</summary>
    /// <returns>Null if the request has not come by HTTPS.</returns>
    public static string? ClientOf(HttpContext context) => context.Features.Get<WebConnection>() is null
        ? null
        : string.Join(" for ", context.Request.Headers[AddressHeader].ToString().Split(',').Reverse().Take(2)
            .Select(text => IPAddress.TryParse(text.Trim(), out IPAddress? address) ? address : null).OfType<IPAddress>());
}
