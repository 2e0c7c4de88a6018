using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Ends the acknowledgement of a warning that is gone, so that its return is news. Pure: the caller passes the time.</summary>
internal sealed class AcknowledgementExpiry
{
    /// <summary>After a reboot, a node has found its warnings again within this time.</summary>
    public static readonly TimeSpan Grace = TimeSpan.FromMinutes(10);

    private readonly HoldingSince<string> _absent = new();

    /// <summary>Returns the settings that this node must write.</summary>
    public (string Setting, string Value)[] Next(CatalogSnapshot now, NodeId self, Func<IEnumerable<FindingInfo>> findings, TimeSpan time)
    {
        (string Setting, Acknowledgement Value)[] own = [.. new Acknowledgements(now.View).All.Where(a => KeeperOf(a.Value, now) == self)];

        // The findings of a node that is down are unknown, not solved.
        IEnumerable<string> present = own is [] ? [] : findings().Concat(RemoteFindings.OfDead(now)).Select(FindingMarks.OfContent);
        _absent.Update(own.SelectMany(a => FindingMarks.Split(a.Value.Marks)).Except(present, StringComparer.Ordinal), time);
        return
        [
            .. from stored in own
               let marks = FindingMarks.Joined(FindingMarks.Split(stored.Value.Marks).Where(mark => !_absent.IsFor(mark, Grace, time)))
               where marks != stored.Value.Marks
               select (stored.Setting, (stored.Value with { Marks = marks }).ToValue()),
        ];
    }

    private static NodeId? KeeperOf(Acknowledgement given, CatalogSnapshot now) =>
        now.Members.Where(m => m.IsActive).MinBy(m => (m.Name != given.Node, m.Id))?.Id;
}
