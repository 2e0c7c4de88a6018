namespace Kcore.Client;

/// <summary>Creates the HTTP handlers for requests to a daemon. They use no proxy, keep no cookies and follow no redirects.</summary>
public static class ApiHandler
{
    public static SocketsHttpHandler Of(Func<CancellationToken, ValueTask<Stream>> connect) => new()
    {
        ConnectCallback = (_, token) => connect(token),
        UseProxy = false,
        UseCookies = false,
        AllowAutoRedirect = false,
        ActivityHeadersPropagator = null,
        Expect100ContinueTimeout = Timeout.InfiniteTimeSpan,

        // The daemon must notice at once that a client has left.
        MaxResponseDrainSize = 0,
    };

    /// <summary>The handler gets only this connection. It would silently repeat a request on another one, also a change.</summary>
    public static SocketsHttpHandler On(Stream stream)
    {
        int connections = 0;
        return Of(_ => Interlocked.Increment(ref connections) == 1
            ? new ValueTask<Stream>(stream)
            : throw new HttpIOException(HttpRequestError.ResponseEnded, "the connection broke"));
    }
}
