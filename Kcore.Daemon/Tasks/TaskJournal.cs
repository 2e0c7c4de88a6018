using System.Collections.Immutable;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;

namespace Kcore.Daemon.Tasks;

/// <summary>Stores the running tasks, so that the next daemon can tell which of them were interrupted.</summary>
internal sealed class TaskJournal(StateDatabase database, EventLog events)
{
    private const string Key = "running-tasks";

    private readonly MetaStore _meta = new(database);
    private readonly Lock _writing = new();
    private ImmutableArray<TaskInfo> _running = [];

    /// <summary>Returns the tasks that the last daemon has not finished, and records an event for each. Call it once, before any other method.</summary>
    public ImmutableArray<TaskInfo> TakeInterrupted()
    {
        ImmutableArray<TaskInfo> left = Read();
        foreach (TaskInfo task in left)
        {
            events.Add(
                EventTypes.TaskInterrupted, $"the task '{task.Text}' was interrupted, because kcored has ended",
                details: ("task", task.Id));
        }

        if (!left.IsEmpty)
        {
            Store(running => running);
        }

        return left;
    }

    public void Begin(TaskInfo task) => Store(running => running.Add(task));

    public void End(string id) => Store(running => running.RemoveAll(t => t.Id == id));

    private ImmutableArray<TaskInfo> Read()
    {
        try
        {
            return _meta.Text(Key) is { } text ? JsonSerializer.Deserialize(text, ApiJson.Default.TaskReport)!.Tasks : [];
        }
        catch (JsonException)
        {
            // A newer version wrote it.
            return [];
        }
    }

    private void Store(Func<ImmutableArray<TaskInfo>, ImmutableArray<TaskInfo>> change)
    {
        lock (_writing)
        {
            _running = change(_running);
            try
            {
                _meta.Set((Key, _running.IsEmpty ? null : JsonSerializer.Serialize(new TaskReport(_running, []), ApiJson.Default.TaskReport)));
            }
            catch (StorageException)
            {
                // The task may be the one that frees the disk.
            }
        }
    }
}
