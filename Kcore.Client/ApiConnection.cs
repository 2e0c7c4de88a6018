using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;

namespace Kcore.Client;

/// <summary>
/// Sends HTTP requests to an endpoint, and turns all failures into a <see cref="ProblemException"/>. Each request has a connection of its own, and blocks
/// its thread. A timeout limits each silence, not the whole request.
/// </summary>
/// <param name="token">Ends every request with an <see cref="OperationCanceledException"/>.</param>
public sealed class ApiConnection(ApiEndpoint endpoint, CancellationToken token)
{
    /// <summary>Maximum size of a reply. The largest realistic reply is a list of 100,000 NICs with about 40 MiB.</summary>
    private const int BodyMaxBytes = 64 * 1024 * 1024;

    /// <summary>Maximum size of one line in a stream, such as an event. The daemon writes a few hundred bytes per line.</summary>
    private const int LineMaxBytes = 1024 * 1024;

    /// <summary>kcored sends a header of about 150 bytes, so a much larger one comes from another program.</summary>
    private const int HeaderMaxKibibytes = 16;
    private const int PieceBytes = 16 * 1024;

    private static readonly UriCreationOptions Verbatim = new() { DangerousDisablePathAndQueryCanonicalization = true };

    public ApiEndpoint Endpoint => endpoint;

    /// <param name="path">Escaped, with its query.</param>
    /// <param name="content">Null for a request without a body.</param>
    public byte[] Exchange(HttpMethod method, string path, byte[]? content, TimeSpan timeout)
    {
        byte[] answer = [];
        Send(method, path, content, timeout, protocol: null, (response, _) => answer = ReadAll(response));
        return answer;
    }

    /// <summary>Passes the body of a reply to <paramref name="onPiece"/> as it arrives.</summary>
    public void Copy(HttpMethod method, string path, byte[]? content, TimeSpan timeout, Action<ReadOnlySpan<byte>> onPiece) =>
        Send(method, path, content, timeout, protocol: null, (response, _) => Read(response, onPiece));

    /// <summary>Lets a method read the body of a reply as it arrives.</summary>
    public void Download(string path, TimeSpan timeout, Action<Stream> read) =>
        Send(HttpMethod.Get, path, null, timeout, protocol: null, (response, _) => read(response.Content.ReadAsStream()));

    /// <summary>Passes every line of a reply to <paramref name="onLine"/> as it arrives. Returns when the daemon ends the stream.</summary>
    public void Lines(HttpMethod method, string path, byte[]? content, TimeSpan timeout, Action<byte[]> onLine)
    {
        using var line = new MemoryStream();
        Copy(method, path, content, timeout, rest =>
        {
            while (rest.IndexOf((byte)'\n') is >= 0 and var end)
            {
                line.Write(rest[..end]);
                Hand(line, onLine);
                rest = rest[(end + 1)..];
            }

            line.Write(rest);
            if (line.Length > LineMaxBytes)
            {
                throw ProblemException.BadReply($"kcored sent an event of more than {LineMaxBytes} bytes");
            }
        });
        Hand(line, onLine);
    }

    /// <summary>Upgrades a connection to another protocol (RFC 9110, section 7.8), and passes it to <paramref name="use"/> without a timeout.</summary>
    public void Upgrade(string path, string protocol, TimeSpan timeout, Action<ApiStream> use) =>
        Send(HttpMethod.Get, path, null, timeout, protocol, (_, stream) =>
        {
            // The stream of the response would pass all data through a buffer of 4 KiB.
            stream.LimitWaits(Timeout.InfiniteTimeSpan);
            use(stream);
        });

    private static void Hand(MemoryStream line, Action<byte[]> onLine)
    {
        byte[] bytes = line.ToArray();
        line.SetLength(0);
        if (!bytes.AsSpan().Trim(" \r\t"u8).IsEmpty)
        {
            onLine(bytes);
        }
    }

    private static void Read(HttpResponseMessage response, Action<ReadOnlySpan<byte>> onPiece)
    {
        // The handler would read such a body until the connection ends (RFC 9112, section 6.3, makes it an error).
        if (response.Content.Headers.NonValidated.Contains("Content-Length") && response.Content.Headers.ContentLength is null)
        {
            throw ProblemException.BadReply("the answer on the socket has no readable Content-Length");
        }

        Stream body = response.Content.ReadAsStream();
        byte[] piece = new byte[PieceBytes];
        while (body.Read(piece) is > 0 and var read)
        {
            onPiece(piece.AsSpan(0, read));
        }
    }

