using System.Globalization;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Catalog;

/// <summary>The catalog at one moment: the state of gossip, and the view that was computed from it.</summary>
internal sealed record CatalogSnapshot(GossipView Gossip, CatalogView View)
{
    public string Digest => Gossip.Digest.ToString("x16", CultureInfo.InvariantCulture);

    public string NameOf(NodeId node) =>
        Gossip.Members.Find(node)?.Name ?? (View.Nodes.TryGetValue(node, out NodeFact? fact) ? fact.Name : node.Short);

    public bool IsWitness(NodeId node) => View.Nodes.GetValueOrDefault(node) is { IsWitness: true };

    /// <summary>Finds a node by name or id. Returns null if there is none.</summary>
    /// <exception cref="RefusedException">Several nodes have this name.</exception>
    public NodeId? FindNode(string nameOrId) => NodeNames.Meant(nameOrId, Gossip.Members.Members.Select(m => (m.Id, m.Name)), Gossip);

    /// <summary>Returns the name of a live node that takes VMs and NICs, for commands that errors suggest. Null if there is none.</summary>
    /// <param name="present">The node that has the VM or NIC now.</param>
    public string? OtherNode(NodeId present) => Gossip.Members.Members
        .Where(m => m.Status == MemberStatus.Alive && m.Id != present && View.Nodes.TryGetValue(m.Id, out NodeFact? fact) && !fact.Drained && !fact.VxlanDisabled)
        .Select(m => m.Name)
        .Order(StringComparer.Ordinal)
        .FirstOrDefault();
}

/// <summary>Computes a view from every new state of gossip and publishes both together.</summary>
internal sealed partial class CatalogHub(ClusterLoop cluster, TimeProvider time, ILogger logger) : ICatalog
{
    private static readonly Throttle _respite = new(PerFact: TimeSpan.FromMicroseconds(5), Most: TimeSpan.FromMilliseconds(250));

    public Published<CatalogSnapshot> Current { get; } = new(new CatalogSnapshot(cluster.View.Current, CatalogView.Empty));

    private readonly CatalogViewBuilder _builder = new();

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        while (true)
        {
            (GossipView gossip, long revision) = cluster.View.Read();
            CatalogSnapshot last = Current.Current;

            // Members change much more often than facts. While the facts stay the same, gossip returns the same list, so the last view is still valid.
            long begun = time.GetTimestamp();
            CatalogView view = gossip.Origins == last.Gossip.Origins ? last.View : _builder.Next(gossip.Origins);
            TimeSpan rest = _respite.After(time.GetElapsedTime(begun), gossip.Origins.Sum(o => o.Entries.Length));
            Current.Replace(new CatalogSnapshot(gossip, view));
            if (gossip.Digest != last.Gossip.Digest)
            {
                // Log this here and not in the gossip loop, so that the loop can forward the change to the next node without delay.
                Log.Learnt(logger, gossip.Since, gossip.Digest);
            }

            if (rest > TimeSpan.Zero)
            {
                await Task.Delay(rest, time, stoppingToken);
            }

            await cluster.View.ChangedSince(revision, stoppingToken);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1126, LogLevel.Debug, "Since {Since:O} the catalog's digest is {Digest:x16}")]
        public static partial void Learnt(ILogger logger, DateTimeOffset since, ulong digest);
    }
}
