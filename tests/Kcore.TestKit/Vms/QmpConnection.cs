using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;

namespace Kcore.TestKit.Vms;

/// <summary>The control connection of a QEMU process (docs/interop/qmp-spec.txt of QEMU). For one caller at a time.</summary>
public sealed class QmpConnection : IDisposable
{
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(10);

    private readonly StreamReader _reader;
    private readonly NetworkStream _stream;
    private readonly List<JsonNode> _events = [];

    private QmpConnection(Socket socket)
    {
        _stream = new NetworkStream(socket, ownsSocket: true);
        _reader = new StreamReader(_stream);
    }

    /// <summary>Connects as soon as QEMU listens.</summary>
    public static async Task<QmpConnection> OpenAsync(string path)
    {
        Socket? connected = null;
        await Until.SeenAsync(_timeout, $"QEMU listens on {path}", async () =>
        {
            Socket socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            try
            {
                await socket.ConnectAsync(new UnixDomainSocketEndPoint(path));
                connected = socket;
                return null;
            }
            catch (SocketException e)
            {
                socket.Dispose();
                return e.Message;
            }
        });
        QmpConnection connection = new(connected!);
        await connection.ReadAsync();
        await connection.RunAsync("qmp_capabilities");
        return connection;
    }

    /// <returns>The result of the command.</returns>
    /// <exception cref="InvalidOperationException">QEMU refused the command.</exception>
    public async Task<JsonNode> RunAsync(string command, JsonObject? arguments = null)
    {
        JsonObject request = new() { ["execute"] = command };
        if (arguments is not null)
        {
            request["arguments"] = arguments;
        }

        await _stream.WriteAsync(Encoding.UTF8.GetBytes(request.ToJsonString()));
        while (true)
        {
            JsonNode message = await ReadAsync();
            if (message["error"] is { } error)
            {
                throw new InvalidOperationException($"{command}: {error["desc"]}");
            }

            if (message["return"] is { } result)
            {
                return result;
            }

            _events.Add(message);
        }
    }

    /// <summary>Waits for an event, which may have arrived earlier, and forgets all events before it.</summary>
    /// <param name="status">Value of the event's data <c>status</c>. Null for events without one.</param>
    /// <exception cref="InvalidOperationException">The event reports a failure.</exception>
    public async Task SeesAsync(string name, string? status = null)
    {
        while (true)
        {
            while (_events.Count > 0)
            {
                JsonNode message = _events[0];
                _events.RemoveAt(0);
                JsonNode? data = message["data"];
                if (data?["error"] is not null || (string?)data?["status"] == "failed")
                {
                    throw new InvalidOperationException(message.ToJsonString());
                }

                if ((string?)message["event"] == name && (string?)data?["status"] == status)
                {
                    return;
                }
            }

            _events.Add(await ReadAsync());
        }
    }

    public void Dispose()
    {
        _reader.Dispose();
        _stream.Dispose();
    }

    private async Task<JsonNode> ReadAsync() =>
        JsonNode.Parse(await _reader.ReadLineAsync().WaitAsync(_timeout) ?? throw new IOException("QEMU has ended"))!;
}
