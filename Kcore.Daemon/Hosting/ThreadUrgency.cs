using System.Runtime.InteropServices;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Hosting;

/// <summary>
/// Raises and restores the scheduling priority of one thread. If guests use all processors of the host, a raised thread still runs within about a
/// millisecond of waking. Its nice value is lower by <see cref="Urgency"/>, and it requests short time slices. Any thread may call this, but only one
/// at a time.
/// </summary>
internal sealed partial class ThreadUrgency
{
    /// <summary>
    /// How much the nice value is lowered. This suffices for work of 0.1 ms now and then. A real-time policy could freeze the host if the thread
    /// looped by mistake.
    /// </summary>
    private const int Urgency = 10;

    /// <summary>
    /// The time slice that a raised thread requests from the scheduler, in nanoseconds. The nice value only determines the thread's long-term share
    /// of the processor. A thread that wakes still waits for the running thread's slice to end: 0.7 to 2.8 ms by default, checked every 4 ms. It
    /// preempts the running thread only if its own slice is shorter (Linux 6.12 and later, kernel/sched/fair.c, PREEMPT_SHORT; older kernels ignore
    /// the request). The slice is long enough to finish typical work, such as sending to all other nodes, before another raised thread preempts this
    /// one.
    /// </summary>
    internal const ulong TurnNanoseconds = 500_000;

    private const int Lowest = -20;
    private const int SchedOther = 0;
    private const ulong ResetOnFork = 1;
    private const int PrioProcess = 0;

    private readonly int _thread;
    private readonly int _nice;
    private readonly string _name;
    private readonly ILogger _logger;
    private bool _isUrgent;
    private bool _isRefused;

    private ThreadUrgency(int thread, string name, ILogger logger)
    {
        _thread = thread;
        _nice = GetPriority(PrioProcess, thread);
        _name = name;
        _logger = logger;
    }

    /// <summary>Returns the object for the calling thread, whose priority is not raised yet.</summary>
    public static ThreadUrgency OfThisThread(string name, ILogger logger) => new(ThreadId(), name, logger);

    /// <summary>
    /// Raises the thread's priority or restores it. Raising needs CAP_SYS_NICE; without it, the thread only gets the shorter time slice.
    /// </summary>
    public void Set(bool isUrgent)
    {
        if (isUrgent == _isUrgent)
        {
            return;
        }

        _isUrgent = isUrgent;
        ulong turn = isUrgent ? TurnNanoseconds : 0;
        if (TrySet(isUrgent && !_isRefused ? Math.Max(Lowest, _nice - Urgency) : _nice, turn) || !isUrgent || _isRefused)
        {
            return;
        }

        _isRefused = true;
        Log.NotRaised(_logger, _name, Marshal.GetLastPInvokeErrorMessage());
        TrySet(_nice, turn);
    }

    /// <param name="nice">The nice value.</param>
    /// <param name="turn">Time slice in nanoseconds; 0 selects the kernel's default.</param>
    private bool TrySet(int nice, ulong turn)
    {
        // Threads inherit the nice value, and this thread may start the next thread of the pool. SCHED_RESET_ON_FORK prevents that (sched(7)).
        var wanted = new Attributes { Size = (uint)Marshal.SizeOf<Attributes>(), Policy = SchedOther, Flags = ResetOnFork, Nice = nice, Runtime = turn };
        return SystemCall(SetAttributes, _thread, in wanted, 0) == 0;
    }

    /// <summary>Number of the system call sched_setattr(2), for which Debian 12's libc has no function (asm/unistd.h).</summary>
    private static nint SetAttributes => RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? 274 : 314;

    // Use DllImport, because LibraryImport would generate unsafe code, which only Kcore.Netlink may contain. These arguments need no marshalling
    // code. Linux keeps both attributes for each thread and accepts a thread id in place of a process id.
    [DllImport("libc", EntryPoint = "syscall", SetLastError = true)]
    private static extern nint SystemCall(nint number, nint thread, in Attributes attributes, nint flags);

    [DllImport("libc", EntryPoint = "getpriority", SetLastError = true)]
    private static extern int GetPriority(int kind, int thread);

    [DllImport("libc", EntryPoint = "gettid")]
    private static extern int ThreadId();

    /// <summary>The first version of <c>struct sched_attr</c> (linux/sched/types.h).</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Attributes
    {
        public uint Size;
        public uint Policy;
        public ulong Flags;
        public int Nice;
        public uint Priority;
        public ulong Runtime;
        public ulong Deadline;
        public ulong Period;
    }

    private static partial class Log
    {
        [LoggerMessage(
            1015,
            LogLevel.Information,
            "The thread '{Name}' runs at ordinary priority ({Cause}): if the host runs short of CPU time, this node may respond slowly")]
        public static partial void NotRaised(ILogger logger, string name, string cause);
    }
}
