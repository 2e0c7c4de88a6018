using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Findings;

/// <summary>Reads the findings of the other nodes from the catalog, and words them for a user of this node.</summary>
internal static class RemoteFindings
{
    /// <summary>Omits nodes that are dead or have left, because their findings are stale.</summary>
    public static IEnumerable<FindingInfo> Of(CatalogSnapshot now, NodeId self) =>
        Of(now, now.Gossip.Members.Members.Where(m => m.Id != self && m.IsActive));

    /// <summary>The last findings of the dead nodes.</summary>
    public static IEnumerable<FindingInfo> OfDead(CatalogSnapshot now) => Of(now, now.Members.Where(m => m.Status == MemberStatus.Dead));

    /// <summary>Uses the address of the node, because its name need not be in DNS.</summary>
    public static Remedy On(Member node, Remedy local) => Remedy.Run($"ssh root@{node.Endpoint.Address} {ShellWord.Of(local.Command)}");

    private static IEnumerable<FindingInfo> Of(CatalogSnapshot now, IEnumerable<Member> members) =>
        from member in members
        where now.View.Nodes.ContainsKey(member.Id)
        from fact in FactsOf(now.View.Nodes[member.Id], now.View.Origins[member.Id])
        orderby member.Name, fact.Slot
        select FindingInfos.Of(FindingOf(fact, member), member.Name) with { OwnText = ShownUrl.Of(fact.Text) };

    private static Finding FindingOf(FindingFact fact, Member node) => new(fact.Key(), fact.Severity, TextOf(fact, node), NextOf(fact, node))
    {
        Nature = fact.Nature,
        Vms = fact.Vms?.Split(' ', StringSplitOptions.RemoveEmptyEntries) ?? (fact.Key().Vm is { } vm ? [vm] : []),
    };

    /// <summary>An older version publishes no findings, so only the states of its VMs are known.</summary>
    private static IEnumerable<FindingFact> FactsOf(NodeFact node, OriginFacts origin) => node.Has(Feature.PublishedFindings)
        ? origin.Findings
        : origin.Vms.Select(v => v.Fact)
            .Where(vm => vm is { State: VmState.Failed or VmState.Paused, Reason: not null })
            .Select(vm => new FindingFact(0, "vms", Severity.Failure, $"VM {vm.Name} is {vm.State}: {vm.Reason}", $"kctl describe vm {vm.Name}"));

    private static string TextOf(FindingFact fact, Member node) =>
        FindingKinds.Find(fact.Check, fact.Kind) is { NamesItsNode: true } ? fact.Text : $"node {node.Name}: {fact.Text}";

    private static Remedy? NextOf(FindingFact fact, Member node) => fact.ReadRemedy() switch
    {
        { RunsAnywhere: false } local => On(node, local),
        var next => next,
    };
}
