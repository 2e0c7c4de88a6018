using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Kcore.Contracts;

namespace Kcore.Ctl.Tests;

/// <summary>A Unix socket that answers every request with prepared bytes and records the requests.</summary>
internal sealed class FakeDaemon : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kctl").FullName;
    private readonly Socket _listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly Task _serving;
    private readonly Func<string, byte[]> _answer;
    private readonly ManualResetEventSlim _hold = new();

    /// <param name="answer">Maps a request line to the raw response.</param>
    public FakeDaemon(Func<string, byte[]> answer)
    {
        _answer = answer;
        Path = System.IO.Path.Combine(_directory, "s");
        _listener.Bind(new UnixDomainSocketEndPoint(Path));
        _listener.Listen();

        // An exception of a plain thread would end all tests. That of a task fails the test that disposes this object.
        _serving = Task.Factory.StartNew(Serve, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    public string Path { get; }

    public List<string> Requests { get; } = [];

    public string LastHead { get; private set; } = "";

    public string LastBody { get; private set; } = "";

    /// <summary>Keeps connections open after the answer, as a followed stream does.</summary>
    public bool HoldOpen { get; init; }

    /// <summary>Answers further requests while a connection is open.</summary>
    public bool IsConcurrent { get; init; }

    /// <summary>Receives the request line and the connection after the answer, to continue with another protocol.</summary>
    public Action<string, Socket>? AfterAnswer { get; init; }

    public static byte[] Reply(string body, int status = 200) =>
        Encoding.UTF8.GetBytes($"HTTP/1.1 {status} X\r\nContent-Type: application/json\r\nContent-Length: {Encoding.UTF8.GetByteCount(body)}\r\n\r\n{body}");

    public static byte[] Refusal(Problem problem) =>
        Reply(JsonSerializer.Serialize(problem, ApiJson.Default.Problem), Problem.StatusOf(problem.Code));

    public static byte[] Chunked(params string[] chunks) => Encoding.UTF8.GetBytes(
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
        + string.Concat(chunks.Select(c => $"{Encoding.UTF8.GetByteCount(c):x};ext=1\r\n{c}\r\n")) + "0\r\nTrailer: x\r\n\r\n");

    public void Dispose()
    {
        _hold.Set();
        _listener.Dispose();
        _serving.GetAwaiter().GetResult();
        Directory.Delete(_directory, recursive: true);
    }

    private void Serve()
    {
        List<Task> connections = [];
        try
        {
            while (true)
            {
                Socket client = _listener.Accept();
                if (IsConcurrent)
                {
                    connections.Add(Task.Factory.StartNew(
                        () => Serve(client), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));
                }
                else
                {
                    Serve(client);
                }
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The listener was disposed at the end of the test.
        }

        Task.WaitAll(connections);
    }

    private void Serve(Socket client)
    {
        try
        {
            string line = ReadRequest(client);
            client.Send(_answer(line));
            AfterAnswer?.Invoke(line, client);
            if (HoldOpen)
            {
                _hold.Wait();
            }
        }
        catch (SocketException)
        {
            // The client closed the connection before it read the whole response. Some tests expect this.
        }
        finally
        {
            client.Dispose();
        }
    }

    private string ReadRequest(Socket client)
    {
        var text = new StringBuilder();
        byte[] buffer = new byte[4096];
        while (true)
        {
            int read = client.Receive(buffer);

            // One character for each byte, because a body can be binary.
            text.Append(Encoding.Latin1.GetString(buffer, 0, read));
            string all = text.ToString();
            int end = all.IndexOf("\r\n\r\n", StringComparison.Ordinal);
            if (read == 0 || (end >= 0 && all.Length - end - 4 >= ContentLength(all[..end])))
            {
                string line = all.Split("\r\n")[0].Replace(" HTTP/1.1", "", StringComparison.Ordinal);
                lock (Requests)
                {
                    Requests.Add(line);
                }

                LastHead = end < 0 ? all : all[..end];
                LastBody = end < 0 ? "" : Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(all[(end + 4)..]));
                return line;
            }
        }
    }

    private static int ContentLength(string head) =>
        head.Split("\r\n").FirstOrDefault(h => h.StartsWith("Content-Length: ", StringComparison.Ordinal)) is { } header
            ? int.Parse(header[16..], System.Globalization.CultureInfo.InvariantCulture)
            : 0;
}
