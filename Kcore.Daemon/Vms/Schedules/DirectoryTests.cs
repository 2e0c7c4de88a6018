using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Tasks;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Offsite;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Tests a directory for backups on this node, in a worker.</summary>
internal sealed class DirectoryTests(TransferWorkers workers, TimeProvider time)
{
    /// <summary>The disks of a NAS may have to spin up first.</summary>
    private static readonly TimeSpan DirectoryLimit = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan RepositoryLimit = TimeSpan.FromSeconds(90);

    /// <summary>Checks a request, and returns its job.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static DirectoryTestJob JobOf(TestBackupDirectoryRequest request)
    {
        var share = ShareRequest.Of(request.To, request.SharePassword);
        if (request.To?.Trim() is not { } to || (share is null && !to.StartsWith('/')) || to.Any(char.IsControl))
        {
            throw Errors.Invalid("the directory for the backups must begin with '/', nfs:// or smb://, and have no control characters");
        }

        string? address = ScheduleRequest.RepositoryOf(new CreateBackupRequest { Name = "", CopyTo = request.CopyTo, CopySecret = request.CopySecret });
        return new DirectoryTestJob(to)
        {
            SharePassword = share?.Password,
            Creates = request.Create == true,
            AllowsSystemDisk = request.AllowSystemDisk == true,
            Repository = address is null ? null : new ResticRepository(
                address, request.CopySecret ?? throw Errors.Invalid($"the test of {address} needs its password")),
        };
    }

    /// <exception cref="RefusedException">The directory or the repository cannot be used, or does not answer in time.</exception>
    public async Task<BackupDirectoryTest> RunAsync(DirectoryTestJob job, CancellationToken token)
    {
        TimeSpan most = job.Repository is null ? DirectoryLimit : RepositoryLimit;
        using var limit = new TimeLimit(most, time, token);
        try
        {
            return (await workers.RunAsync(new WorkerOrder { DirectoryTest = job }, JobGrant.OfDaemon, task: null, limit.Token)).DirectoryTest!;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            string place = job.Repository is null ? job.To : $"{job.To} or {job.Repository.Address}";
            throw Errors.Unavailable(
                $"{place} has not answered within {most.TotalSeconds:0} s", "its server may be down, or still waking up");
        }
    }
}
