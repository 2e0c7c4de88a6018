using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Reads the findings of the other nodes from the catalog, and words them for a user of this node.</summary>
internal static class RemoteFindings
{
    /// <summary>Omits nodes that are dead or have left, because their findings are stale.</summary>
    public static IEnumerable<FindingInfo> Of(CatalogSnapshot now, NodeId self) =>
        Of(now, now.Gossip.Members.Members.Where(m => m.Id != self && m.IsActive));

    /// <summary>The last findings of the dead nodes.</summary>
    public static IEnumerable<FindingInfo> OfDead(CatalogSnapshot now) => Of(now, now.Members.Where(m => m.Status == MemberStatus.Dead));

    /// <summary>Uses the address of the host, because its name need not be in DNS.</summary>
    public static Remedy On(IPAddress host, Remedy local) => Remedy.Run($"ssh root@{host} {ShellWord.Of(local.Command)}");

    private static IEnumerable<FindingInfo> Of(CatalogSnapshot now, IEnumerable<Member> members) =>
        from member in members
        where now.View.Nodes.ContainsKey(member.Id)
        from fact in now.View.Origins[member.Id].Findings
        where fact.Kind is not null
        orderby member.Name, fact.Slot
        select InfoOf(fact, member, now.HostAddressOf(member));

    private static FindingInfo InfoOf(FindingFact fact, Member node, IPAddress host)
    {
        FindingKind? kind = FindingKinds.Find(fact.Check, fact.Kind);
        (string cause, string? advice) = fact.Parts();
        var finding = new Finding(fact.Key(), fact.Severity, kind?.WithoutCode(cause) ?? cause, NextOf(fact, host))
        {
            Nature = fact.Nature,
            Vms = fact.Vms?.Split(' ', StringSplitOptions.RemoveEmptyEntries) ?? (fact.Key().Vm is { } vm ? [vm] : []),
            Involves = fact.Involves?.Split(' ', StringSplitOptions.RemoveEmptyEntries),
        };
        string text = ShownUrl.Of(fact.Text);
        return FindingInfos.Of(finding.WithAdvice(advice), node.Name) with
        {
            Text = kind is { NamesItsNode: true } ? text : $"node {node.Name}: {text}",
            OwnText = text,
        };
    }

    private static Remedy? NextOf(FindingFact fact, IPAddress host) => fact.ReadRemedy() switch
    {
        { RunsAnywhere: false } local => On(host, local),
        var next => next,
    };
}
