using System.Text;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kcore.Daemon.Requests;

/// <summary>Reads requests and writes answers.</summary>
internal static class ApiMessage
{
    public static string Value(HttpContext context, string name) => (string?)context.Request.RouteValues[name] ?? "";

    /// <summary>Returns the metadata of a type of the API.</summary>
    public static JsonTypeInfo<T> JsonOf<T>() => ApiJson.Default.Options.GetTypeInfo<T>();

    /// <exception cref="RefusedException">InvalidArgument: the body is too large.</exception>
    public static async Task<byte[]> BytesAsync(HttpContext context)
    {
        try
        {
            using var body = new MemoryStream();
            await context.Request.Body.CopyToAsync(body, context.RequestAborted);
            return body.ToArray();
        }
        catch (BadHttpRequestException e) when (e.StatusCode == StatusCodes.Status413PayloadTooLarge)
        {
            long? limit = context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize;
            throw Errors.Invalid($"the request is larger than {limit >> 10} KiB");
        }
    }

    /// <param name="usual">Stands for a missing body.</param>
    public static async Task<T> Body<T>(HttpContext context, JsonTypeInfo<T> type, T? usual = null)
        where T : class
    {
        byte[] body = await BytesAsync(context);
        if (body.Length == 0 && usual is not null)
        {
            return usual;
        }

        if (!context.Request.HasJsonContentType())
        {
            throw Errors.Invalid(
                "the request body is not declared as JSON", "the request needs the header Content-Type: application/json");
        }

        try
        {
            return RequestJson.Parse(body, type) ?? throw Errors.Invalid("the request has no body");
        }
        catch (FormatException e)
        {
            throw Errors.Invalid($"the request body is not text: {e.Message}");
        }
    }

    /// <summary>Refuses a body that the route would ignore, such as <c>{"keepDisk": true}</c> for a deletion. Many clients send an empty object.</summary>
    public static async Task RefuseBodyAsync(HttpContext context, RequestDelegate serve)
    {
        if (ApiRoute.Of(context) is { Request: null } route && context.Features.Get<IHttpRequestBodyDetectionFeature>() is { CanHaveBody: true }
            && string.Concat(Encoding.UTF8.GetString(await BytesAsync(context)).Where(c => !char.IsWhiteSpace(c))) is not ("" or "{}" or "null"))
        {
            string takes = route.Query.IsEmpty ? "it has no options" : $"its options are in the query: {string.Join(", ", route.Query.Select(p => p.Name))}";
            throw Errors.Invalid($"{route.Method} {route.Path} takes no request body", takes, "nothing was changed");
        }

        await serve(context);
    }

    /// <summary>Changes the connection from HTTP to another protocol.</summary>
    /// <exception cref="RefusedException">The client has not asked for this protocol.</exception>
    public static async Task<Stream> UpgradeAsync(HttpContext context, string protocol, Remedy? next = null)
    {
        if (context.Features.Get<IHttpUpgradeFeature>() is not { IsUpgradableRequest: true } upgrade || context.Request.Headers.Upgrade != protocol)
        {
            throw Errors.Invalid($"this resource needs a connection that changes to '{protocol}'", next);
        }

        context.Response.Headers.Upgrade = protocol;
        return await upgrade.UpgradeAsync();
    }

    public static Task Reply<T>(HttpContext context, T value, JsonTypeInfo<T> type) => context.Response.WriteAsJsonAsync(value, type);
}
