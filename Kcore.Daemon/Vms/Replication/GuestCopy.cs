using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>
/// Makes copies equal to the disks of a running guest. It copies in rounds while these shrink. Then the mirrors begin, which slow the guest down to the rate
/// of the link, and the rest is sent between the writes of the guest. Nothing is sent while the guest is paused. Protection and moves use it.
/// </summary>
internal sealed class GuestCopy(QmpMonitor guest, ImmutableArray<(DiskChanges Changes, ReplicationClient To)> disks)
{
    /// <summary>A round of copying that is smaller than this takes less time than the preparation of the next one.</summary>
    private const long SmallRound = 1024 * 1024;

    /// <summary>For each disk, the bitmap of what its copy lacks.</summary>
    private readonly string[] _since = new string[disks.Length];

    /// <summary>As <see cref="CopyBases.SavingOf"/>, by the name of the disk. Null saves nothing.</summary>
    public Func<string, BlockSaving>? SavingOf { get; init; }

    /// <param name="bytes">What the last round has copied.</param>
    /// <param name="bytesBefore">What the round before it has copied.</param>
    public static bool IsWorthAnotherRound(long bytes, long bytesBefore) => bytes > SmallRound && bytes <= bytesBefore / 2;

    /// <summary>Copies the disks while the guest uses them. All are copied in the same rounds, so that little is left of each of them at the end.</summary>
    /// <param name="bases">As <see cref="Files.DiskLabel.Bases"/>. A disk is compared completely unless QEMU still has the bitmap that its copy names.</param>
    /// <param name="pace">Limits the old data. Later rounds have only what the guest writes meanwhile, and would never end if they were slower.</param>
    public async Task CatchUpAsync(IReadOnlyDictionary<string, string> bases, SendingPace? pace, Action<TransferProgress> report, CancellationToken token)
    {
        foreach ((int i, (DiskChanges changes, ReplicationClient to)) in disks.Index())
        {
            string name = changes.Disk.Name;
            BlockSaving saving = SavingOf?.Invoke(name) ?? BlockSaving.None;
            _since[i] = await changes.FirstAsync(bases.GetValueOrDefault(name), saving, to, pace, report, token);
        }

        long last, size = long.MaxValue;
        do
        {
            (last, size) = (size, 0);
            foreach ((int i, (DiskChanges changes, ReplicationClient to)) in disks.Index())
            {
                bool isOld = _since[i] != DiskChanges.Unfinished && last == long.MaxValue;
                (_since[i], long copied) = await changes.CopyRoundAsync(_since[i], to, isOld ? pace : null, report, token);
                size += copied;
            }
        }
        while (IsWorthAnotherRound(size, last));

        foreach ((DiskChanges changes, _) in disks)
        {
            await changes.PreparePauseAsync(token);
        }
    }

    /// <summary>Pauses the guest, notes what the copies lack, and begins the mirrors.</summary>
    /// <param name="relays">One for each disk.</param>
    /// <exception cref="IOException">The copies may lack a write.</exception>
    public async Task SwitchAsync(MirrorRelay[] relays, Func<Task> beginMirrors, CancellationToken token)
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
            foreach ((int i, (DiskChanges changes, ReplicationClient to)) in disks.Index())
            {
                relays[i].Expect(await changes.ListAsync(_since[i], to.Bytes, token));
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

    /// <summary>
    /// Sends what the copies lacked at the switch. This reads the files themselves, because the end of an export would stop the whole guest until its writes
    /// in progress have crossed the link.
    /// </summary>
    /// <inheritdoc cref="SwitchAsync"/>
    public async Task FillAsync(MirrorRelay[] relays, Action<TransferProgress> report, CancellationToken token)
    {
        foreach ((int i, (DiskChanges changes, _)) in disks.Index())
        {
            await using HostFile file = Host.Files.Open(changes.Disk.Path, OpenMode.Read, followsLinks: true);

            // QEMU bypasses the page cache, so a page that was read during one of its writes can be stale.
            file.Uncache();
            await relays[i].FillAsync(file, (sent, total) => report(DiskSender.ProgressOf(changes.Disk, sent, total)), token);
            file.Uncache();
        }
    }
}
