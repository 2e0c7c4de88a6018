using System.IO.Compression;
using System.Security.Cryptography;
using Kcore.Web;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;

namespace Kcore.Daemon.Api.Web;

/// <summary>Saves bandwidth for clients that read the same JSON again and again (RFC 9110, sections 8.4 and 13.1.2).</summary>
internal static class PolledAnswer
{
    /// <summary>A shorter answer fits into one packet anyway.</summary>
    private const int CompressedBytesMin = 1200;

    /// <summary>The answer must be complete without a wait, which excludes followed events and lines of progress.</summary>
    public static bool Applies(HttpRequest request, HttpResponseMessage answer) =>
        HttpMethods.IsGet(request.Method) && answer is { StatusCode: System.Net.HttpStatusCode.OK }
        && answer.Content.Headers.ContentType?.MediaType == "application/json";

    public static async Task SendAsync(HttpContext context, byte[] json)
    {
        HttpResponse response = context.Response;
        var tag = new EntityTagHeaderValue($"\"{Convert.ToHexStringLower(SHA256.HashData(json), 0, 16)}\"", isWeak: true);
        response.Headers.ETag = tag.ToString();
        if (context.Request.GetTypedHeaders().IfNoneMatch.Any(known => known.Compare(tag, useStrongComparison: false)))
        {
            response.StatusCode = StatusCodes.Status304NotModified;
            return;
        }

        if (json.Length < CompressedBytesMin || !PageFiles.AcceptsGzip(context.Request.Headers.AcceptEncoding))
        {
            await response.Body.WriteAsync(json, context.RequestAborted);
            return;
        }

        response.Headers.ContentEncoding = "gzip";
        await using var packed = new GZipStream(response.Body, new ZLibCompressionOptions { CompressionLevel = 2 }, leaveOpen: true);
        await packed.WriteAsync(json, context.RequestAborted);
    }
}
