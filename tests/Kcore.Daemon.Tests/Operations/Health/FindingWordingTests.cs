using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Requests;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Operations.Health;

/// <summary>What is folded, shown and advised does not depend on the words of a finding.</summary>
public sealed class FindingWordingTests
{
    [Fact]
    public void A_dead_node_whose_name_is_a_word_of_another_finding_does_not_explain_it()
    {
        CatalogSnapshot now = Snapshot([], Member(A), Member(B), Member(C, MemberStatus.Dead) with { Name = "network" });
        FindingInfo dead = FindingInfos.Of(FindingKinds.NodeDead.For("network", "node network is dead"), null);
        FindingInfo tunnel = FindingInfos.Of(FindingKinds.TunnelBroken.For("node-b", "the network between them drops packets"), "node-a");

        FindingReport report = FindingReport.Of([dead, tunnel], now, "node-a", _ => false);

        Assert.Equal(["members-dead", "paths-broken"], report.Groups.Select(group => group.Summary.Id));
        Assert.Equal(2, report.Causes.Length);
    }

    [Theory]
    [InlineData("If this host replaces that node, run on a member: kctl node remove n3. Otherwise start it with another --node-name")]
    [InlineData("node n3 is behind NAT. On a member, run: kctl set cluster --mesh on")]
    [InlineData("this node has left its cluster (kctl node reset, or kctl cluster join TOKEN)")]
    public void The_details_keep_the_commands_of_a_quoted_cause(string refusal)
    {
        Finding finding = FindingKinds.NotJoined.For($"not in a cluster: {refusal}", Remedy.ShowStatus);

        Assert.Equal([$"Not in a cluster: {refusal}"], FindingTitles.DetailsOf([FindingInfos.Of(finding, null)]));
    }

    [Fact]
    public void A_dead_node_explains_a_finding_that_lists_it_whatever_its_text_is()
    {
        CatalogSnapshot now = Snapshot([], Member(A), Member(B), Member(C, MemberStatus.Dead));
        FindingInfo dead = FindingInfos.Of(FindingKinds.NodeDead.For("node-c", "it is dead"), null);
        FindingInfo cut = FindingInfos.Of(FindingKinds.ConnectionCut.For("node-b", "it needs a relay").WithNodes("node-c"), "node-a");

        Assert.Equal([cut], Assert.Single(FindingReport.Of([dead, cut], now, "node-a", _ => false).Groups).Following);
    }

    [Fact]
    public void Without_a_link_a_consequence_has_its_cause_but_not_its_advice()
    {
        FindingInfo link = FindingInfos.Of(FindingKinds.NoCarrier.For("the cable is out"), "node-a");
        FindingInfo quorum = FindingInfos.Of(FindingKinds.QuorumLost.For("no quorum").WithAdvice("recover the cluster"), null);

        FindingGroup only = Assert.Single(FindingReport.Of([link, quorum], Snapshot([], Member(A)), "node-a", _ => false).Groups);

        Assert.Equal("No quorum.", Assert.Single(Assert.Single(only.Summary.Consequences!.Value).Details));
    }

    [Fact]
    public void An_operator_sees_a_finding_in_which_the_name_of_another_VM_is_only_a_word() =>
        Assert.Equal((1, 1), SeenByOperator(FindingKinds.NoCarrier.For("the device of the network has no carrier")));

    [Fact]
    public void An_operator_sees_no_finding_that_lists_the_guest_of_others()
    {
        Assert.Equal((0, 0), SeenByOperator(FindingKinds.DrainedWithVms.For("VMs still run on it: network").WithGuests("network")));
        Assert.Equal((1, 1), SeenByOperator(FindingKinds.DrainedWithVms.For("VMs still run on it: wiki").WithGuests("wiki")));
        Assert.Equal(0, SeenByOperator(FindingKinds.VmUnknown.For("lost", "this node has the disk of a VM 'lost'")).Findings);
    }

    [Fact]
    public void Without_a_list_of_objects_any_name_of_others_hides_a_finding()
    {
        Finding of040 = FindingKinds.DrainedWithVms.For("VMs still run on it: network") with { Involves = null };

        Assert.Equal((0, 0), SeenByOperator(of040));
        Assert.Equal((0, 0), SeenByOperator(FindingKinds.VmNotRunning.For("wiki", "VM wiki waits for VM network").WithGuests("wiki")));
        Assert.Equal((1, 1), SeenByOperator(FindingKinds.VmNotRunning.For("wiki", "VM wiki has no memory")));
    }

    [Fact]
    public void Merged_findings_keep_each_advice_beside_its_cause_and_all_their_objects()
    {
        Finding first = FindingKinds.NoCarrier.For("eth0 is down").WithAdvice("check the cable", ':').WithNodes("a");

        Finding merged = Finding.Merged([first, FindingKinds.NoCarrier.For("br0 is down").WithNodes("b")]);

        Assert.Equal("eth0 is down: check the cable; br0 is down", merged.Text);
        Assert.Equal(["node/a", "node/b"], merged.Involves!);
        Assert.Null(Finding.Merged([first, first with { Involves = null }]).Involves);
    }

    /// <summary>The operator has the VM wiki. Another team has a VM with the name network.</summary>
    private static (int Findings, int Entries) SeenByOperator(Finding finding)
    {
        CatalogSnapshot now = Snapshot([Node(A), Vm(A, VmFact(1, "wiki")), Vm(A, VmFact(2, "network"))], Member(A));
        FindingReport report = FindingReport.Of([FindingInfos.Of(finding, "node-a")], now, "node-a", _ => false);
        var status = new JsonObject
        {
            ["findings"] = JsonSerializer.SerializeToNode(report.Causes, JsonSerializerOptions.Web),
            ["summary"] = JsonSerializer.SerializeToNode(report.Groups.Select(group => group.Summary), JsonSerializerOptions.Web),
        };
        JsonNode seen = Shown.Status(new Sight(new Account("team", Role.Operator, ["wiki"], null, "", []), now.View), status)!;
        return (seen["findings"]!.AsArray().Count, seen["summary"]!.AsArray().Count);
    }
}
