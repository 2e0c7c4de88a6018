using System.Threading.Channels;

namespace Kcore.Daemon.Vms.Consoles;

/// <summary>One user of a serial console. Buffers output for a slow connection, up to a limit, so that the other users do not have to wait for it.</summary>
internal sealed class ConsoleClient(ConsoleConnection line, TimeProvider time) : IDisposable
{
    /// <summary>Limit of the buffered output. A guest can write this much in about a second.</summary>
    public const int WaitingMaxBytes = 1 << 20;

    private const int PieceBytes = 4096;

    /// <summary>How long the remaining output may take to be sent after the VM has ended.</summary>
    private static readonly TimeSpan FarewellLimit = TimeSpan.FromSeconds(5);

    private readonly Channel<byte[]> _output = Channel.CreateUnbounded<byte[]>(new UnboundedChannelOptions { SingleReader = true });
    private readonly CancellationTokenSource _dropped = new(Timeout.InfiniteTimeSpan, time);
    private int _waiting;

    /// <summary>Queues output. Disconnects a client whose buffer is full, because it reads too slowly.</summary>
    public void Show(byte[] piece)
    {
        if (Interlocked.Add(ref _waiting, piece.Length) > WaitingMaxBytes)
        {
            _output.Writer.TryComplete();

            // Do not wait: the caller holds a lock that the end of this client needs, too.
            _ = _dropped.CancelAsync();
            return;
        }

        _output.Writer.TryWrite(piece);
    }

    /// <summary>Ends the output. What is queued is still sent.</summary>
    public void End()
    {
        _output.Writer.TryComplete();
        _dropped.CancelAfter(FarewellLimit);
    }

    /// <summary>Connects the user with the serial console until the user disconnects or reads too slowly, or the VM ends.</summary>
    public async Task ServeAsync(Stream user, CancellationToken token)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token, _dropped.Token);
        Task typing = TypeAsync(user, ended.Token);
        Task showing = ShowAsync(user, ended.Token);
        await Task.WhenAny(typing, showing);
        await ended.CancelAsync();
        await Task.WhenAll(typing, showing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public void Dispose()
    {
        line.Detach(this);
        _dropped.Dispose();
    }

    private async Task TypeAsync(Stream user, CancellationToken token)
    {
        byte[] piece = new byte[PieceBytes];
        while (await user.ReadAsync(piece, token) is > 0 and var read)
        {
            await line.TypeAsync(piece[..read], token);
        }
    }

    private async Task ShowAsync(Stream user, CancellationToken token)
    {
        await foreach (byte[] piece in _output.Reader.ReadAllAsync(token))
        {
            await user.WriteAsync(piece, token);
            await user.FlushAsync(token);
            Interlocked.Add(ref _waiting, -piece.Length);
        }
    }
}
