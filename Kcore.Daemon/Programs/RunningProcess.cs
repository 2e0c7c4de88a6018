using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Programs;

/// <summary>A process, identified by its id and its start time. The start time distinguishes it from a later process with the same id.</summary>
/// <param name="Pid">The process id.</param>
/// <param name="StartTime">In clock ticks since boot (proc(5), field 22 of stat).</param>
internal record RunningProcess(int Pid, ulong StartTime)
{
    private const int CommandLineMax = 8192;
    private const int Hangup = 1;
    private const int Terminate = 15;
    private const int Kill = 9;
    private const int Proceed = 18;
    private const int Halt = 19;
    private const short Readable = 1;

    /// <summary>Processor times in /proc have this unit on all supported hosts.</summary>
    private const int MillisecondsPerTick = 10;

    private const int WatcherStackBytes = 128 * 1024;

    public virtual bool IsAlive => StartTimeOf(Pid) == StartTime;

    /// <summary>The process was stopped by a signal (SIGSTOP) and does nothing until it is continued.</summary>
    public virtual bool IsStopped => Stat()?.State switch
    {
        'T' => true,

        // The main thread waits for a drive, and stops when it wakes up.
        'D' => Threads().Any(thread => ProcessStat.Read(thread) is { State: 'T' }),
        _ => false,
    };

    /// <summary>Returns the wall-clock time of the start, or null if the process has ended.</summary>
    public DateTimeOffset? StartedAt()
    {
        try
        {
            using Process process = Process.GetProcessById(Pid);
            return IsAlive ? new DateTimeOffset(process.StartTime) : null;
        }
        catch (Exception e) when (e is ArgumentException or InvalidOperationException or Win32Exception)
        {
            return null;
        }
    }

    /// <summary>Returns the processor time that the process has used, or null if it has ended.</summary>
    public TimeSpan? CpuTime() => Stat() is { } stat ? TimeSpan.FromMilliseconds(MillisecondsPerTick * stat.CpuTicks) : null;

