namespace Kcore.Daemon.Cluster.Streams;

/// <summary>Copies bytes between streams as they arrive.</summary>
internal static class Splice
{
    private const int PieceBytes = 64 * 1024;

    /// <summary>Copies until the source ends. Flushes after each read, because the data may be a progress message that a user waits for.</summary>
    /// <param name="copied">
    /// Receives the number of bytes before each write, and may delay or fail it. With it, the pieces are large enough for disks.
    /// </param>
    /// <exception cref="IOException">One of the two streams failed.</exception>
    public static async Task CopyAsync(Stream from, Stream to, CancellationToken token, Func<int, CancellationToken, Task>? copied = null)
    {
        byte[] piece = new byte[copied is null ? PieceBytes : 4 * PieceBytes];
        while (await from.ReadAsync(piece, token) is > 0 and var read)
        {
            await (copied?.Invoke(read, token) ?? Task.CompletedTask);
            await to.WriteAsync(piece.AsMemory(0, read), token);
            await to.FlushAsync(token);
        }
    }

    /// <summary>
    /// Connects two streams until one of them ends or fails. Data from that stream is still delivered to the other one; the opposite direction is cancelled.
    /// </summary>
    /// <param name="copied">As for <see cref="CopyAsync"/>, for the data from <paramref name="one"/>.</param>
    public static async Task RunAsync(Stream one, Stream other, CancellationToken token, Func<int, CancellationToken, Task>? copied = null)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task forth = CopyAsync(one, other, ended.Token, copied);
        Task back = CopyAsync(other, one, ended.Token);
        await Task.WhenAny(forth, back);
        await ended.CancelAsync();
        await Task.WhenAll(forth, back).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
