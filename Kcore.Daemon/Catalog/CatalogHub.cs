using System.Collections.Immutable;
using System.Globalization;
using System.Net;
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

    /// <summary>Null outside of a cluster.</summary>
    public UInt128? ClusterId { get; init; }

    /// <summary>See <see cref="MissingNodes"/>.</summary>
    public ImmutableArray<Member> Missing { get; init; } = [];

    /// <summary>All nodes that users see: the members of gossip and the missing nodes.</summary>
    public IEnumerable<Member> Members => Gossip.Members.Members.Concat(Missing);

    /// <summary>The nodes whose answers a complete list needs. Omits missing nodes that a daemon which has just started may still meet.</summary>
    public IEnumerable<Member> Surveyed =>
        Gossip.Members.Members.Where(m => m.Status != MemberStatus.Left).Concat(Missing.Where(m => m.Status == MemberStatus.Dead));

    /// <summary>Returns one of <see cref="Members"/>, or null.</summary>
    public Member? MemberOf(NodeId node) => Gossip.Members.Find(node) ?? Missing.FirstOrDefault(m => m.Id == node);

    /// <summary>The state of a node as users see it, such as <c>alive</c>.</summary>
    public string StatusOf(NodeId node) => MemberOf(node)?.Status.ToString().ToLowerInvariant() ?? "unknown";

    public string NameOf(NodeId node) =>
        Gossip.Members.Find(node)?.Name ?? View.Nodes.GetValueOrDefault(node)?.Name ?? View.Admissions.FirstOrDefault(a => a.Node == node)?.Name ?? node.Short;

    /// <summary>The address at which the LAN reaches a member. In the mesh, it differs from the one that other nodes use.</summary>
    public IPAddress HostAddressOf(Member member) => View.Nodes.GetValueOrDefault(member.Id)?.AddressBesideMesh ?? member.Endpoint.Address;

    public bool IsWitness(NodeId node) => View.Nodes.GetValueOrDefault(node) is { IsWitness: true };

    /// <summary>
    /// Returns the active nodes on which an overlay is pending although they have not published that. A node publishes only the result,
    /// because every report is work for all nodes.
    /// </summary>
    public IEnumerable<NodeId> ImpliedParticipants(Network network) => network.IsOverlay
        ? Gossip.Members.Members
            .Where(m => m.IsActive && network.Spec.Nodes.Contains(m.Id) && View.Nodes.GetValueOrDefault(m.Id) is { VxlanDisabled: false })
            .Select(m => m.Id)
            .Where(node => View.PartOf(network.Uid, node) is null)
        : [];

    /// <summary>Finds a node by name or id. Returns null if there is none.</summary>
    /// <exception cref="RefusedException">Several nodes have this name.</exception>
    public NodeId? FindNode(string nameOrId) => NodeNames.Meant(nameOrId, Members.Select(m => (m.Id, m.Name)), Gossip);

    /// <summary>Returns the name of a live node that takes VMs and NICs, for commands that errors suggest. Null if there is none.</summary>
    /// <param name="present">The node that has the VM or NIC now.</param>
    /// <param name="preferred">Comes first if it takes them.</param>
    public string? OtherNode(NodeId present, NodeId? preferred = null) => Gossip.Members.Members
        .Where(m => m.Status == MemberStatus.Alive && m.Id != present && View.Nodes.TryGetValue(m.Id, out NodeFact? fact) && !fact.Drained && !fact.VxlanDisabled)
        .OrderBy(m => m.Id != preferred)
        .ThenBy(m => m.Name, StringComparer.Ordinal)
        .FirstOrDefault()?.Name;

    /// <summary>Returns the node with the complete replica of a VM, or null. A migration to that node sends only the changes.</summary>
    public NodeId? NodeWithReplicaOf(UInt128 vm)
    {
        ProtectionFact? row = View.Protections.GetValueOrDefault(vm);
        return row is { IsComplete: true } ? row.Copy : null;
    }
}

/// <summary>Computes a view from every new state of gossip and publishes both together.</summary>
internal sealed partial class CatalogHub(ClusterLoop cluster, TimeProvider time, ILogger logger) : ICatalog
{
    private static readonly Throttle _respite = new(PerFact: TimeSpan.FromMicroseconds(5), Most: TimeSpan.FromMilliseconds(250));

    /// <summary>How often the loop checks whether a missing node has become dead.</summary>
    private static readonly TimeSpan _missingPace = TimeSpan.FromSeconds(1);

    public Published<CatalogSnapshot> Current { get; } = new(new CatalogSnapshot(cluster.View.Current, CatalogView.Empty));

    private readonly CatalogViewBuilder _builder = new();
    private readonly MissingNodes _missing = new();

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        long started = time.GetTimestamp();
        while (true)
        {
            (GossipView gossip, long revision) = cluster.View.Read();
            CatalogSnapshot last = Current.Current;

            // Members change much more often than facts. While the facts stay the same, gossip returns the same object, so the last
            // view is still valid.
            long begun = time.GetTimestamp();
            CatalogView view = gossip.Facts == last.Gossip.Facts ? last.View : _builder.Next(gossip.Facts);
            TimeSpan rest = _respite.After(time.GetElapsedTime(begun), gossip.Facts.Count);
            var next = new CatalogSnapshot(gossip, view) { ClusterId = cluster.ClusterId };
            bool isComplete = last.Missing.IsEmpty && !Subscription.Nodes.Concerns(last, next);
            ImmutableArray<Member> missing = isComplete ? [] : _missing.In(next, time.GetElapsedTime(started));
            Current.Replace(next with { Missing = missing });
            if (gossip.Digest != last.Gossip.Digest)
            {
                // Log this here and not in the gossip loop, so that the loop can forward the change to the next node without delay.
                Log.Learnt(logger, gossip.Since, gossip.Digest);
            }

            if (rest > TimeSpan.Zero)
            {
                await Task.Delay(rest, time, stoppingToken);
            }

            if (missing.Any(m => m.Status == MemberStatus.Suspect))
            {
                await TimeLimit.TryAsync(token => cluster.View.ChangedSince(revision, token), _missingPace, time, stoppingToken);
            }
            else
            {
                await cluster.View.ChangedSince(revision, stoppingToken);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1126, LogLevel.Debug, "Since {Since:O} the catalog's digest is {Digest:x16}")]
        public static partial void Learnt(ILogger logger, DateTimeOffset since, ulong digest);
    }
}
