using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>
/// Finds the nodes that the log has admitted and that gossip does not know. Gossip stores no members, so it forgets a dead node when all daemons restart.
/// Pure: the caller passes the time.
/// </summary>
internal sealed class MissingNodes
{
    /// <summary>
    /// A missing node is suspect for this time, and then dead. A daemon that starts meets all live members much sooner. The time is shorter than the delay of
    /// events and alerts, so a restart does not report a dead node as solved.
    /// </summary>
    public static readonly TimeSpan Grace = TimeSpan.FromSeconds(10);

    private readonly HoldingSince<NodeId> _missing = new();

    /// <param name="time">Monotonic time.</param>
    /// <returns>The nodes with their last published name and address. Their ports and counters are 0.</returns>
    public ImmutableArray<Member> In(CatalogSnapshot now, TimeSpan time)
    {
        MembershipView members = now.Gossip.Members;
        bool isGossiping = members.Find(members.Self) is not null;
        NodeId[] missing = isGossiping
            ? [.. now.View.Admissions.Select(a => a.Node).Where(n => members.Find(n) is null && !now.View.Removals.ContainsKey(n))]
            : [];
        _missing.Update(missing, time);
        return
        [
            .. missing.Select(node => new Member
            {
                Id = node,
                Name = now.NameOf(node),
                Status = _missing.IsFor(node, Grace, time) ? MemberStatus.Dead : MemberStatus.Suspect,
                Endpoint = new IPEndPoint(now.View.Nodes.TryGetValue(node, out NodeFact? fact) ? fact.Vtep : IPAddress.Any, 0),
                RaftPort = 0,
                Epoch = 0,
                BootNonce = 0,
            }),
        ];
    }
}
