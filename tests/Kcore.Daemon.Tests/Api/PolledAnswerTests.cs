using System.IO.Compression;
using System.Text;
using Kcore.Daemon.Api.Web;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Tests.Api;

public sealed class PolledAnswerTests
{
    private static readonly string List = $"[{string.Join(',', Enumerable.Range(0, 1000))}]";

    [Fact]
    public async Task An_answer_is_sent_again_only_if_it_has_changed()
    {
        HttpResponse first = await SendAsync(List);

        HttpResponse same = await SendAsync(List, ("If-None-Match", first.Headers.ETag.ToString()));
        HttpResponse changed = await SendAsync("[]", ("If-None-Match", first.Headers.ETag.ToString()));

        Assert.Equal((200, List), (first.StatusCode, TextOf(first.Body)));
        Assert.Equal((304, ""), (same.StatusCode, TextOf(same.Body)));
        Assert.Equal((200, "[]"), (changed.StatusCode, TextOf(changed.Body)));
    }

    [Theory]
    [InlineData("br, gzip", true)]
    [InlineData("gzip;q=0", false)]
    public async Task Only_a_client_that_accepts_gzip_gets_it(string accepted, bool isPacked)
    {
        HttpResponse response = await SendAsync(List, ("Accept-Encoding", accepted));

        Assert.Equal(isPacked ? "gzip" : "", response.Headers.ContentEncoding.ToString());
        Assert.Equal(List, TextOf(isPacked ? new GZipStream(response.Body, CompressionMode.Decompress) : response.Body));
    }

    private static async Task<HttpResponse> SendAsync(string json, params (string Name, string Value)[] headers)
    {
        var context = new DefaultHttpContext { Response = { Body = new MemoryStream() } };
        Array.ForEach(headers, header => context.Request.Headers[header.Name] = header.Value);
        await PolledAnswer.SendAsync(context, Encoding.UTF8.GetBytes(json));
        context.Response.Body.Position = 0;
        return context.Response;
    }

    private static string TextOf(Stream body)
    {
        using var reader = new StreamReader(body);
        return reader.ReadToEnd();
    }
}
