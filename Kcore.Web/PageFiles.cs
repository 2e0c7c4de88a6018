using System.Collections.Immutable;
using System.IO.Compression;
using System.Net.Http.Headers;

namespace Kcore.Web;

/// <summary>Serves the files of the web UI, for <c>kctl ui</c> and for the web process. They are embedded with gzip compression.</summary>
public static class PageFiles
{
    /// <summary>The terminal creates styles of its own. They cannot load anything from other servers.</summary>
    private const string Policy = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; font-src 'self'; "
        + "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

    /// <summary>The headers of every answer.</summary>
    public static ImmutableArray<(string Name, string Value)> Headers { get; } =
        [("Content-Security-Policy", Policy), ("X-Content-Type-Options", "nosniff"), ("Referrer-Policy", "no-referrer"), ("Cache-Control", "no-store")];

    /// <summary>Answers the request for a file.</summary>
    /// <param name="path">The path below the address of the web UI, without a leading slash.</param>
    /// <param name="acceptEncoding">The header of the request.</param>
    /// <param name="setHeader">Sets or replaces a header of the response.</param>
    /// <returns>False if there is no such file. The response is then unchanged.</returns>
    public static async Task<bool> TryServeAsync(string path, string? acceptEncoding, Action<string, string> setHeader, Stream body, CancellationToken token)
    {
        string name = path is "" or "login" ? "index.html" : path;
        await using Stream? file = typeof(PageFiles).Assembly.GetManifestResourceStream($"ui/{name}");
        if (file is null)
        {
            return false;
        }

        setHeader("Content-Type", MediaTypeOf(name));
        setHeader("Vary", "Accept-Encoding");

        // The names of these files contain a hash of their content.
        if (Path.GetExtension(name) is ".js" or ".css" or ".woff2")
        {
            setHeader("Cache-Control", "private, max-age=31536000, immutable");
        }

        if (AcceptsGzip(acceptEncoding))
        {
            setHeader("Content-Encoding", "gzip");
            await file.CopyToAsync(body, token);
        }
        else
        {
            await using var plain = new GZipStream(file, CompressionMode.Decompress);
            await plain.CopyToAsync(body, token);
        }

        return true;
    }

    public static bool AcceptsGzip(string? header) => (header ?? "").Split(',').Any(item =>
        StringWithQualityHeaderValue.TryParse(item, out StringWithQualityHeaderValue? coding)
        && coding.Quality is null or > 0
        && string.Equals(coding.Value, "gzip", StringComparison.OrdinalIgnoreCase));

    private static string MediaTypeOf(string name) => Path.GetExtension(name) switch
    {
        ".html" => "text/html; charset=utf-8",
        ".css" => "text/css; charset=utf-8",
        ".js" => "text/javascript; charset=utf-8",
        ".txt" => "text/plain; charset=utf-8",
        ".png" => "image/png",
        ".svg" => "image/svg+xml",
        ".woff2" => "font/woff2",
        _ => "application/octet-stream",
    };
}
