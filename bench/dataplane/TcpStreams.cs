using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Dataplane;

/// <summary>
/// TCP connections between namespaces that stay open and take turns of some milliseconds. The speed of a shared machine varies by 15 % within a second, which
/// hides a difference of 5 %. So the streams must alternate much faster than iperf3 can start. One thread sends for all of them, so that they use the same cores.
/// </summary>
internal sealed class TcpStreams : IDisposable
{
    public const int Port = 5201;

    /// <summary>The turns of each stream in one round.</summary>
    public const int Turns = 250;

    public const int TurnBytes = 8 << 20;

    /// <summary>The turns that do not count, because the kernel adapts the buffers of a new connection during them.</summary>
    private const int WarmUpTurns = 25;

    /// <summary>The size of each write and read. It is that of iperf3.</summary>
    private const int BlockBytes = 128 << 10;

    private readonly List<(Socket Sender, Socket Receiver)> _streams = [];
    private readonly Random _order = new(1);

    /// <summary>
    /// Runs one round on new connections. A connection keeps its own speed, which differs by up to 7 % from that of the next one on the
    /// same way. Rounds on the same connections would agree with each other, and still be wrong.
    /// </summary>
    /// <param name="ways">The namespaces of the sender and the receiver, and the address of the receiver.</param>
    /// <returns>The Gbit/s of each way.</returns>
    public static double[] RunRound(IEnumerable<(string From, string To, string Target)> ways)
    {
        using TcpStreams streams = new();
        foreach ((string from, string to, string target) in ways)
        {
            streams.Connect(from, to, target);
        }

        _ = streams.Run(WarmUpTurns);
        return streams.Run(Turns);
    }

    private void Connect(string from, string to, string target)
    {
        IPEndPoint end = new(IPAddress.Parse(target), Port);
        using Socket listener = SocketIn(to);
        listener.Bind(end);
        listener.Listen();
        Socket sender = SocketIn(from);
        sender.Connect(end);
        _streams.Add((sender, listener.Accept()));

        Socket SocketIn(string ns) => Netns.Run(ns, () => new Socket(end.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { ReceiveTimeout = 30_000 });
    }

    /// <summary>Runs the turns in random order.</summary>
    /// <returns>The Gbit/s of each stream, in the order of their creation.</returns>
    private double[] Run(int turns)
    {
        using BlockingCollection<Socket> senders = [];
        var sending = new Thread(() => Send(senders)) { IsBackground = true };
        sending.Start();

        byte[] block = new byte[BlockBytes];
        var spent = new TimeSpan[_streams.Count];
        int[] next = [.. Enumerable.Range(0, _streams.Count)];
        for (int turn = 0; turn < turns; turn++)
        {
            _order.Shuffle(next);
            foreach (int stream in next)
            {
                long begun = Stopwatch.GetTimestamp();
                senders.Add(_streams[stream].Sender);
                for (int left = TurnBytes; left > 0;)
                {
                    left -= _streams[stream].Receiver.Receive(block) is > 0 and int count ? count : throw new IOException("the sender has closed the connection");
                }

                spent[stream] += Stopwatch.GetElapsedTime(begun);
            }
        }

        senders.CompleteAdding();
        sending.Join();
        return [.. spent.Select(time => 8.0 * TurnBytes * turns / time.TotalNanoseconds)];
    }

    public void Dispose()
    {
        foreach ((Socket sender, Socket receiver) in _streams)
        {
            sender.Dispose();
            receiver.Dispose();
        }
    }

    private static void Send(BlockingCollection<Socket> senders)
    {
        byte[] block = new byte[BlockBytes];
        foreach (Socket sender in senders.GetConsumingEnumerable())
        {
            for (int sent = 0; sent < TurnBytes; sent += BlockBytes)
            {
                sender.Send(block);
            }
        }
    }
}
