using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Transfers.Files;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;
using Microsoft.Extensions.Hosting;

namespace Kcore.Daemon.Tasks;

/// <summary>One backup in a directory of this node.</summary>
/// <param name="Backup">As <see cref="SingleBackup.Name"/>.</param>
internal sealed record VisitedBackup(BackupOrigin Origin, VmIdentity Vm, string Backup);

/// <summary>Passes questions about the files in a backup to its <see cref="BrowseJob"/>, and starts that job if none runs.</summary>
internal sealed class BackupVisits(TransferWorkers workers, IHostApplicationLifetime daemon, TimeProvider time)
{
    /// <summary>Each job has a VM of libguestfs, with up to 1.3 GiB of memory.</summary>
    private const int OpenMax = 3;

    private readonly Lock _turn = new();
    private readonly Dictionary<VisitedBackup, ServingWorker> _open = [];

    /// <param name="use">Gets the answer, and the connection with the <see cref="Frames"/> of a download.</param>
    /// <exception cref="RefusedException">The backup or the path cannot be read.</exception>
    public async Task AskAsync(VisitedBackup backup, FileQuestion question, Func<GuestFileList, Stream, Task> use, CancellationToken token)
    {
        // The job ends when nobody has asked for a while, which may have been just now.
        (Stream job, FileAnswer answer) = await TrySendAsync(backup, question, token) ?? await TrySendAsync(backup, question, token)
            ?? throw Errors.Unavailable("the process that reads the backup has ended", Remedy.Run("journalctl -u kcored"));
        await using (job)
        {
            await use(answer.List ?? throw new RefusedException(answer.Problem!.OfJob()), job);
        }
    }

    private async Task<(Stream, FileAnswer)?> TrySendAsync(VisitedBackup backup, FileQuestion question, CancellationToken token)
    {
        ServingWorker worker = WorkerOf(backup);
        Stream? job = null;
        try
        {
            job = await worker.ConnectAsync(token);
            await Frames.WriteAsync(job, JsonSerializer.SerializeToUtf8Bytes(question, BrowseJson.Default.FileQuestion), token);
            FileAnswer answer = JsonSerializer.Deserialize(await Frames.ReadAsync(job, token), BrowseJson.Default.FileAnswer)!;
            (Stream connection, job) = (job, null);
            return (connection, answer);
        }
        catch (IOException)
        {
            await worker.Ended.WaitAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            token.ThrowIfCancellationRequested();
            return null;
        }
        finally
        {
            await (job?.DisposeAsync() ?? ValueTask.CompletedTask);
        }
    }

    private ServingWorker WorkerOf(VisitedBackup backup)
    {
        lock (_turn)
        {
            foreach ((VisitedBackup ended, ServingWorker idle) in _open.Where(visit => visit.Value.Ended.IsCompleted).ToArray())
            {
                _open.Remove(ended);
                _ = idle.DisposeAsync().AsTask();
            }

            if (!_open.TryGetValue(backup, out ServingWorker? worker))
            {
                worker = _open.Count < OpenMax
                    ? new ServingWorker(workers, OrderOf, time, daemon.ApplicationStopping)
                    : throw Errors.Exhausted($"{OpenMax} other backups are open on this node", "each closes after two idle minutes");
                _open[backup] = worker;
            }

            return worker;
        }

        WorkerOrder OrderOf(string socket) => new() { Browsing = new BrowseJob(backup.Origin, backup.Vm, backup.Backup, socket) };
    }
}
