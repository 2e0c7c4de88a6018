using Kcore.Daemon.Platform;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Machines;

/// <summary>A Unix socket that waits for clients.</summary>
internal sealed class SimulatedListener(Actor owner) : IListener
{
    private readonly Queue<PipeEnd> _backlog = new();
    private TaskCompletionSource? _waiting;
    private bool _isClosed;

    public bool IsOpen => owner.IsAlive && !_isClosed;

    /// <summary>Receives the clients instead of <see cref="AcceptAsync"/>.</summary>
    public Action<Stream>? Serve { get; set; }

    public PipeEnd Connect(Actor client)
    {
        (PipeEnd own, PipeEnd other) = PipeEnd.Pair(client, owner);
        if (Serve is { } serve)
        {
            owner.Deliver(() => serve(other));
        }
        else
        {
            _backlog.Enqueue(other);
            owner.Deliver(() => _waiting?.TrySetResult());
        }

        return own;
    }

    public async Task<Stream> AcceptAsync(CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        while (_backlog.Count == 0)
        {
            _waiting = new TaskCompletionSource();
            await _waiting.Task.WaitAsync(token);
        }

        return _backlog.Dequeue();
    }

    public void Dispose()
    {
        _isClosed = true;
        Array.ForEach([.. _backlog], client => client.Dispose());
    }
}
