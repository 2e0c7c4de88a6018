namespace Kcore.Daemon.Platform;

/// <summary>A stream whose blocking reads another thread can end.</summary>
internal interface IAbortable
{
    /// <summary>Shuts down both directions. Pending and later reads and writes end. Thread-safe.</summary>
    void Abort();
}

/// <summary>Passes everything that arrives on a stream to a consumer, until the stream ends. <see cref="IPlatform.PumpAsync"/> runs it.</summary>
/// <param name="bufferBytes">At least the size of the longest message that the consumer needs at once.</param>
/// <param name="consume">Returns how many bytes it has used. The next call gets the rest again, followed by new data.</param>
internal sealed class StreamPump(Stream source, int bufferBytes, Func<ReadOnlyMemory<byte>, ValueTask<int>> consume)
{
    private const int StackBytes = 256 * 1024;

    private readonly byte[] _buffer = GC.AllocateUninitializedArray<byte>(bufferBytes);
    private int _filled;

    public async Task RunAsync(CancellationToken token)
    {
        while (await source.ReadAsync(_buffer.AsMemory(_filled), token) is > 0 and var read)
        {
            Discard(await consume(_buffer.AsMemory(0, _filled += read)));
        }
    }

    /// <summary>
    /// Uses a thread of its own if the stream allows this. A message is then processed after one wake-up. The thread pool needs two, and each write of a
    /// protected guest waits for three messages.
    /// </summary>
    public async Task RunOnThreadAsync(CancellationToken token)
    {
        if (source is not IAbortable abortable)
        {
            await RunAsync(token);
            return;
        }

        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using CancellationTokenRegistration abort = token.Register(abortable.Abort);
        new Thread(() => Run(ended, token), StackBytes) { IsBackground = true, Name = "disk stream" }.Start();
        await ended.Task;
    }

    private void Run(TaskCompletionSource ended, CancellationToken token)
    {
        try
        {
            while (source.Read(_buffer.AsSpan(_filled)) is > 0 and var read && !token.IsCancellationRequested)
            {
                // Blocking is correct here, because the thread serves only this stream and must not read ahead.
                ValueTask<int> used = consume(_buffer.AsMemory(0, _filled += read));
                Discard(used.IsCompletedSuccessfully ? used.Result : used.AsTask().GetAwaiter().GetResult());
            }

            token.ThrowIfCancellationRequested();
            ended.SetResult();
        }
        catch (Exception e)
        {
            ended.SetException(e);
        }
    }

    private void Discard(int used)
    {
        _filled -= used;
        _buffer.AsSpan(used, used == 0 ? 0 : _filled).CopyTo(_buffer);
    }
}
