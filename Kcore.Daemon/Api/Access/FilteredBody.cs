using System.Buffers;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api.Access;

/// <summary>The body of an answer in which each line of JSON passes a filter. An ordinary answer is a single line.</summary>
internal sealed class FilteredBody(HttpResponse response, Stream client, Func<JsonNode, JsonNode?> filter) : Stream
{
    private readonly ArrayBufferWriter<byte> _line = new();

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    public static async Task ServeAsync(HttpContext context, Func<JsonNode, JsonNode?> filter, RequestDelegate serve)
    {
        HttpResponse response = context.Response;
        Stream client = response.Body;
        await using var body = new FilteredBody(response, client, filter);
        response.Body = body;
        response.OnStarting(() =>
        {
            response.ContentLength = null;
            return Task.CompletedTask;
        });
        try
        {
            await serve(context);
            await response.BodyWriter.CompleteAsync();
            await body.SendLineAsync(context.RequestAborted);
        }
        finally
        {
            response.Body = client;
        }
    }

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (buffer.Span.IndexOf((byte)'\n') is >= 0 and var end)
        {
            _line.Write(buffer.Span[..end]);
            await SendLineAsync(cancellationToken);
            buffer = buffer[(end + 1)..];
        }

        _line.Write(buffer.Span);
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task FlushAsync(CancellationToken cancellationToken) => client.FlushAsync(cancellationToken);

    public override void Flush() => throw new NotSupportedException();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    private async Task SendLineAsync(CancellationToken token)
    {
        JsonNode? line = _line.WrittenCount == 0 ? null : JsonNode.Parse(_line.WrittenSpan);
        _line.ResetWrittenCount();
        if (line is not null && (response.StatusCode >= StatusCodes.Status400BadRequest ? line : filter(line)) is { } shown)
        {
            await client.WriteAsync(Encoding.UTF8.GetBytes(shown.ToJsonString() + "\n"), token);
        }
    }
}
