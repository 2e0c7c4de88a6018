using System.Globalization;
using System.Text;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Peers.Forwarding;

namespace Kcore.Bench.Bystander;

/// <summary>Answers the HTTP requests of the real node. It would otherwise repeat them several times a second.</summary>
internal static class ForwardedApi
{
    private const string LengthHeader = "Content-Length:";

    /// <summary>Accepts events for the timeline, and knows no other route. The clock check reads only the date.</summary>
    /// <returns>The method and the route of the request.</returns>
    public static async Task<string> AnswerAsync(Stream tls, CancellationToken token)
    {
        await StreamFrame.WriteAsync(tls, new StreamFrame(StreamKind.Api, true, new ForwardReply(null).Encode()), token);
        using var reader = new StreamReader(tls, Encoding.Latin1, leaveOpen: true);
        string[] request = (await ReadLineAsync(reader, token)).Split(' ', '?');
        await SkipRestAsync(reader, token);

        string route = string.Join('/', request[1].Split('/').Take(3));
        bool isTimeline = route == "/v1/timeline-nodes";
        string status = isTimeline ? "200 OK" : "404 Not Found";
        string body = isTimeline ? JsonSerializer.Serialize(new EventReport([], []), ApiJson.Default.EventReport) : "";
        string headers = $"Date: {TimeProvider.System.GetUtcNow():R}\r\nContent-Type: application/json\r\n{LengthHeader} {body.Length}";
        string answer = $"HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}";
        await tls.WriteAsync(Encoding.ASCII.GetBytes(answer), token);
        return $"{request[0]} {route}";
    }

    private static async Task SkipRestAsync(StreamReader reader, CancellationToken token)
    {
        int length = 0;
        bool isChunked = false;
        for (string header = await ReadLineAsync(reader, token); header != ""; header = await ReadLineAsync(reader, token))
        {
            isChunked |= header.Equals("Transfer-Encoding: chunked", StringComparison.OrdinalIgnoreCase);
            if (header.StartsWith(LengthHeader, StringComparison.OrdinalIgnoreCase))
            {
                length = int.Parse(header.AsSpan(LengthHeader.Length), CultureInfo.InvariantCulture);
            }
        }

        // Even a read of nothing would wait for more data.
        if (length > 0)
        {
            await reader.ReadBlockAsync(new char[length], token);
        }

        while (isChunked)
        {
            int size = int.Parse(await ReadLineAsync(reader, token), NumberStyles.HexNumber, CultureInfo.InvariantCulture);
            await reader.ReadBlockAsync(new char[size + "\r\n".Length], token);
            isChunked = size > 0;
        }
    }

    private static async Task<string> ReadLineAsync(StreamReader reader, CancellationToken token) =>
        await reader.ReadLineAsync(token) ?? throw new IOException("the request has ended early");
}
