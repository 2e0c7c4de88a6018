using System.Collections.Immutable;

namespace Kcore.Web;

/// <summary>The files of the web page, for both of its servers: <c>kctl ui</c> and the web process.</summary>
public static class PageFiles
{
    /// <summary>The terminal creates styles of its own. They cannot load anything from other servers.</summary>
    private const string Policy = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; connect-src 'self'; "
        + "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

    /// <summary>The headers of every answer.</summary>
    public static ImmutableArray<(string Name, string Value)> Headers { get; } =
        [("Content-Security-Policy", Policy), ("X-Content-Type-Options", "nosniff"), ("Referrer-Policy", "no-referrer"), ("Cache-Control", "no-store")];

    /// <returns>Null if the page has no such file.</returns>
    public static Stream? Open(string name) => ScreenFiles.Open(name) ?? typeof(PageFiles).Assembly.GetManifestResourceStream($"ui/{name}");

    public static string MediaTypeOf(string name) => Path.GetExtension(name) switch
    {
        ".html" => "text/html; charset=utf-8",
        ".css" => "text/css; charset=utf-8",
        ".js" => "text/javascript; charset=utf-8",
        ".svg" => "image/svg+xml",
        _ => "application/octet-stream",
    };
}
