using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;

namespace Kcore.TestKit.Lan;

public sealed record RawAnswer(int Status, string? MediaType, string Text)
{
    public JsonNode Json => Status == 200 ? JsonNode.Parse(Text)! : throw new InvalidOperationException(ToString());

    public override string ToString() => $"{Status} {MediaType}: {Text}";
}

/// <summary>Sends any request to the socket of a daemon, with a token unless it is null.</summary>
public sealed record TokenClient(string SocketPath, string? Token = null)
{
    /// <summary>The media type that the requests ask for.</summary>
    public string? Accept { get; init; }

    /// <summary>Whether bodies are sent without their length.</summary>
    public bool IsChunked { get; init; }

    /// <summary>Creates a token, and returns a client that uses it.</summary>
    public async Task<TokenClient> CreateAsync(string name, string role, string vms = "*") =>
        this with { Token = (string?)(await SendAsync($"POST /v1/tokens {{'name':'{name}','role':'{role}','vms':['{vms}']}}")).Json["token"] };

    /// <param name="line">The method, the path, and optionally JSON with single quotes, separated by spaces.</param>
    /// <param name="meanwhile">Runs between the headers and the body of the answer.</param>
    public async Task<RawAnswer> SendAsync(string line, Func<Task>? meanwhile = null)
    {
        using var limit = new CancellationTokenSource(Until.Timeout);
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(SocketPath), limit.Token);

        // HttpClient cancels a read by disposing the stream, which ends the read only if it also closes the socket.
        await using var stream = new NetworkStream(socket, ownsSocket: true);
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false, ConnectCallback = (_, _) => new(stream) });
        string[] parts = line.Split(' ', 3);
        using var request = new HttpRequestMessage(new HttpMethod(parts[0]), "http://kcore" + parts[1]);
        request.Content = parts is [_, _, var body] ? new StringContent(body.Replace('\'', '"'), Encoding.UTF8, "application/json") : null;
        request.Headers.Authorization = Token is null ? null : new AuthenticationHeaderValue("Bearer", Token);
        request.Headers.Accept.TryParseAdd(Accept);
        request.Headers.TransferEncodingChunked = IsChunked ? true : null;
        using HttpResponseMessage answer = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, limit.Token);
        await (meanwhile?.Invoke() ?? Task.CompletedTask);
        return new RawAnswer((int)answer.StatusCode, answer.Content.Headers.ContentType?.MediaType, await answer.Content.ReadAsStringAsync(limit.Token));
    }
}
