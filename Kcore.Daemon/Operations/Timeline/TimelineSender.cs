using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>
/// Copies the events of this node into its timeline, and sends them to the keepers. A node that becomes a keeper also gets all events of
/// other nodes that this one has.
/// </summary>
internal sealed class TimelineSender(
    LocalNode self, ICatalog catalog, EventLog events, TimelineStore store, NodeProxy proxy, TimeProvider time, ILogger logger)
    : HostReconciler("the timeline", time, logger)
{
    private const int Page = 200;

    private static readonly TimeSpan SendLimit = TimeSpan.FromSeconds(5), RetryPause = TimeSpan.FromSeconds(10);

    /// <summary>The position up to which each node has got the events. After a restart, all are sent again.</summary>
    private readonly Dictionary<NodeId, long> _sent = [];

    /// <summary>The keepers that have got the events of other nodes, too.</summary>
    private readonly HashSet<NodeId> _complete = [];

    /// <summary>The value of <see cref="TimelineStore.Written"/> at which a node had all events. This saves a query.</summary>
    private readonly Dictionary<NodeId, object> _sentState = [];

    private long? _copied;
    private long? _copiedRevision;

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        read.Read(events.Latest);
        (_, long revision) = events.Latest.Read();
        CatalogSnapshot now = read.Read(catalog.Current, facts => (facts.Gossip.Members, facts.View.Nodes, facts.View.Voters));
        ValueList<NodeId> keepers = TimelineKeepers.Of(now);
        try
        {
            // A read flushes the routine events, which the log collects for some seconds.
            if (revision != _copiedRevision)
            {
                CopyOwnEvents();
                _copiedRevision = revision;
            }

            _complete.IntersectWith(keepers);
            object written = store.Written.Current;
            foreach (NodeId keeper in keepers.Where(node => node != self.Id && !IsUpToDate(node, written)))
            {
                if (await TrySendAsync(keeper, token))
                {
                    _sentState[keeper] = written;
                }
                else
                {
                    read.Within(RetryPause);
                }
            }
        }
        catch (Persistence.StorageException)
        {
            // A disk that is full or fails has findings of its own.
            read.Within(RetryPause);
        }
    }

    private bool IsUpToDate(NodeId keeper, object written) =>
        _complete.Contains(keeper) && _sentState.GetValueOrDefault(keeper) == written;

    private void CopyOwnEvents()
    {
        _copied ??= store.LastOwnSequence();
        for (List<EventInfo> page = events.Since(_copied.Value, Page); page.Count > 0; page = events.Since(_copied.Value, Page))
        {
            List<EventInfo> chosen = page.FindAll(TimelineEvents.Belongs);
            if (chosen.Count > 0)
            {
                store.Add(chosen, isOwn: true);
            }

            _copied = page[^1].Sequence;
        }
    }

    private async Task<bool> TrySendAsync(NodeId keeper, CancellationToken token)
    {
        while (true)
        {
            List<(long Position, EventInfo Event)> page = store.After(_sent.GetValueOrDefault(keeper), _complete.Contains(keeper), Page);
            if (page.Count == 0)
            {
                _complete.Add(keeper);
                return true;
            }

            var batch = new EventReport([.. page.Select(row => row.Event)], []);
            using var limit = new TimeLimit(SendLimit, Time, token);
            try
            {
                await proxy.SendAsync(
                    keeper, HttpMethod.Post, TimelineEndpoints.PathOf(self.Id), batch, ApiJson.Default.EventReport,
                    Replies.Json.EventReport, caller: null, limit.Token);
            }
            catch (Exception e) when (e is RefusedException or IOException or OperationCanceledException && !token.IsCancellationRequested)
            {
                return false;
            }

            _sent[keeper] = page[^1].Position;
        }
    }
}
