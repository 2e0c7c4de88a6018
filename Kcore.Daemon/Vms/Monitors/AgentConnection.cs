using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>
/// A connection to qemu-guest-agent (docs/interop/qemu-ga-ref). Answers may come late or belong to an earlier connection, and older agents do not repeat the
/// id of a command. Each request therefore ends with <c>guest-sync</c>, which returns a number of the caller's choice.
/// </summary>
internal sealed class AgentConnection(Stream stream, TimeProvider time) : IAsyncDisposable
{
    private readonly QmpReader _reader = new(stream);
    private long _number = time.GetUtcNow().Ticks;

    /// <summary>The answer to the last command of a request. Valid after <see cref="IsAnsweredAsync"/> has returned true.</summary>
    public QmpMessage? Answer { get; private set; }

    /// <summary>Sends a request. The agent executes it after all earlier ones, whose answers are skipped.</summary>
    /// <exception cref="IOException">The connection is unusable.</exception>
    public async Task SendAsync(params string[] commands)
    {
        JsonObject[] messages =
        [
            .. commands.Select(c => new JsonObject { ["execute"] = c }),
            new JsonObject { ["execute"] = "guest-sync", ["arguments"] = new JsonObject { ["id"] = ++_number } },
        ];
        byte[] lines = Encoding.UTF8.GetBytes(string.Concat(messages.Select(m => m.ToJsonString() + "\n")));
        Answer = null;
        if (!await TimeLimit.TryAsync(t => stream.WriteAsync(lines, t).AsTask(), VmMonitors.Timeout, time, CancellationToken.None))
        {
            throw new IOException("the guest agent reads nothing");
        }
    }

    /// <summary>Waits until the agent has answered the last request. After false, the call can be repeated.</summary>
    /// <exception cref="IOException">The connection is unusable.</exception>
    public Task<bool> IsAnsweredAsync(TimeSpan timeout, CancellationToken token) => TimeLimit.TryAsync(ReadAsync, timeout, time, token);

    public ValueTask DisposeAsync() => stream.DisposeAsync();

    private async Task ReadAsync(CancellationToken token)
    {
        try
        {
            while (await _reader.ReadAsync(token) is { } next)
            {
                if (next is QmpMessage.Return { Value: { ValueKind: JsonValueKind.Number } value } && value.TryGetInt64(out long number) && number == _number)
                {
                    return;
                }

                Answer = next;
            }
        }
        catch (InvalidDataException e)
        {
            throw new IOException(e.Message, e);
        }

        throw new IOException("the connection to the guest agent has ended");
    }
}
