namespace Kcore.Daemon.Vms.Backups;

/// <summary>Passes all calls on to a connection, and notes whether the server has ended it.</summary>
internal sealed class WatchedConnection(Stream server) : Stream
{
    public bool HasEnded { get; private set; }

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override int Read(Span<byte> buffer)
    {
        try
        {
            return Received(server.Read(buffer), buffer.Length);
        }
        catch (IOException)
        {
            HasEnded = true;
            throw;
        }
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            return Received(await server.ReadAsync(buffer, cancellationToken), buffer.Length);
        }
        catch (IOException)
        {
            HasEnded = true;
            throw;
        }
    }

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        try
        {
            server.Write(buffer);
        }
        catch (IOException)
        {
            HasEnded = true;
            throw;
        }
    }

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            await server.WriteAsync(buffer, cancellationToken);
        }
        catch (IOException)
        {
            HasEnded = true;
            throw;
        }
    }

    public override void Flush() => server.Flush();

    public override Task FlushAsync(CancellationToken cancellationToken) => server.FlushAsync(cancellationToken);

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    private int Received(int bytes, int asked)
    {
        HasEnded |= bytes == 0 && asked > 0;
        return bytes;
    }
}
