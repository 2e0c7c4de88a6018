using System.Buffers;
using System.Collections.Concurrent;
using Kcore.Daemon.Platform;
using Kcore.Transfers.Formats;

namespace Kcore.VmSimulation.Qemu;

/// <summary>An NBD server for <see cref="QemuContract"/> that stores nothing, and notes what it is asked.</summary>
internal sealed class RecordingReplica(IListener listener, long bytes)
{
    private readonly ConcurrentQueue<string> _requests = [];

    /// <summary>Whether the next request ends its connection instead of getting a reply.</summary>
    public bool DropsNext { get; set; }

    /// <summary>Whether requests get an error.</summary>
    public bool IsFailing { get; set; }

    /// <summary>Returns the different requests since the last call. The number of flushes depends on the version of QEMU.</summary>
    public string TakeRequests()
    {
        string text = string.Join(", ", _requests.Distinct(StringComparer.Ordinal).DefaultIfEmpty("nothing"));
        _requests.Clear();
        return text;
    }

    public async Task ServeAsync(CancellationToken token)
    {
        while (true)
        {
            await using Stream client = await listener.AcceptAsync(token);
            await CopyProtocol.OfferAsync(client, bytes, isSound: true, token);
            _requests.Enqueue("a connection");
            byte[] header = new byte[CopyRequest.HeaderBytes];
            while (await client.ReadAtLeastAsync(header, header.Length, throwOnEndOfStream: false, token) == header.Length
                && CopyRequest.Read(header) is { Command: not CopyCommand.Disconnect } request)
            {
                await client.ReadExactlyAsync(new byte[request.DataLength], token);
                if (DropsNext)
                {
                    DropsNext = false;
                    break;
                }

                _requests.Enqueue($"{request.Command} at {request.At}");
                var reply = new ArrayBufferWriter<byte>();
                new CopyReply(IsFailing ? 5u : 0, request.Cookie).Write(reply);
                await client.WriteAsync(reply.WrittenMemory, token);
            }
        }
    }
}
