using System.Net.Sockets;
using System.Text;
using System.Text.Json;

namespace Kcore.Daemon.Tests.Vms.Monitors;

/// <summary>Serves the clients of a Unix socket one after the other, and executes their commands in order, as QEMU and the agent of a guest do.</summary>
internal sealed class FakeQmpServer : IDisposable
{
    private readonly Socket _listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);

    /// <param name="answer">Receives a command and its message. Returns the lines of the answer, or null for none.</param>
    public FakeQmpServer(string path, Func<string, JsonElement, Task<string?>> answer, string greeting = "")
    {
        _listener.Bind(new UnixDomainSocketEndPoint(path));
        _listener.Listen();
        _ = Task.Run(() => ServeAsync(answer, greeting));
    }

    /// <param name="answer">Receives a command and its message, and returns the JSON of its result.</param>
    public static FakeQmpServer Qemu(string path, Func<string, JsonElement, string> answer) => new(
        path,
        (command, message) => Task.FromResult<string?>($$"""{"return": {{answer(command, message)}}, "id": {{message.GetProperty("id")}}}"""
            + "\n" + """{"event": "NEWS"}"""),
        """{"QMP": {"version": {"qemu": {"micro": 22, "minor": 2, "major": 7}, "package": ""}, "capabilities": []}}""" + "\n");

    public void Dispose() => _listener.Dispose();

    /// <summary>Ends if the client of an answer has gone. The real agent would repeat the write, and execute nothing meanwhile.</summary>
    private async Task ServeAsync(Func<string, JsonElement, Task<string?>> answer, string greeting)
    {
        while (true)
        {
            await using var stream = new NetworkStream(await _listener.AcceptAsync(), ownsSocket: true);
            using var reader = new StreamReader(stream);
            await stream.WriteAsync(Encoding.UTF8.GetBytes(greeting));
            while (await reader.ReadLineAsync() is { } line)
            {
                using var message = JsonDocument.Parse(line);
                if (await answer(message.RootElement.GetProperty("execute").ToString(), message.RootElement) is { } text)
                {
                    await stream.WriteAsync(Encoding.UTF8.GetBytes(text + "\n"));
                }
            }
        }
    }
}
