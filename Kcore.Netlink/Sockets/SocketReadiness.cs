using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Kcore.Netlink.Interop;

namespace Kcore.Netlink.Sockets;

/// <summary>Waits until a non-blocking socket can be read or written. Thread-safe.</summary>
/// <remarks>
/// After the first asynchronous call on a socket, the runtime wakes two threads for each packet, also if another thread reads it already. This class
/// watches a socket only while a caller waits (EPOLLONESHOT, epoll_ctl(2)).
/// </remarks>
public sealed unsafe class SocketReadiness : IDisposable
{
    // linux/eventpoll.h
    private const int Add = 1, Modify = 3;
    private const uint Readable = 0x1, Writable = 0x4, Failed = 0x8 | 0x10, OneShot = 1u << 30;

    private const int EventsMax = 64, StackBytes = 128 * 1024;

    /// <summary><c>struct epoll_event</c> has the events and then the key. Only on x86_64 it has no padding between them.</summary>
    private static readonly int _keyOffset = RuntimeInformation.ProcessArchitecture == Architecture.X64 ? 4 : 8;

    private static readonly ConcurrentDictionary<long, SocketReadiness> _waiting = new();
    private static readonly Lock _starting = new();
    private static int _poller = -1;
    private static long _lastKey;

    private readonly SafeSocketHandle _socket;
    private readonly long _key = Interlocked.Increment(ref _lastKey);
    private readonly Lock _turn = new();
    private TaskCompletionSource? _reader, _writer;
    private bool _isAdded, _isDisposed;

    /// <param name="socket">The caller keeps it, and closes it after <see cref="Dispose"/>.</param>
    public SocketReadiness(SafeSocketHandle socket) => _socket = socket;

    private static int EventBytes => _keyOffset + sizeof(long);

    /// <summary>Completes when data has arrived, or the connection has ended or failed.</summary>
    /// <exception cref="SocketException">The kernel cannot watch the socket.</exception>
    /// <exception cref="ObjectDisposedException">This object or the socket is closed.</exception>
    public Task ToReadAsync() => WaitAsync(ref _reader);

    /// <summary>Completes when the kernel has space for data, or the connection has failed.</summary>
    /// <inheritdoc cref="ToReadAsync" path="/exception"/>
    public Task ToWriteAsync() => WaitAsync(ref _writer);

    /// <summary>Completes all waits.</summary>
    public void Dispose()
    {
        lock (_turn)
        {
            _isDisposed = true;
            Complete(Failed);
        }
    }

    private static int Poller()
    {
        lock (_starting)
        {
            if (_poller < 0)
            {
                _poller = LibC.CreatePoller(LibC.O_CLOEXEC) is >= 0 and var poller ? poller : throw new SocketException();
                new Thread(Poll, StackBytes) { IsBackground = true, Name = "streams" }.UnsafeStart();
            }

            return _poller;
        }
    }

    private static void Poll()
    {
        byte* events = stackalloc byte[EventsMax * EventBytes];
        while (true)
        {
            // The call can only fail by a signal (EINTR), and then returns -1.
            int count = LibC.WaitForEvents(_poller, events, EventsMax, -1);
            for (byte* next = events; next < events + (count * EventBytes); next += EventBytes)
            {
                if (_waiting.TryGetValue(*(long*)(next + _keyOffset), out SocketReadiness? socket))
                {
                    socket.Report(*(uint*)next);
                }
            }
        }
    }

    private Task WaitAsync(ref TaskCompletionSource? waiter)
    {
        lock (_turn)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            waiter ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _waiting[_key] = this;
            Watch();
            return waiter.Task;
        }
    }

    private void Report(uint events)
    {
        lock (_turn)
        {
            try
            {
                // One event ends the watch for both directions.
                if (Complete(events))
                {
                    Watch();
                }
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                // The remaining caller gets this error at its next attempt.
                Complete(Failed);
            }
        }
    }

    /// <returns>Whether a caller still waits.</returns>
    private bool Complete(uint events)
    {
        if ((events & (Readable | Failed)) != 0)
        {
            _reader?.SetResult();
            _reader = null;
        }

        if ((events & (Writable | Failed)) != 0)
        {
            _writer?.SetResult();
            _writer = null;
        }

        if (_reader is null && _writer is null)
        {
            _waiting.TryRemove(_key, out _);
            return false;
        }

        return true;
    }

    private void Watch()
    {
        byte* wanted = stackalloc byte[EventBytes];
        *(uint*)wanted = OneShot | (_reader is null ? 0 : Readable) | (_writer is null ? 0 : Writable);
        *(long*)(wanted + _keyOffset) = _key;
        if (LibC.ChangePoller(Poller(), _isAdded ? Modify : Add, _socket, wanted) < 0)
        {
            throw new SocketException();
        }

        _isAdded = true;
    }
}
