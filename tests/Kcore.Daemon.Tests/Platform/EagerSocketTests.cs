using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Platform;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Platform;

/// <summary>Uses loopback connections with the buffers of the kernel.</summary>
public sealed class EagerSocketTests
{
    private static readonly TimeSpan WaitTimeout = Until.Timeout;

    [Fact]
    public async Task What_the_kernel_does_not_take_at_once_follows_in_order_and_no_writer_waits()
    {
        (EagerSocket near, EagerSocket far) = await PairAsync();
        await using EagerSocket writer = near;
        await using EagerSocket reader = far;
        byte[] sent = new byte[16 * 1024 * 1024];
        new Random(1).NextBytes(sent);
        for (int i = 0; i < sent.Length; i += 100_000)
        {
            near.Write(sent.AsSpan(i, Math.Min(100_000, sent.Length - i)));
        }

        // The other end has not read anything yet, and the buffers of the kernel cannot hold this much.
        Assert.True(near.WaitingBytes > 0);
        Task flushed = near.FlushAsync(default);
        Assert.False(flushed.IsCompleted);
        byte[] read = new byte[sent.Length];
        await far.ReadExactlyAsync(read).AsTask().WaitAsync(WaitTimeout);
        Assert.True(sent.AsSpan().SequenceEqual(read));
        await flushed.WaitAsync(WaitTimeout);
        Assert.Equal(0, near.WaitingBytes);
    }

    [Fact]
    public async Task A_thread_that_waits_gets_what_comes_and_then_the_end()
    {
        (EagerSocket near, EagerSocket far) = await PairAsync();
        await using EagerSocket reader = far;
        Task<byte[]> reading = OnThread(() =>
        {
            var all = new List<byte>();
            var buffer = new byte[64];
            for (int read = far.Read(buffer); read > 0; read = far.Read(buffer))
            {
                all.AddRange(buffer.AsSpan(0, read));
            }

            return all.ToArray();
        });
        near.Write("one"u8);
        await Task.Delay(50);
        near.Write(" two"u8);
        await near.DisposeAsync();
        Assert.Equal("one two"u8.ToArray(), await reading.WaitAsync(WaitTimeout));
    }

    [Fact]
    public async Task A_thread_that_waits_ends_when_the_stream_is_aborted_or_nothing_comes_in_time()
    {
        (EagerSocket near, EagerSocket far) = await PairAsync();
        await using EagerSocket writer = near;
        await using EagerSocket reader = far;
        far.ReadTimeout = 50;
        await Assert.ThrowsAsync<IOException>(() => OnThread(() => far.Read(new byte[1])).WaitAsync(WaitTimeout));
        far.ReadTimeout = Timeout.Infinite;
        Task<int> reading = OnThread(() => far.Read(new byte[1]));
        await Task.Delay(50);
        Assert.False(reading.IsCompleted);
        far.Abort();
        Assert.Equal(0, await reading.WaitAsync(WaitTimeout));
    }

    [Fact]
    public async Task A_broken_connection_is_told_to_who_writes()
    {
        (EagerSocket near, EagerSocket far) = await PairAsync();
        await using EagerSocket writer = near;
        await far.DisposeAsync();
        await Assert.ThrowsAsync<IOException>(async () =>
        {
            for (int i = 0; i < 1000; i++)
            {
                near.Write(new byte[1000]);
                await Task.Delay(1);
            }
        });
    }

    [Fact]
    public async Task A_read_and_a_write_can_wait_at_the_same_time()
    {
        (EagerSocket near, EagerSocket far) = await PairAsync();
        await using EagerSocket one = near, other = far;
        byte[] answer = new byte[1], large = new byte[16 * 1024 * 1024];
        Task<int> reading = near.ReadAsync(answer).AsTask();
        Task writing = near.WriteAsync(large).AsTask();
        await far.ReadExactlyAsync(large).AsTask().WaitAsync(WaitTimeout);
        await writing.WaitAsync(WaitTimeout);
        Assert.False(reading.IsCompleted);

        writing = near.WriteAsync(large).AsTask();
        far.Write([7]);
        Assert.Equal((1, 7), (await reading.WaitAsync(WaitTimeout), answer[0]));
        await far.ReadExactlyAsync(large).AsTask().WaitAsync(WaitTimeout);
        await writing.WaitAsync(WaitTimeout);
    }

    [Fact]
    public async Task A_cancelled_read_loses_no_data_and_a_closed_stream_ends_its_read()
    {
        (EagerSocket near, EagerSocket far) = await PairAsync();
        await using EagerSocket writer = near;
        using var cancel = new CancellationTokenSource();
        Task<int> cancelled = far.ReadAsync(new byte[1], cancel.Token).AsTask();
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);

        // An empty read waits for data, and leaves it in the socket.
        Task<int> empty = far.ReadAsync(Memory<byte>.Empty).AsTask();
        Assert.False(empty.IsCompleted);
        near.Write([7]);
        Assert.Equal(0, await empty.WaitAsync(WaitTimeout));
        Assert.Equal(1, await far.ReadAsync(new byte[2]));

        Task<int> last = far.ReadAsync(new byte[1]).AsTask();
        await far.DisposeAsync();
        Assert.True(await Record.ExceptionAsync(async () => Assert.Equal(0, await last.WaitAsync(WaitTimeout))) is null or IOException);
    }

    [Fact]
    public async Task A_refused_connection_is_reported()
    {
        using var closed = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        await using var near = new EagerSocket(new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
        SocketException refused = await Assert.ThrowsAsync<SocketException>(() => near.ConnectAsync(closed.LocalEndPoint!, default).WaitAsync(WaitTimeout));
        Assert.Equal(SocketError.ConnectionRefused, refused.SocketErrorCode);
    }

    [Fact]
    public async Task The_address_of_a_connection_that_the_peer_has_reset_is_known_or_an_IO_error()
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen(1);
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await using var near = new EagerSocket(socket);
        await near.ConnectAsync(listener.LocalEndPoint!, default);
        using (Socket far = await listener.AcceptAsync())
        {
            // Closing now sends a reset, as the death of a process with unread data does.
            far.LingerState = new LingerOption(enable: true, seconds: 0);
        }

        Assert.True(socket.Poll(WaitTimeout, SelectMode.SelectRead));
        Exception? failure = Record.Exception(() => Assert.Equal(IPAddress.Loopback, near.LocalAddress));
        Assert.True(failure is null or IOException, failure?.ToString());
    }

    private static Task<T> OnThread<T>(Func<T> work) => Task.Factory.StartNew(work, TaskCreationOptions.LongRunning);

    private static async Task<(EagerSocket Near, EagerSocket Far)> PairAsync()
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen(1);
        var near = new EagerSocket(new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
        await near.ConnectAsync(listener.LocalEndPoint!, default);
        return (near, new EagerSocket(await listener.AcceptAsync()));
    }
}
