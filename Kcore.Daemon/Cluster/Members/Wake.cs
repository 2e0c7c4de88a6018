using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>
/// Lets a thread wait for its socket, a timeout, or a call of <see cref="Set"/>. Several calls wake the thread once, and it then checks everything. A
/// call between two waits ends the next wait immediately, so none is lost. The kernel wakes the thread directly when a datagram arrives, without
/// another thread in between (eventfd(2), ppoll(2)).
/// </summary>
internal sealed class Wake : IDisposable
{
    private const int CloseOnExec = 0x80000;
    private const int NonBlocking = 0x800;
    private const short Readable = 1;
    private const int Interrupted = 4;

    private readonly SafeFileHandle _event;
    private readonly Poll[] _polls = new Poll[3];
    private int _isSet;

    /// <exception cref="Win32Exception">The process has no free file descriptor.</exception>
    public Wake()
    {
        int descriptor = EventFd(0, CloseOnExec | NonBlocking);
        if (descriptor < 0)
        {
            throw new Win32Exception(Marshal.GetLastPInvokeError());
        }

        _event = new SafeFileHandle(descriptor, ownsHandle: true);
    }

    /// <summary>Wakes the thread. Does nothing if this object is disposed. Thread-safe.</summary>
    public void Set()
    {
        if (Interlocked.Exchange(ref _isSet, 1) != 0)
        {
            return;
        }

        ulong one = 1;
        try
        {
            Write(_event, in one, sizeof(ulong));
        }
        catch (ObjectDisposedException)
        {
            // The loop has ended.
        }
    }

    /// <summary>Waits until woken, until the time is over, or until the socket has data. Can also return early without a reason.</summary>
    /// <param name="atMost">The longest wait.</param>
    /// <param name="socket">Null to ignore the socket.</param>
    /// <param name="second">A further socket, or null.</param>
    public void Sleep(TimeSpan atMost, SafeHandle? socket = null, SafeHandle? second = null)
    {
        _polls[0] = new Poll { Descriptor = (int)_event.DangerousGetHandle(), Events = Readable };
        _polls[1] = new Poll { Descriptor = socket is null ? -1 : (int)socket.DangerousGetHandle(), Events = Readable };
        _polls[2] = new Poll { Descriptor = second is null ? -1 : (int)second.DangerousGetHandle(), Events = Readable };
        var limit = new Time(Math.Max(0, Math.Min(atMost.Ticks, TimeSpan.TicksPerHour)));
        if (PPoll(_polls, (nuint)_polls.Length, in limit, IntPtr.Zero) < 0 && Marshal.GetLastPInvokeError() is var error and not Interrupted)
        {
            throw new Win32Exception(error);
        }

        if (_polls[0].Happened != 0)
        {
            ulong count = 0;
            Read(_event, ref count, sizeof(ulong));
        }

        // Threads that call Set from now on write to the event again. Earlier changes are found, because the caller checks for work only after this
        // method returns.
        Interlocked.Exchange(ref _isSet, 0);
    }

    public void Dispose() => _event.Dispose();

    // Use DllImport, because LibraryImport would generate unsafe code, which only Kcore.Netlink may contain. These arguments need no marshalling
    // code.
    [DllImport("libc", EntryPoint = "eventfd", SetLastError = true)]
    private static extern int EventFd(uint initial, int flags);

    [DllImport("libc", EntryPoint = "write", SetLastError = true)]
    private static extern nint Write(SafeFileHandle file, in ulong value, nint size);

    [DllImport("libc", EntryPoint = "read", SetLastError = true)]
    private static extern nint Read(SafeFileHandle file, ref ulong value, nint size);

    [DllImport("libc", EntryPoint = "ppoll", SetLastError = true)]
    private static extern int PPoll([In, Out] Poll[] polls, nuint count, in Time limit, IntPtr signals);

    /// <summary><c>struct pollfd</c> (poll.h). The kernel ignores entries with a negative descriptor.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Poll
    {
        public int Descriptor;
        public short Events;
        public short Happened;
    }

    /// <summary><c>struct timespec</c> on 64-bit systems.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly struct Time(long ticks)
    {
        private readonly long _seconds = ticks / TimeSpan.TicksPerSecond;
        private readonly long _nanoseconds = ticks % TimeSpan.TicksPerSecond * TimeSpan.NanosecondsPerTick;
    }
}
