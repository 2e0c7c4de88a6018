using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Monitors;

namespace Kcore.Daemon.Vms.Copies;

/// <summary>Makes copies equal to the disks of a running guest, up to the moment at which mirrors take over. Protection and moves use it.</summary>
internal sealed class GuestCopy(QmpMonitor guest, ImmutableArray<(DiskChanges Changes, CopyClient To)> disks)
{
    /// <summary>A round of copying that is smaller than this takes less time than the preparation of the next one.</summary>
    private const long SmallRound = 1024 * 1024;

    /// <summary>For each disk, the bitmap of what its copy lacks.</summary>
    private readonly string[] _since = new string[disks.Length];

    /// <summary>Copies the disks while the guest uses them. All are copied in the same rounds, so that little is left of each of them at the end.</summary>
    /// <param name="bases">As <see cref="Files.DiskLabel.Bases"/>. A disk is compared completely unless QEMU still has the bitmap that its copy names.</param>
    /// <param name="pace">Limits the old data. Later rounds have only what the guest writes meanwhile, and would never end if they were slower.</param>
    public async Task CatchUpAsync(IReadOnlyDictionary<string, string> bases, SendingPace? pace, Action<TransferProgress> report, CancellationToken token)
    {
        foreach ((int i, (DiskChanges changes, CopyClient to)) in disks.Index())
        {
            _since[i] = await changes.FirstAsync(bases.GetValueOrDefault(changes.Disk.Name), to, pace, report, token);
        }

        long last, size = long.MaxValue;
        do
        {
            (last, size) = (size, 0);
            foreach ((int i, (DiskChanges changes, CopyClient to)) in disks.Index())
            {
                bool isOld = _since[i] != DiskChanges.Unfinished && last == long.MaxValue;
                (_since[i], long copied) = await changes.CopyRoundAsync(_since[i], to, isOld ? pace : null, report, token);
                size += copied;
            }
        }
        while (size > SmallRound && size <= last / 2);

        foreach ((DiskChanges changes, _) in disks)
        {
            await changes.PreparePauseAsync(token);
        }
    }

    /// <summary>Pauses the guest, copies the rest of all disks, and begins their mirrors. Call <see cref="DiskChanges.EndReadingAsync"/> afterwards.</summary>
    /// <exception cref="IOException">The copies may lack a write.</exception>
    public async Task SwitchAsync(Func<Task> beginMirrors, CancellationToken token)
    {
        string status = await guest.RunStateAsync(token);
        if (status == "suspended")
        {
            throw new IOException("the guest has suspended itself, and could wake up before its disk has a mirror");
        }

        // In all other states the guest stands still already, and QEMU must remember why.
        bool isRunning = status == "running";
        try
        {
            await (isRunning ? guest.PauseAsync(token) : Task.CompletedTask);
            foreach ((int i, (DiskChanges changes, CopyClient to)) in disks.Index())
            {
                await changes.CopyAsync(_since[i], to, pace: null, _ => { }, token);
                await to.SettleAsync(token);
            }

            await beginMirrors();
            if (await guest.RunStateAsync(token) == "running")
            {
                throw new IOException("the guest was continued before its disks had mirrors");
            }
        }
        finally
        {
            if (isRunning)
            {
                await guest.ContinueAsync(CancellationToken.None);
            }
        }
    }
}
