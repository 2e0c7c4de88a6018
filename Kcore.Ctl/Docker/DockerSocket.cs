using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;

namespace Kcore.Ctl.Docker;

/// <summary>
/// Receives the requests of dockerd: HTTP requests whose path is the name of a method, such as <c>/NetworkDriver.Join</c>, and whose body is a JSON
/// object.
/// </summary>
/// <param name="answer">Returns null for an unknown method.</param>
internal sealed class DockerSocket(Func<string, Stream, JsonObject?> answer)
{
    private const string ContentType = "application/vnd.docker.plugins.v1.1+json";

    /// <summary>Milliseconds to wait for a request. dockerd can keep a connection that it does not use, and the program would never end.</summary>
    private const int RequestTimeout = 10_000;

    /// <summary>Accepts connections until the token is cancelled. Then returns when all requests are answered, so that no container is half connected.</summary>
    /// <param name="listener">Stays open, because systemd keeps it for the next start of this program.</param>
    public void Serve(Socket listener, CancellationToken stopping)
    {
        using var answering = new CountdownEvent(1);
        new Thread(() => Accept(listener, answering, stopping)) { IsBackground = true }.Start();
        stopping.WaitHandle.WaitOne();
        answering.Signal();
        answering.Wait(CancellationToken.None);
    }

    private void Accept(Socket listener, CountdownEvent answering, CancellationToken stopping)
    {
        try
        {
            while (true)
            {
                Socket connection = listener.Accept();
                if (!answering.TryAddCount())
                {
                    // dockerd repeats the request, and systemd starts the program again.
                    connection.Dispose();
                    return;
                }

                // A request can wait for kcored, and must not delay those for other containers.
                new Thread(() =>
                {
                    Answer(connection);
                    answering.Signal();
                }).Start();
            }
        }
        catch (Exception e) when (stopping.IsCancellationRequested && e is SocketException or ObjectDisposedException)
        {
            // The program ends.
        }
    }

    private void Answer(Socket connection)
    {
        connection.ReceiveTimeout = RequestTimeout;
        try
        {
            using var network = new NetworkStream(connection, ownsSocket: true);
            using var buffered = new BufferedStream(network, 16 * 1024);
            (string path, byte[] content) = DockerRequest.Read(buffered);
            using var body = new MemoryStream(content);
            JsonObject? answered = answer(path.TrimStart('/'), body);
            string status = answered is null ? "404 Not Found" : "200 OK";
            byte[] text = Encoding.UTF8.GetBytes((answered ?? new JsonObject { ["Err"] = $"{path} is unknown" }).ToJsonString());
            network.Write(Encoding.ASCII.GetBytes(
                $"HTTP/1.1 {status}\r\nContent-Type: {ContentType}\r\nContent-Length: {text.Length}\r\nConnection: close\r\n\r\n"));
            network.Write(text);
        }
        catch (Exception e) when (e is IOException or InvalidDataException)
        {
            // dockerd has closed the connection. It repeats a request that was not answered.
        }
    }
}
