using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Transfers.Restores;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>A disk that its VM reads in a backup.</summary>
/// <param name="File">As <see cref="VmDisk.BackupFile"/>.</param>
/// <param name="Socket">Where the hypervisor expects the disk.</param>
internal sealed record BackupDisk(LocalVm Vm, string File, string Socket);

/// <summary>Serves each disk with a <see cref="VmDisk.BackupFile"/> to its hypervisor, until the guest has released it.</summary>
internal sealed class BackupDisks(
    VmTable table, LocalVms locals, VmDirectories directories, TransferWorkers workers, TimeProvider time, ILogger logger)
    : Reconciler<BackupDisk>("the disks that VMs read in backups", time, logger)
{
    protected override int AtOnce => int.MaxValue;

    /// <exception cref="RefusedException">This node cannot read the file.</exception>
    public async Task CheckAsync(string file, CancellationToken token)
    {
        await using ServingWorker worker = Start(file, token);
        await worker.ListensAsync(token);
    }

    protected override IEnumerable<BackupDisk> Plan(Watch read) => read.Read(table.Current).Records.Values.SelectMany(DisksOf);

    protected override async Task<StepFailure?> DoAsync(BackupDisk step, CancellationToken token)
    {
        try
        {
            await step.Vm.WhileAsync(vm => DisksOf(vm).Contains(step), ended => ServeAsync(step, ended), token);
            return null;
        }
        catch (RefusedException e)
        {
            return new StepFailure($"VM {step.Vm.First.Name}: {e.Message}");
        }
    }

    private IEnumerable<BackupDisk> DisksOf(VmRecord vm) =>
        from disk in vm.Disks
        where disk.BackupFile is not null && vm.Phase is VmPhase.Ready or VmPhase.RollingBack
        select new BackupDisk(locals.Of(vm), disk.BackupFile!, directories.Of(vm).BackupOf(disk));

    private ServingWorker Start(string file, CancellationToken token) =>
        new(workers, socket => new WorkerOrder { Serving = new ServeDiskJob(file, socket) }, Time, token);

    private async Task ServeAsync(BackupDisk disk, CancellationToken token)
    {
        // QEMU answers no command while it waits for the greeting of a server, so the socket appears only now.
        await using ServingWorker worker = Start(disk.File, token);
        await worker.ListensAsync(token);
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        using IListener listener = HypervisorUser.Listen(disk.Socket);
        disk.Vm.Wake();
        Task relaying = RelayAsync(listener, worker, ended.Token);
        try
        {
            await await Task.WhenAny(worker.Ended, relaying);
        }
        finally
        {
            await ended.CancelAsync();
            await relaying.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task RelayAsync(IListener listener, ServingWorker worker, CancellationToken token)
    {
        while (true)
        {
            await using Stream hypervisor = await listener.AcceptAsync(token);
            await using Stream server = await worker.ConnectAsync(token);
            await Splice.RunAsync(hypervisor, server, token);
        }
    }
}
