using System.Buffers;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Requests;

/// <summary>Stands for the body of an answer, and passes on each line of JSON that a handler writes. An ordinary answer is a single line.</summary>
/// <param name="flushed">The stream that is flushed together with this one.</param>
internal sealed class AnswerLines(Func<JsonNode, CancellationToken, ValueTask> take, Stream flushed) : Stream
{
    private readonly ArrayBufferWriter<byte> _line = new();

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    /// <summary>Serves a request, and sends each line of a successful answer through a filter.</summary>
    /// <param name="filter">Returns null to drop a line.</param>
    public static Task FilterAsync(HttpContext context, RequestDelegate serve, Func<JsonNode, JsonNode?> filter)
    {
        Stream client = context.Response.Body;
        return ServeAsync(context, serve, client, (line, token) =>
            (context.Response.StatusCode >= StatusCodes.Status400BadRequest ? line : filter(line)) is { } shown ? SendAsync(client, shown, token) : default);
    }

    /// <summary>Serves a request, and passes each line of its answer to a function instead of the client.</summary>
    public static async Task ServeAsync(
        HttpContext context, RequestDelegate serve, Stream flushed, Func<JsonNode, CancellationToken, ValueTask> take)
    {
        HttpResponse response = context.Response;
        Stream client = response.Body;
        await using var body = new AnswerLines(take, flushed);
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
            await body.EndLineAsync(context.RequestAborted);
        }
        finally
        {
            response.Body = client;
        }
    }

    public static ValueTask SendAsync(Stream client, JsonNode line, CancellationToken token) =>
        client.WriteAsync(Encoding.UTF8.GetBytes(line.ToJsonString() + "\n"), token);

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (buffer.Span.IndexOf((byte)'\n') is >= 0 and var end)
        {
            _line.Write(buffer.Span[..end]);
            await EndLineAsync(cancellationToken);
            buffer = buffer[(end + 1)..];
        }

        _line.Write(buffer.Span);
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task FlushAsync(CancellationToken cancellationToken) => flushed.FlushAsync(cancellationToken);

    public override void Flush() => throw new NotSupportedException();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    private ValueTask EndLineAsync(CancellationToken token)
    {
        JsonNode? line = _line.WrittenCount == 0 ? null : JsonNode.Parse(_line.WrittenSpan);
        _line.ResetWrittenCount();
        return line is null ? default : take(line, token);
    }
}
