using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>Deletes the kept disks whose <see cref="KeptNote.ExpiresAt"/> has passed.</summary>
internal sealed class ExpiredBlocks(VmDirectories directories, TimeProvider time, ILogger logger)
    : HostReconciler("the saved blocks of replicas", time, logger)
{
    /// <summary>Long, because each check wakes the drives of all storages.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromDays(1);

    /// <summary>The clock can be wrong after a boot.</summary>
    private static readonly TimeSpan FirstCheck = TimeSpan.FromHours(1);

    public static void Delete(KeptDisks kept, DateTimeOffset now)
    {
        foreach (DiskFile disk in kept.All().Where(disk => KeptNote.Read(disk)?.ExpiresAt < now))
        {
            OwnFiles.Delete(disk, DiskWarrant.Expired);
        }
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        if (Now < FirstCheck)
        {
            read.Within(FirstCheck - Now);
            return;
        }

        read.Within(PollInterval);
        await Task.Yield();
        Delete(new DiskStore(directories).Kept, Time.GetUtcNow());
    }
}
