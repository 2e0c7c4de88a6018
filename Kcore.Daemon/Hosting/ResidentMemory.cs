using System.Globalization;
using System.Runtime.InteropServices;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Hosting;

/// <summary>
/// Locks the pages that this process has used in memory. A hypervisor host gives its memory to guests, and first evicts pages that were not used
/// recently. The daemon's code is among them, because it runs only for microseconds at a time. Reading it from disk again, page by page, delays every
/// update and makes other nodes suspect this one.
/// </summary>
internal static partial class ResidentMemory
{
    // MCL_CURRENT, MCL_FUTURE and MCL_ONFAULT of mlockall(2). With the last one, a page is locked only when it is first used.
    private const int UsedPagesOfAll = 1 | 2 | 4;

    // MADV_DONTNEED_LOCKED of madvise(2), since Linux 5.18. Older kernels refuse it, and the pages stay.
    private const int NotNeededLocked = 24;

    // M_ARENA_MAX of mallopt(3).
    private const int MostArenas = -8;

    // SIGUSR1 of signal(7), for which .NET has no name.
    private const PosixSignal User1 = (PosixSignal)10;

    private const int MostTries = 20;

    /// <summary>A quarter of this is for large objects.</summary>
    private const int StartBytes = 32 << 20;

    /// <summary>A daemon has found its cluster and configured the kernel within this time.</summary>
    private static readonly TimeSpan Start = TimeSpan.FromSeconds(15);

    /// <summary>
    /// Lets the start run without garbage collections. Most of its objects survive, so collections would be long and free little.
    /// The runtime collects as usual after <see cref="StartBytes"/>, or after <see cref="ReleaseAfterStartAsync"/>.
    /// </summary>
    public static void PostponeCollections() => _ = GC.TryStartNoGCRegion(StartBytes, lohSize: StartBytes / 4);

    /// <summary>
    /// Lets all later threads share the native heap. By default, glibc has up to eight heaps for each CPU, and each stays as large as
    /// it ever was.
    /// </summary>
    public static void ShareNativeHeap() => _ = SetMallocOption(MostArenas, 1);

    /// <summary>Locks the memory until the process ends. This needs CAP_IPC_LOCK; without it the node works with unlocked memory.</summary>
    public static void Keep(ILogger logger)
    {
        if (LockAll(UsedPagesOfAll) != 0)
        {
            Log.NotKept(logger, Marshal.GetLastPInvokeErrorMessage());
        }
    }

    /// <summary>
    /// Releases what only the start has needed: its garbage, and the pages of the program. Those that are needed again return from the page cache, and are
    /// locked again.
    /// </summary>
    public static async Task ReleaseAfterStartAsync(TimeProvider time, CancellationToken token)
    {
        // The collection stops all threads. On a host that is short of processor time, that would last for seconds.
        int tries = 0;
        do
        {
            await Task.Delay(Start, time, token);
        }
        while (++tries < MostTries && await RunnableAsync(token) > 4 * Environment.ProcessorCount);

        Collect();
        foreach ((nuint start, nuint end) in UnchangedData(await File.ReadAllLinesAsync("/proc/self/smaps", token), Environment.ProcessPath))
        {
            _ = Advise(start, end - start, NotNeededLocked);
        }
    }

    /// <summary>Lets SIGUSR1 tell a leak from garbage, because the tools of the runtime cannot inspect a native program.</summary>
    public static PosixSignalRegistration CollectOnSignal(ILogger logger) => PosixSignalRegistration.Create(User1, signal =>
    {
        signal.Cancel = true;

        // Finalizers release native memory and trim the buffer pools. Only the next collection frees their objects.
        Collect();
        GC.WaitForPendingFinalizers();
        Collect();
        long kibibytes = GC.GetTotalMemory(forceFullCollection: false) / 1024;
        Log.Collected(logger, kibibytes);
    });

    private static void Collect() => GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);

    /// <summary>Returns how many threads of the host run or wait for a processor (proc_loadavg(5)).</summary>
    private static async Task<int> RunnableAsync(CancellationToken token)
    {
        string[] fields = (await File.ReadAllTextAsync("/proc/loadavg", token)).Split(' ', '/');
        return fields is [_, _, _, var runnable, ..] && int.TryParse(runnable, CultureInfo.InvariantCulture, out int count) ? count : 0;
    }

    /// <summary>Returns the read-only mappings of a file that still equal it. The loader has written to others, and these changes must stay.</summary>
    /// <param name="mappings">The lines of proc_pid_smaps(5).</param>
    internal static IEnumerable<(nuint Start, nuint End)> UnchangedData(IEnumerable<string> mappings, string? file)
    {
        string? candidate = null;
        foreach (string line in mappings)
        {
            switch (line.Split(' ', 6, StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
            {
                case [var range, "r--p" or "r-xp", _, _, _, var path] when path == file:
                    candidate = range;
                    break;
                case ["Anonymous:" or "Swap:", not "0", _]:
                    candidate = null;
                    break;

                // This is the last line of each mapping.
                case ["VmFlags:", ..] when candidate?.Split('-') is [var start, var end]:
                    candidate = null;
                    yield return (Address(start), Address(end));
                    break;
            }
        }

        static nuint Address(string text) => nuint.Parse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
    }

    // Use DllImport, because LibraryImport would generate unsafe code, which only Kcore.Netlink may contain. These arguments need no marshalling
    // code.
    [DllImport("libc", EntryPoint = "mlockall", SetLastError = true)]
    private static extern int LockAll(int flags);

    [DllImport("libc", EntryPoint = "madvise")]
    private static extern int Advise(nuint start, nuint length, int advice);

    [DllImport("libc", EntryPoint = "mallopt")]
    private static extern int SetMallocOption(int option, int value);

    private static partial class Log
    {
        [LoggerMessage(1016, LogLevel.Information, "Memory is not locked ({Cause}): if the host runs short of memory, this node may respond slowly")]
        public static partial void NotKept(ILogger logger, string cause);

        [LoggerMessage(1017, LogLevel.Information, "Collected garbage on SIGUSR1: {Kibibytes} KiB of managed objects remain")]
        public static partial void Collected(ILogger logger, long kibibytes);
    }
}
