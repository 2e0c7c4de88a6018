using System.Collections.Immutable;
using System.Net.Sockets;
using Kcore.Netlink.Interop;
using Kcore.Netlink.Messages;
using Kcore.Netlink.Namespaces;

namespace Kcore.Netlink.Route;

/// <summary>
/// Reads and changes the network configuration of the kernel through rtnetlink (rtnetlink(7)). The socket acts on the network namespace in which it was opened.
/// </summary>
/// <remarks>
/// Calls block only while the kernel does the work, because the kernel answers before the send returns. The socket can be used from any thread, but only by one
/// caller at a time.
/// </remarks>
public sealed partial class RouteSocket : IDisposable
{
    private const int BufferBytesWanted = 8 * 1024 * 1024;
    private const int MessagesPerSendMax = 1000;

    /// <summary>Upper estimate of the receive buffer space that one queued error with text occupies (skb truesize).</summary>
    private const int QueuedErrorBytes = 2304;

    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(30);

    private readonly SafeSocketHandle _handle;
    private readonly int _messagesPerSend;
    private readonly int _bytesPerSend;
    private uint _sequence;

    private RouteSocket(SafeSocketHandle handle)
    {
        _handle = handle;
        NetlinkHandle.SetOption(handle, LibC.SOL_NETLINK, LibC.NETLINK_EXT_ACK, 1, "ask for error texts");
        NetlinkHandle.SetOption(handle, LibC.SOL_NETLINK, LibC.NETLINK_CAP_ACK, 1, "ask for short acknowledgements");
        NetlinkHandle.SetOption(handle, LibC.SOL_NETLINK, LibC.NETLINK_GET_STRICT_CHK, 1, "ask for strict checks");
        NetlinkHandle.RaiseBuffer(handle, LibC.SO_SNDBUFFORCE, LibC.SO_SNDBUF, BufferBytesWanted);
        NetlinkHandle.SetTimeouts(handle, AnswerLimit);

        // Every message of a send can fail and queue an error. If the receive buffer overran, these errors would be lost, so limit the number of messages.
        _messagesPerSend = Math.Clamp(
            NetlinkHandle.BufferBytes(handle, LibC.SO_RCVBUF) / QueuedErrorBytes, 1, MessagesPerSendMax);
        _bytesPerSend = NetlinkHandle.BufferBytes(handle, LibC.SO_SNDBUF) / 4;
    }

    /// <summary>The number of requests, and of messages in the answers to dumps, since the socket was opened.</summary>
    public long Messages { get; private set; }

    /// <summary>Opens a socket in the network namespace of the calling thread.</summary>
    public static RouteSocket Open()
    {
        SafeSocketHandle handle = NetlinkHandle.Open(NetlinkHandle.ProtocolRoute, [], BufferBytesWanted);
        try
        {
            return new RouteSocket(handle);
        }
        catch
        {
            handle.Dispose();
            throw;
        }
    }

    /// <summary>Opens a socket in another network namespace.</summary>
    public static RouteSocket Open(NetworkNamespace ns) => ns.Run(Open);

    /// <summary>
    /// Sends a batch in parts that are small enough for the socket buffers, and returns the failed messages. Only the last message of a part requests an
    /// acknowledgement. The kernel reports errors of the other messages anyway, and it does so before the acknowledgement.
    /// </summary>
    /// <exception cref="NetlinkException">
    /// The result of some messages is unknown, because the send failed or answers were lost. Read the state of the kernel before any further change.
    /// </exception>
    public BatchResult Execute(RouteBatch batch) =>
        batch.WithDescriptors(() =>
        {
            ImmutableArray<MessageFailure>.Builder failures = ImmutableArray.CreateBuilder<MessageFailure>();
            for (int first = 0; first < batch.Count;)
            {
                int end = EndOfSend(batch, first);
                ExecuteOne(batch, first, end, failures);
                first = end;
            }

            return new BatchResult(batch.Count, failures.ToImmutable());
        });

    public void Dispose() => _handle.Dispose();

    private int EndOfSend(RouteBatch batch, int first)
    {
        int end = first;
        for (int bytes = 0; end < batch.Count && end - first < _messagesPerSend; end++)
        {
            bytes += batch.LengthOf(end);
            if (bytes > _bytesPerSend && end > first)
            {
                break;
            }
        }

        return end;
    }

    private void ExecuteOne(
        RouteBatch batch, int first, int end, ImmutableArray<MessageFailure>.Builder failures)
    {
        uint firstSequence = _sequence + 1;
        for (int index = first; index < end; index++)
        {
            batch.Stamp(index, ++_sequence, acknowledge: index == end - 1);
        }

        Messages += end - first;
        NetlinkHandle.Send(_handle, batch.Messages(first, end));
        using var buffer = ReceiveBuffer.Rent();
        while (true)
        {
            int received = NetlinkHandle.Receive(_handle, buffer.Bytes);
            var reader = new MessageReader(buffer.Bytes.AsSpan(0, received));
            while (reader.TryRead(out NetlinkMessage message))
            {
                ThrowIfOverrun(message);

                // Ignore late answers to an earlier call that failed. Their sequence numbers are outside the current range, also after the counter wrapped
                // around.
                uint offset = message.Sequence - firstSequence;
                if (message.Type != Nlm.Error || offset >= (uint)(end - first))
                {
                    continue;
                }

                int index = first + (int)offset;
                if (ErrorDecoder.Decode(message) is { } error)
                {
                    failures.Add(new MessageFailure(index, batch.Describe(index), error));
                }

                if (index == end - 1)
                {
                    return;
                }
            }
        }
    }

    private static void ThrowIfOverrun(scoped in NetlinkMessage message)
    {
        if (message.Type == Nlm.Overrun)
        {
            throw new NetlinkException("receive from the kernel", new NetlinkError(Errno.ENOBUFS));
        }
    }
}
