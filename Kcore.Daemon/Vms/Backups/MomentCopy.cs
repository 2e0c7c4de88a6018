using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Records;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Backups;

/// <summary>Copies disks, as they are at one moment, to other files of this node: for a snapshot or for a clone.</summary>
internal sealed class MomentCopy(DiskReader reader, DiskSource source)
{
    /// <summary>Runs as soon as the moment is fixed.</summary>
    public Func<Task> AtMoment { get; init; } = () => Task.CompletedTask;

    /// <summary>Null is no limit.</summary>
    public SendingPace? Pace { get; init; }

    /// <summary>
    /// As <see cref="DiskConsistency"/>, after <see cref="RunAsync"/>. Null if the file system has shared the disk at once.
    /// </summary>
    public string? Consistency { get; private set; }

    /// <summary>Fills and flushes the copies.</summary>
    /// <exception cref="RefusedException">A disk cannot be read, or there is not enough space.</exception>
    /// <exception cref="IOException">The copy has failed.</exception>
    public async Task RunAsync(DiskPairs copies, Action<TransferProgress> report, CancellationToken token)
    {
        var progress = CopyProgress.Begin(copies, report);
        if (TryShareAtOnce(copies))
        {
            await AtMoment();
        }
        else if (!await TryCopyAsync(copies, progress, token))
        {
            throw Errors.Precondition(
                $"VM '{source.Vm.Name}' was started, or has lost a disk, meanwhile", Remedy.ShowState(source.Vm.Name),
                "the command can be repeated");
        }

        copies.Flush();
    }

    /// <summary>Cloud Hypervisor cannot fix a moment. Its only disk is shared in one piece, which the file system makes atomic.</summary>
    private bool TryShareAtOnce(DiskPairs copies) =>
        source.Vm.Hypervisor == HypervisorKind.CloudHypervisor && copies is [{ CanShare: true } only]
        && only.To.Handle.TryShare(only.From, 0, only.Bytes);

    /// <returns>False if the moment has ended early.</returns>
    private async Task<bool> TryCopyAsync(DiskPairs copies, CopyProgress progress, CancellationToken token)
    {
        bool isComplete = false;
        try
        {
            await reader.ReadAsync(source, point: null, CopyAllAsync, token);
            return isComplete;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            return false;
        }

        async Task CopyAllAsync(DiskMoment moment)
        {
            Consistency = moment.Consistency;
            await AtMoment();
            foreach (DiskPair copy in copies)
            {
                await moment.CopyAsync(copy, progress, Pace);
            }

            isComplete = true;
        }
    }
}
