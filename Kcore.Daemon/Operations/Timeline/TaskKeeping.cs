using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Tasks;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Stores the ended tasks of this node, and sends them to the keepers, which list them while this node is dead.</summary>
internal sealed class TaskKeeping(
    LocalNode self, ICatalog catalog, TaskBoard board, TaskArchive archive, NodeProxy proxy, TimeProvider time, ILogger logger)
    : HostReconciler("the ended tasks", time, logger)
{
    private static readonly TimeSpan SendLimit = TimeSpan.FromSeconds(5), RetryPause = TimeSpan.FromSeconds(30);

    /// <summary>A task that is refused at once leaves the list when its client has got the refusal. That takes less than this.</summary>
    private static readonly TimeSpan RefusalTime = TimeSpan.FromMilliseconds(500);

    /// <summary>The ids of the tasks that this node and each keeper have.</summary>
    private readonly Dictionary<NodeId, HashSet<string>> _delivered = [];

    /// <summary>Returns the tasks that this node answers for: its own, and the kept ones of dead nodes.</summary>
    public ImmutableArray<TaskInfo> List()
    {
        IEnumerable<string> dead = catalog.Current.Current.Members.Where(m => m.Status == MemberStatus.Dead).Select(m => m.Name);
        try
        {
            return [.. board.List().Concat(dead.Append(self.Name).SelectMany(archive.Of)).DistinctBy(t => t.Id).OrderBy(t => t.StartedAt)];
        }
        catch (StorageException)
        {
            // A disk that fails has findings of its own.
            return board.List();
        }
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        read.Read(board.Ended);
        CatalogSnapshot now = read.Read(catalog.Current, facts => (facts.Gossip.Members, facts.View.Nodes, facts.View.Voters));
        ILookup<bool, TaskInfo> isFresh = board.List().Where(task => task.EndedAt is not null)
            .ToLookup(task => (Time.GetUtcNow() - task.EndedAt!.Value).Duration() < RefusalTime);
        if (isFresh.Contains(true))
        {
            read.Within(RefusalTime);
        }

        TaskInfo[] ended = [.. isFresh[false].OrderBy(task => task.EndedAt)];
        foreach (NodeId node in TimelineKeepers.Of(now).Prepend(self.Id).Distinct())
        {
            TaskInfo[] missing = [.. ended.ExceptBy(_delivered.GetValueOrDefault(node) ?? [], task => task.Id)];
            if (missing is [] || await TryDeliverAsync(node, missing, token))
            {
                _delivered[node] = [.. ended.Select(task => task.Id)];
            }
            else
            {
                read.Within(RetryPause);
            }
        }
    }

    private async Task<bool> TryDeliverAsync(NodeId node, TaskInfo[] tasks, CancellationToken token)
    {
        using var limit = new TimeLimit(SendLimit, Time, token);
        try
        {
            if (node == self.Id)
            {
                archive.Add(tasks);
                return true;
            }

            await proxy.SendAsync(
                node, HttpMethod.Post, TimelineEndpoints.TasksOf(self.Id), new TaskReport([.. tasks], []), ApiJson.Default.TaskReport,
                Replies.Json.TaskReport, caller: null, limit.Token);
            return true;
        }
        catch (Exception e) when (e is RefusedException or IOException or StorageException || limit.IsOver)
        {
            return false;
        }
    }
}
