using System.Diagnostics.CodeAnalysis;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Replication;

/// <summary>
/// The only thread that uses the store, so that the consensus loop never waits for a disk. It executes jobs in order and reports each result to the
/// loop. During a report, this thread may also do work of the loop. The loop has at most one batch, one snapshot and one space check pending, which
/// limits the queue.
/// </summary>
internal sealed class StorageWriter : IAsyncDisposable
{
    private static readonly TimeSpan HangLimit = TimeSpan.FromSeconds(3);

    // Use a monitor, because the consumer is a dedicated thread.
    private readonly object _door = new();
    private readonly Queue<Job> _jobs = new();
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly RaftStore _store;
    private readonly TimeProvider _time;
    private readonly Action<StorageOutcome> _report;
    private bool _isOver;

    public StorageWriter(RaftStore store, TimeProvider time, Action<StorageOutcome> report)
    {
        _store = store;
        _time = time;
        _report = report;
        new Thread(Run) { IsBackground = true, Name = "raft-log" }.Start();
    }

    public void Write(StorageBatch batch) => Add(new Job(batch, null, 0));

    public void SaveSnapshot(RaftSnapshot snapshot, ulong keepFrom) => Add(new Job(null, snapshot, keepFrom));

    /// <summary>Checks whether a full disk has space again.</summary>
    public void CheckSpace() => Add(new Job(null, null, 0));

    /// <summary>
    /// Finishes the pending jobs and ends the thread. If the disk hangs, the wait ends after a limit. The thread is a background thread, and nothing
    /// that it may still write was ever acknowledged.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        lock (_door)
        {
            _isOver = true;
            Monitor.Pulse(_door);
        }

        try
        {
            await _ended.Task.WaitAsync(HangLimit, _time);
        }
        catch (TimeoutException)
        {
            IsHanging = true;
        }
    }

    /// <summary>True after <see cref="DisposeAsync"/> if the thread still uses the store. The store must then not be closed.</summary>
    public bool IsHanging { get; private set; }

    private void Run()
    {
        while (TryTake(out Job? job))
        {
            _report(Do(job));
        }

        _ended.SetResult();
    }

    private void Add(Job job)
    {
        lock (_door)
        {
            _jobs.Enqueue(job);
            Monitor.Pulse(_door);
        }
    }

    // Waits for the next job. Returns false if the writer was disposed and no job is left.
    private bool TryTake([NotNullWhen(true)] out Job? job)
    {
        lock (_door)
        {
            while (_jobs.Count == 0 && !_isOver)
            {
                Monitor.Wait(_door);
            }

            return _jobs.TryDequeue(out job);
        }
    }

    private StorageOutcome Do(Job job)
    {
        long start = _time.GetTimestamp();
        try
        {
            if (job.Batch is { } batch)
            {
                _store.Write(batch);
                return new StorageOutcome.Written(batch.Id, _time.GetElapsedTime(start), _store.IsSpaceLow);
            }

            if (job.Snapshot is { } snapshot)
            {
                _store.SaveSnapshot(snapshot, job.KeepFrom);
                return new StorageOutcome.SnapshotSaved(snapshot, job.KeepFrom, _store.IsSpaceLow);
            }

            _store.CheckSpace();
            return new StorageOutcome.SpaceChecked(_store.IsSpaceLow);
        }
        catch (DiskFullException full) when (job.Snapshot is not null)
        {
            return new StorageOutcome.NoSnapshot(full.Message);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return new StorageOutcome.Failed(failure.Message);
        }
    }

    private sealed record Job(StorageBatch? Batch, RaftSnapshot? Snapshot, ulong KeepFrom);
}

/// <summary>The result of a job of the <see cref="StorageWriter"/>.</summary>
internal abstract record StorageOutcome
{
    private StorageOutcome()
    {
    }

    public sealed record Written(ulong BatchId, TimeSpan Duration, bool IsSpaceLow) : StorageOutcome;

    public sealed record SnapshotSaved(RaftSnapshot Snapshot, ulong KeepFrom, bool IsSpaceLow) : StorageOutcome;

    public sealed record NoSnapshot(string Text) : StorageOutcome;

    public sealed record SpaceChecked(bool IsSpaceLow) : StorageOutcome;

    public sealed record Failed(string Text) : StorageOutcome;
}
