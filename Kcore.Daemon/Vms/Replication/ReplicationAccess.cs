using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>
/// Lets one connection at a time write the copy of each disk of a VM. After a reconnection, QEMU repeats its last writes. If an earlier connection still had one of them in a
/// buffer, it could overwrite newer data.
/// </summary>
internal sealed class ReplicationAccess : IDisposable
{
    /// <summary>By the name of the disk. Guards itself and the fields below.</summary>
    private readonly Dictionary<string, Use> _disks = new(StringComparer.Ordinal);
    private bool _isOver;

    /// <summary>Whether the copies of all these disks are connected with the other node.</summary>
    public bool AreUsed(params IEnumerable<string> disks)
    {
        lock (_disks)
        {
            return disks.All(d => _disks.GetValueOrDefault(d) is { Present: not null });
        }
    }

    /// <summary>Ends the earlier use of a disk, and waits for its end before the new one begins.</summary>
    /// <returns>False if nobody may write the copies any more.</returns>
    /// <exception cref="OperationCanceledException">A later use has begun.</exception>
    public async Task<bool> TryUseAsync(string disk, Func<CancellationToken, Task> use, CancellationToken token)
    {
        using CancellationTokenSource own = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task earlier;
        Use known;
        lock (_disks)
        {
            if (_isOver)
            {
                return false;
            }

            known = _disks.TryGetValue(disk, out Use? before) ? before : _disks[disk] = new Use();
            earlier = known.Present?.CancelAsync() ?? Task.CompletedTask;
            known.Present = own;
        }

        try
        {
            await earlier;
            using Turn turn = await Turn.TakeAsync(known.Turn, own.Token);
            await use(own.Token);
            return true;
        }
        finally
        {
            lock (_disks)
            {
                known.Present = known.Present == own ? null : known.Present;
            }
        }
    }

    /// <summary>Ends all present uses, and waits until their last writes are done. Nobody can write the copies afterwards.</summary>
    public async Task EndAsync()
    {
        Use[] all;
        Task[] present;
        lock (_disks)
        {
            _isOver = true;
            all = [.. _disks.Values];
            present = [.. all.Select(u => u.Present?.CancelAsync() ?? Task.CompletedTask)];
        }

        await Task.WhenAll(present);
        foreach (Use use in all)
        {
            using Turn turn = await Turn.TakeAsync(use.Turn);
        }
    }

    public void Dispose()
    {
        foreach (Use use in _disks.Values)
        {
            use.Turn.Dispose();
        }
    }

    private sealed class Use
    {
        public SemaphoreSlim Turn { get; } = new(1, 1);

        public CancellationTokenSource? Present { get; set; }
    }
}
