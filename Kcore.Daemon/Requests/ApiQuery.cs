using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;

namespace Kcore.Daemon.Requests;

/// <summary>Reads flags, and refuses a query that its route would not obey. An ignored <c>dryRun</c> or <c>keepDisk</c> would destroy data.</summary>
internal static class ApiQuery
{
    /// <summary>Returns a parameter that the <see cref="ApiRoute"/> marks as a flag.</summary>
    /// <param name="usual">The result if the query lacks the flag.</param>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static bool Flag(this HttpContext context, string name, bool usual = false) => (string?)context.Request.Query[name] is not { } text
        ? usual
        : BooleanText.Parse(text) ?? throw Refused($"the query parameter '{name}' has the value '{text}'", $"it takes {BooleanText.Accepted}");

    /// <summary>Parses a size. A missing one is 0.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static long Bytes(string name, string? text) => string.IsNullOrEmpty(text) ? 0
        : long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out long bytes) ? bytes
        : throw Refused($"the query parameter '{name}' has the value '{text}'", "it takes a number of bytes");

    /// <summary>Compares the query with the <see cref="ApiRoute"/>, before the request is served or forwarded.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static Task CheckAsync(HttpContext context, RequestDelegate serve)
    {
        if (!context.Request.QueryString.HasValue || ApiRoute.Of(context) is not { } route)
        {
            return serve(context);
        }

        Dictionary<string, StringValues> query = new(StringComparer.Ordinal);
        HashSet<string> given = new(StringComparer.Ordinal);
        foreach ((string name, StringValues values) in context.Request.Query)
        {
            // Ignore case, as the handlers do.
            QueryParameter parameter = route.Query.FirstOrDefault(p => p.Name.Equals(name, StringComparison.OrdinalIgnoreCase)) ?? throw Refused(
                $"{route.Method} {route.Path} has no query parameter '{name}'",
                route.Query.IsEmpty ? "it takes none" : $"it takes {string.Join(", ", route.Query.Select(p => p.Name))}");
            if (values.Count > 1 && !parameter.IsList)
            {
                throw Refused($"the query parameter '{name}' is given {values.Count} times", "it takes one value");
            }

            bool isOff = parameter.IsFlag && !context.Flag(name);
            query[parameter.Name] = !parameter.IsFlag ? values : new StringValues(isOff ? "false" : "true");
            if (!isOff)
            {
                given.Add(parameter.Name);
            }
        }

        foreach ((string parameter, string other) in route.Needs)
        {
            if (given.Contains(parameter) && !given.Contains(other))
            {
                throw Refused($"the query parameter '{parameter}' needs '{other}'", "it has no effect otherwise");
            }
        }

        Replace(context, QueryString.Create(query));
        return serve(context);
    }

    /// <summary>Handlers, and the node to which the request is forwarded, get each parameter in one spelling.</summary>
    private static void Replace(HttpContext context, QueryString query)
    {
        IHttpRequestFeature request = context.Features.GetRequiredFeature<IHttpRequestFeature>();
        request.RawTarget = request.RawTarget.Split('?')[0] + query.Value;
        context.Request.QueryString = query;
    }

    private static RefusedException Refused(string message, string detail) => Errors.Invalid(message, detail, "nothing was changed");
}
