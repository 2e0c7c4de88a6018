using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.InteropServices;
using Kcore.Netlink.Files;

namespace Kcore.Daemon.Platform;

internal sealed class LinuxDrives : IDrives
{
    /// <summary>The probe does not take the last blocks of a file system.</summary>
    private const long SpareBytes = 1 << 20;

    /// <summary>EIO, ENXIO, ENODEV, ESTALE and EUCLEAN. Also EROFS, because a file system makes itself read-only after an error.</summary>
    private static readonly int[] Faults = [5, 6, 19, 116, 117, 30];

    private static readonly byte[] Block = new byte[4096];

    private readonly ConcurrentDictionary<string, ulong> _devices = new(StringComparer.Ordinal);

    public Task<string?> ProbeAsync(string directory) =>
        Task.Factory.StartNew(() => Probe(directory), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    public Task RunAsync(string directory, Action work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    public ImmutableArray<string> ServerOf(ulong fileSystem) => NetworkMounts.ServerOf(fileSystem, File.ReadLines("/proc/self/mountinfo"));

    public DriveReading? Read(string directory)
    {
        ulong device = _devices.GetValueOrDefault(directory);
        var link = new FileInfo(string.Create(CultureInfo.InvariantCulture, $"/sys/dev/block/{device >> 32}:{device & uint.MaxValue}"));
        try
        {
            return link.LinkTarget is { } target ? new DriveReading(Path.GetFileName(target), ProgressOf(link.FullName)) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <param name="device">The directory of a block device in sysfs.</param>
    public static long ProgressOf(string device)
    {
        // Columns of the files stat and inflight, as in the kernel's Documentation/ABI/stable/sysfs-block.
        const int Writes = 4, WritesInFlight = 1;
        long Column(string file, int index) => long.Parse(
            File.ReadAllText($"{device}/{file}").Split(' ', StringSplitOptions.RemoveEmptyEntries)[index], CultureInfo.InvariantCulture);

        // Some drivers count a write when it begins. Reads do not count, because a frozen file system still serves them.
        return Column("stat", Writes) - Column("inflight", WritesInFlight);
    }

    private string? Probe(string directory)
    {
        if (FileStatus.Of(directory) is { } status)
        {
            _devices[directory] = status.Device;
        }
        else if (!Faults.Contains(Marshal.GetLastPInvokeError()))
        {
            return null;
        }

        try
        {
            using HostFile file = ProbeFile.Open(directory);
            file.Write(new DriveInfo(directory).AvailableFreeSpace > SpareBytes ? Block : []);
            file.Sync();
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return Faults.Contains(e.HResult) ? Marshal.GetPInvokeErrorMessage(e.HResult) : null;
        }
    }
}