    /// <summary>Returns how long these threads have waited for a CPU (sched-stats.rst of Linux). Null if one is unknown.</summary>
    public TimeSpan? WaitTime(IEnumerable<int> threads)
    {
        try
        {
            IEnumerable<double> nanoseconds =
                from thread in threads
                let text = File.ReadAllText(string.Create(CultureInfo.InvariantCulture, $"/proc/{Pid}/task/{thread}/schedstat"))
                select double.Parse(text.Split(' ')[1], CultureInfo.InvariantCulture);
            return TimeSpan.FromSeconds(nanoseconds.Sum() / 1e9);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Returns the memory of the host that the process occupies, or null if it has ended.</summary>
    public virtual long? MemoryBytes() => Stat()?.ResidentPages * Environment.SystemPageSize;

    /// <summary>Returns all arguments, beginning with the program, or null if the process has ended.</summary>
    public virtual string[]? CommandLine()
    {
        try
        {
            string line = File.ReadAllText(string.Create(CultureInfo.InvariantCulture, $"/proc/{Pid}/cmdline"));
            return IsAlive ? line.TrimEnd('\0').Split('\0') : null;
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Returns the id of the parent process, or zero if the process has ended.</summary>
    public int ParentPid() => ProcessStat.Read(Pid)?.ParentPid ?? 0;

    /// <summary>Returns the network namespace of the calling thread, in the form that <see cref="IsIn"/> expects.</summary>
    public static string CurrentNamespace() => NamespaceOf("thread-self") ?? "";

    /// <summary>
    /// Returns whether the process is in a network namespace. Without CAP_SYS_PTRACE the daemon cannot read the namespace, and the result is true for
    /// any running process.
    /// </summary>
    public bool IsIn(string ns) => NamespaceOf(Pid.ToString(CultureInfo.InvariantCulture)) is { } its ? its == ns : IsAlive;

    /// <summary>Returns the process with this id if its command line is the expected one.</summary>
    public static RunningProcess? Find(int pid, Func<string[], bool> recognise) =>
        StartTimeOf(pid) is { } start && CommandLineOf(pid) is { } arguments && recognise(arguments) ? new RunningProcess(pid, start) : null;

    /// <summary>Returns all processes of the machine whose command line is recognised.</summary>
    /// <param name="recognise">Receives the process id and the arguments, beginning with the program. Returns null for an unrelated process.</param>
    public static IEnumerable<(int Pid, ulong StartTime, T Found)> FindAll<T>(Func<int, string[], T?> recognise)
        where T : class
    {
        foreach (string path in Directory.EnumerateDirectories("/proc"))
        {
            // Check the command line first, because nearly all processes are unrelated and reading it costs half as much as reading the start time.
            // The kernel collects the start time from every thread. Read both again afterwards, because the id may have been reused in between.
            if (int.TryParse(Path.GetFileName(path), NumberStyles.None, CultureInfo.InvariantCulture, out int pid)
                && Recognised() is not null
                && StartTimeOf(pid) is { } start
                && Recognised() is { } found
                && StartTimeOf(pid) == start)
            {
                yield return (pid, start, found);
            }

            T? Recognised() => CommandLineOf(pid) is { } arguments ? recognise(pid, arguments) : null;
        }
    }

    /// <summary>
    /// Completes when the process has ended with all its threads, so that it no longer holds any file or device. Each call starts a thread that waits
    /// for the end (pidfd_open(2)), so call this only once for each process. If no descriptor can be opened, the task never completes and the caller
    /// must poll <see cref="IsAlive"/>.
    /// </summary>
    public virtual Task EndedAsync()
    {
        SafeFileHandle handle = new(OpenProcess(Pid, 0), ownsHandle: true);
        TaskCompletionSource ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
        if (handle.IsInvalid || !IsAlive)
        {
            // IsAlive is also false if another process has this id by now.
            handle.Dispose();
            return IsAlive ? ended.Task : Task.CompletedTask;
        }

        new Thread(
            () =>
            {
                using (handle)
                {
                    Poll[] polls = [new Poll { Descriptor = (int)handle.DangerousGetHandle(), Events = Readable }];
                    while (WaitFor(polls, 1, -1) < 0)
                    {
                        // A signal interrupted the call. No other error is possible with an open descriptor.
                    }
                }

                ended.SetResult();
            },
            WatcherStackBytes)
        { IsBackground = true, Name = "end of a process" }.Start();
        return ended.Task;
    }

    public void Reload() => Send(Hangup);

    public void End() => Send(Terminate);

    public virtual void EndAtOnce() => Send(Kill);

    /// <summary>Stops the process until <see cref="Continue"/> is called (SIGSTOP).</summary>
    public virtual void Freeze()
    {
        Send(Halt);

        // The kernel leaves that signal to the main thread, even if it waits for a hanging drive. The other threads would run on.
        foreach (int thread in IsAlive ? Threads() : [])
        {
            _ = SignalThread(Pid, thread, Halt);
        }
    }

    public virtual void Continue() => Send(Proceed);

    private ProcessStat? Stat() => ProcessStat.Read(Pid) is { } stat && stat.StartTime == StartTime ? stat : null;

    private int[] Threads()
    {
        try
        {
            return Array.ConvertAll(
                Directory.GetDirectories(string.Create(CultureInfo.InvariantCulture, $"/proc/{Pid}/task")),
                path => int.Parse(Path.GetFileName(path), CultureInfo.InvariantCulture));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private void Send(int signal)
    {
        if (IsAlive)
        {
            // Ignore errors: either the process has just ended, or this daemon may not signal it. The next check of the process shows which.
            _ = SendSignal(Pid, signal);
        }
    }

    private static ulong? StartTimeOf(int pid) => ProcessStat.Read(pid)?.StartTime;

    private static string? NamespaceOf(string process)
    {
        try
        {
            return new FileInfo($"/proc/{process}/ns/net").LinkTarget;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static string[]? CommandLineOf(int pid)
    {
        try
        {
            using FileStream file = File.OpenRead(string.Create(CultureInfo.InvariantCulture, $"/proc/{pid}/cmdline"));
            Span<byte> bytes = stackalloc byte[CommandLineMax];
            string line = System.Text.Encoding.UTF8.GetString(bytes[..file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false)]);

            // Every argument ends with a zero byte, including the last one.
            return (line.EndsWith('\0') ? line[..^1] : line).Split('\0');
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    // Use DllImport, because LibraryImport would generate unsafe code, which only Kcore.Netlink may contain. These arguments need no marshalling
    // code.
    [DllImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static extern int SendSignal(int pid, int signal);

    [DllImport("libc", EntryPoint = "tgkill")]
    private static extern int SignalThread(int pid, int thread, int signal);

    [DllImport("libc", EntryPoint = "pidfd_open", SetLastError = true)]
    private static extern int OpenProcess(int pid, uint flags);

    [DllImport("libc", EntryPoint = "poll", SetLastError = true)]
    private static extern int WaitFor([In, Out] Poll[] polls, nuint count, int milliseconds);

    /// <summary><c>struct pollfd</c> (poll.h).</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Poll
    {
        public int Descriptor;
        public short Events;
        public short Happened;
    }
}
