using System.Diagnostics;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>Writes to a disk through the block layer of its QEMU, because an emulated guest would add delays of its own.</summary>
internal sealed class WritingGuest(QmpConnection qemu, string disk, long diskBytes)
{
    /// <summary>The writes go round these places of the disk. They are few, because each takes space that counts for the copy.</summary>
    private const int Places = 32;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(10);

    /// <summary>Writes 4 KiB again and again until the work has ended.</summary>
    public async Task<TimeSpan> LongestWriteAsync(Func<Task> work)
    {
        TimeSpan longest = TimeSpan.Zero;
        Task working = work();
        for (int write = 0; !working.IsCompleted; write++)
        {
            long begun = Stopwatch.GetTimestamp();
            await WriteAsync(write % Places * (diskBytes / Places));
            TimeSpan took = Stopwatch.GetElapsedTime(begun);
            longest = took > longest ? took : longest;
            await Task.Delay(_pause);
        }

        await working;
        return longest;
    }

    private async Task WriteAsync(long position)
    {
        string line = $"qemu-io -d /machine/peripheral/disk-{disk}/virtio-backend \"write -q {position} 4k\"";
        string? error = (string?)await qemu.RunAsync("human-monitor-command", new() { ["command-line"] = line });
        if (error != "")
        {
            throw new IOException($"the guest cannot write: {error}");
        }
    }
}
