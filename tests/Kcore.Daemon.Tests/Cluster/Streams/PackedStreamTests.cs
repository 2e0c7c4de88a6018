using Kcore.Daemon.Cluster.Streams;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Cluster.Streams;

public sealed class PackedStreamTests
{
    private const double SlowLine = 25e6, FastLine = 1e9;

    [Theory]
    [InlineData(1, SlowLine)]
    [InlineData(2, SlowLine)]
    [InlineData(3, FastLine)]
    public async Task Everything_arrives_and_only_a_slow_line_carries_less(int seed, double bytesPerSecond)
    {
        var random = new Random(seed);
        byte[][] writes = [.. Enumerable.Range(0, 60).Select(i => DataOf(random, random.Next(1 << random.Next(21)), isText: i % 4 > 0))];
        byte[] expected = [.. writes.SelectMany(data => data)];

        byte[] sent = await SendAsync(writes, bytesPerSecond);

        await using var reader = new PackedStream(new MemoryStream(sent), TimeProvider.System);
        using var received = new MemoryStream();
        byte[] buffer = new byte[100_000];
        for (int read = -1; read != 0; received.Write(buffer, 0, read))
        {
            Memory<byte> part = buffer.AsMemory(0, random.Next(1, buffer.Length));
            read = random.Next(2) == 0 ? await reader.ReadAsync(part) : ReadBlocking(reader, part);
        }

        Assert.True(expected.AsSpan().SequenceEqual(received.ToArray()));
        Assert.Equal(bytesPerSecond < FastLine, sent.Length < expected.Length);
    }

    [Fact]
    public async Task A_stream_that_ends_within_a_piece_is_an_error()
    {
        byte[] first = await SendAsync([new byte[3000]], SlowLine);
        byte[] sent = await SendAsync([new byte[3000], new byte[3000]], SlowLine);

        foreach (int length in Enumerable.Range(1, sent.Length - 1).Except([first.Length]))
        {
            await using var reader = new PackedStream(new MemoryStream(sent[..length]), TimeProvider.System);
            await Assert.ThrowsAsync<EndOfStreamException>(() => reader.CopyToAsync(Stream.Null));
        }
    }

    private static int ReadBlocking(Stream stream, Memory<byte> buffer) => stream.Read(buffer.Span);

    private static byte[] DataOf(Random random, int length, bool isText)
    {
        byte[] data = new byte[length];
        random.NextBytes(data);
        return isText ? [.. data.Select(value => (byte)(value & 3))] : data;
    }

    private static async Task<byte[]> SendAsync(byte[][] writes, double bytesPerSecond)
    {
        var time = new SteppedTime();
        var line = new Line(time, bytesPerSecond);
        await using var writer = new PackedStream(line, time);
        foreach (byte[] data in writes)
        {
            await writer.WriteAsync(data);
        }

        return line.ToArray();
    }

    private sealed class Line(SteppedTime time, double bytesPerSecond) : MemoryStream
    {
        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            time.Advance(TimeSpan.FromSeconds(buffer.Length / bytesPerSecond));
            return base.WriteAsync(buffer, cancellationToken);
        }
    }
}