    private static byte[] ReadAll(HttpResponseMessage response)
    {
        using var all = new MemoryStream();
        Read(response, piece => all.Write(
            all.Length + piece.Length <= BodyMaxBytes ? piece : throw ProblemException.BadReply($"kcored's answer is larger than {BodyMaxBytes >> 20} MiB")));
        return all.ToArray();
    }

    private static ProblemException Refusal(HttpResponseMessage response)
    {
        byte[] body = response.StatusCode == HttpStatusCode.SwitchingProtocols ? [] : ReadAll(response);
        try
        {
            if (JsonSerializer.Deserialize(body, Replies.Json.Problem) is { Message.Length: > 0 } problem)
            {
                return new ProblemException(problem with { Details = problem.Details.OrEmpty() });
            }
        }
        catch (JsonException)
        {
            // The body is not a problem document. The error below shows its beginning to the user.
        }

        string start = Encoding.UTF8.GetString(body, 0, Math.Min(body.Length, 200));
        return ProblemException.BadReply($"kcored answered HTTP {(int)response.StatusCode} without saying why", start.Length == 0 ? [] : [start]);
    }

    private HttpRequestMessage RequestOf(HttpMethod method, string path, byte[]? content, string? protocol)
    {
        if (path.AsSpan().ContainsAnyExceptInRange('!', '~'))
        {
            throw ProblemException.Invalid("the path of a request contains a character that must be escaped");
        }

        // The endpoint adds TLS itself.
        var request = new HttpRequestMessage(method, new Uri("http://kcored" + path, Verbatim));
        request.Headers.TryAddWithoutValidation("User-Agent", "kctl");
        request.Headers.TryAddWithoutValidation("Connection", protocol is null ? "close" : "Upgrade");
        request.Headers.TryAddWithoutValidation(protocol is null ? "Accept" : "Upgrade", protocol ?? "application/json, application/x-ndjson");
        request.Content = content is null ? null : new ByteArrayContent(content) { Headers = { ContentType = new MediaTypeHeaderValue("application/json") } };
        endpoint.Address(request.Headers);
        return request;
    }

    private void Send(HttpMethod method, string path, byte[]? content, TimeSpan timeout, string? protocol, Action<HttpResponseMessage, ApiStream> use)
    {
        token.ThrowIfCancellationRequested();
        using HttpRequestMessage request = RequestOf(method, path, content, protocol);
        using ApiStream stream = endpoint.Connect(token);
        stream.LimitWaits(timeout);
        using CancellationTokenRegistration closing = token.Register(stream.Abort);
        SocketsHttpHandler handler = ApiHandler.On(stream);
        (handler.PooledConnectionLifetime, handler.MaxResponseHeadersLength) = (TimeSpan.Zero, HeaderMaxKibibytes);
        using var invoker = new HttpMessageInvoker(handler);
        try
        {
            (stream.IsSendingRequest, stream.IsBeforeUpgrade) = (true, protocol is not null);
            using HttpResponseMessage response = invoker.Send(request, CancellationToken.None);
            (stream.IsSendingRequest, stream.IsBeforeUpgrade) = (false, false);
            bool isAccepted = protocol is null ? response.IsSuccessStatusCode : response.StatusCode == HttpStatusCode.SwitchingProtocols;
            use(isAccepted ? response : throw Refusal(response), stream);
        }
        catch (Exception e)
            when (token.IsCancellationRequested && e is HttpRequestException or IOException or SocketException or ObjectDisposedException or ProblemException)
        {
            throw new OperationCanceledException("interrupted", e, token);
        }
        catch (Exception e) when (e is HttpRequestException or IOException)
        {
            throw Explain(e, method, timeout);
        }
    }

    private ProblemException Explain(Exception failure, HttpMethod method, TimeSpan timeout)
    {
        Exception cause = failure.GetBaseException();
        switch ((cause as HttpIOException)?.HttpRequestError ?? (cause as HttpRequestException)?.HttpRequestError)
        {
            case HttpRequestError.ResponseEnded:
                return ProblemException.WentAway();
            case not null:
                return ProblemException.BadReply("the answer on the socket is not HTTP: is this kcored's socket?");
            default:
                bool isSilent = cause is SocketException { SocketErrorCode: SocketError.TimedOut or SocketError.WouldBlock };
                string what = isSilent ? $"kcored did not answer within {timeout.TotalSeconds:0.#} s" : "the connection to kcored broke off";
                return endpoint.Lost(what, method == HttpMethod.Get ? [] : ["the change may have been made all the same: look before you repeat it"]);
        }
    }
}
