using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Qemu;

/// <param name="Number">Unique in the run.</param>
/// <param name="Completed">To be called when the guest learns that the write has succeeded.</param>
internal sealed record GuestWrite(long Number, BlockRequest Request, Action Completed);

/// <summary>Chooses what guests write, and learns what they have flushed.</summary>
internal interface IGuestObserver
{
    /// <summary>Whether guests store the number of each write in their UEFI variables, before they write it to a disk.</summary>
    bool HasVariables { get; }

    /// <summary>Returns up to <paramref name="count"/> writes to different places.</summary>
    /// <param name="guest">As <see cref="SimulatedGuest.Id"/>.</param>
    GuestWrite[] BeginWrites(string vm, long guest, GraphNode disk, int count);

    /// <summary>Learns that a flush has succeeded. It covers the completed writes of this guest.</summary>
    void Flushed(string vm, long guest, GraphNode disk);
}

/// <summary>A guest that sends several writes at once from time to time, and flushes after some of them.</summary>
internal sealed class SimulatedGuest(SimulatedQemu qemu)
{
    private static readonly int[] WritesAtOnce = [1, 1, 1, 1, 2, 2, 3, 5];

    /// <summary>More than the NBD client has slots.</summary>
    private const int BusyWritesAtOnce = 20;

    /// <summary>Names one boot of the guest. It moves with the memory.</summary>
    public long Id { get; set; } = qemu.Process.Scheduler.Random.NextInt64();

    /// <summary>Whether the guest writes with hardly a pause.</summary>
    public bool IsBusy { get; set; }

    /// <summary>When the guest sent the requests that it waits for. Null if there are none.</summary>
    public TimeSpan? WaitingSince { get; private set; }

    private Scheduler Scheduler => qemu.Process.Scheduler;

    public async Task RunAsync()
    {
        while (qemu.Process.Machine.Observer is { } observer)
        {
            await Task.Delay(IsBusy ? Scheduler.Between(0.2, 1) : Scheduler.Between(0.05, 10), qemu.Process);
            GraphNode disk = Scheduler.Pick([.. qemu.Blocks.Disks]);
            await RequestAsync(disk, () => WriteAsync(observer, disk));
            if (!Scheduler.OneIn(3))
            {
                await RequestAsync(disk, async () =>
                {
                    await qemu.Blocks.PerformAsync(disk, BlockRequest.Flush);
                    qemu.Process.Deliver(() => observer.Flushed(qemu.Vm, Id, disk));
                });
            }
        }
    }

    private async Task WriteAsync(IGuestObserver observer, GraphNode disk)
    {
        GuestWrite[] writes = observer.BeginWrites(qemu.Vm, Id, disk, IsBusy ? BusyWritesAtOnce : Scheduler.Pick(WritesAtOnce));
        if (observer.HasVariables)
        {
            qemu.Variables = writes[^1].Number;
        }

        await Task.WhenAll(writes.Select(async write =>
        {
            await qemu.Blocks.PerformAsync(disk, write.Request);
            qemu.Process.Deliver(write.Completed);
        }));
    }

    private async Task RequestAsync(GraphNode disk, Func<Task> request)
    {
        WaitingSince = Scheduler.Now;
        using Turn turn = await qemu.Blocks.DrainAsync();
        try
        {
            await (qemu.Runs && qemu.Blocks.Disks.Contains(disk) ? request() : Task.CompletedTask);
        }
        catch (IOException e)
        {
            // The drives have werror=enospc.
            string reason = DiskSpace.IsFull(e) ? "No space left on device" : "Input/output error";
            qemu.Notify("BLOCK_IO_ERROR", new { NodeName = disk.Name, Operation = "write", Reason = reason });
            if (DiskSpace.IsFull(e))
            {
                qemu.State = "io-error";
            }
            else
            {
                disk.FailedWrites++;
            }

            if (!qemu.Process.Machine.Volumes.Any(volume => volume.HasFailed))
            {
                Scheduler.Fail($"a guest gets an error although the disks of its host work: {e.Message} ({qemu.Vm} on {qemu.Process.Machine.Name})");
            }
        }
        finally
        {
            WaitingSince = null;
        }
    }
}
