using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>
/// Flushes the file of a copy. QEMU flushes the disk first and the replica afterwards. So this class begins an expected flush before its
/// request arrives, and both drives work at the same time.
/// </summary>
/// <param name="sync">Flushes the file, and blocks meanwhile.</param>
/// <remarks>Only one flush runs at a time. Linux reports an error once, so a second flush could take the error of the first.</remarks>
internal sealed class CopyFlusher(Action sync)
{
    /// <summary>A guest that flushes after at most this many requests is expected to do so again, as a database does.</summary>
    private const int FewRequests = 4;

    /// <summary>After a flush that took less, the next one runs on the caller's thread, because a change of threads costs more.</summary>
    private static readonly TimeSpan FastFlush = TimeSpan.FromMilliseconds(2);

    private TimeSpan _lastDuration = TimeSpan.MaxValue;
    private long _requests;
    private long _expectedAfter = long.MaxValue;

    /// <summary>Whether <see cref="Latest"/> has begun after the last request, and has answered no flush yet.</summary>
    private bool _isAhead;

    /// <summary>The last flush. It fails if any earlier one has failed.</summary>
    public Task Latest { get; private set; } = Task.CompletedTask;

    /// <summary>True if the guest has sent as many requests as before its last flush, and the drive is free.</summary>
    public bool IsFlushExpected => !_isAhead && _requests >= _expectedAfter && _requests <= FewRequests && Latest.IsCompleted;

    /// <summary>Call this for each request that is not a flush.</summary>
    public void NoteRequest() => (_requests, _isAhead) = (_requests + 1, false);

    public Task FlushEarlyAsync()
    {
        _isAhead = true;
        return Latest = SyncAfterAsync(Latest, mayBlock: true);
    }

    /// <summary>Completes when all earlier requests are on the drive.</summary>
    /// <param name="isOfGuest">False for a checkpoint. It says nothing about the guest, and much data may wait for the drive.</param>
    public Task FlushAsync(bool isOfGuest)
    {
        Latest = _isAhead ? Latest : SyncAfterAsync(Latest, mayBlock: isOfGuest);
        _expectedAfter = isOfGuest && _requests > 0 ? _requests : _expectedAfter;
        (_requests, _isAhead) = (0, false);
        return Latest;
    }

    private async Task SyncAfterAsync(Task earlier, bool mayBlock)
    {
        await earlier;
        if (mayBlock && _lastDuration < FastFlush)
        {
            Sync();
        }
        else
        {
            await Task.Factory.StartNew(Sync, CancellationToken.None, TaskCreationOptions.DenyChildAttach, TaskScheduler.Default);
        }
    }

    private void Sync()
    {
        TimeSpan begun = Host.Uptime;
        sync();
        _lastDuration = Host.Uptime - begun;
    }
}
