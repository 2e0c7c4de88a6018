using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Requests;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Operations.Health;

/// <summary>What node-a shows. It runs the protected VM db, and node-b has its replica and the VM wiki.</summary>
public sealed class FindingGroupsTests
{
    private static readonly FindingInfo[] WithoutQuorum =
    [
        Failure("members dead node/node-b"), Failure("members dead node/node-c"), Failure("members silence"),
        Failure("catalog differs node/node-b"), Failure("cluster-address cluster-address-vacant"), Warning("upkeep stuck", "node-a"),
        Warning("vms unprotected vm/db", "node-a"), Failure("vms not-running vm/db", "node-a"),
        Failure("quorum lost") with { Action = Remedy.Run("kcored recover --lost node-b --lost node-c") },
    ];

    [Fact]
    public void A_switch_that_is_off_is_one_failure_that_declares_no_VM_down()
    {
        FindingSummary only = Assert.Single(Summary(
            Cluster(B, C),
            [
                .. WithoutQuorum, Failure("address missing", "node-a"), Failure("address no-carrier", "node-a"),
                Failure("address gateway-silent", "node-a"), Failure("networks name-servers-silent", "node-a"),
            ]));

        Assert.Equal("no link on node node-a: check the cable and the switch", only.Title);
        Assert.Contains(only.Consequences!.Value, following => following.Title == "nodes node-b and node-c are dead");
        Assert.All(only.Consequences.Value, following => Assert.Null(following.Action));
        Assert.Null(only.Vms);
    }

    /// <summary>After a boot with the switch off, the bridge that had the address does not exist, so no device lacks a carrier.</summary>
    [Fact]
    public void A_missing_address_explains_the_quorum_and_the_LAN_but_no_other_network()
    {
        NetworkSpec lan = Overlay("192.168.7.1") with { Type = NetworkType.Bridge, OutboundNat = false, AllNodes = true };
        CatalogSnapshot now = Snapshot([Node(A), Claim(Created(A, "lan-2", 1, 7, lan)), Claim(Created(A, "private", 2, 8))], Member(A));

        FindingSummary[] shown = Summary(
            now, WithoutQuorum[^1], Failure("address missing", "node-a"), Failure("networks not-connected network/lan-2", "node-a"),
            Broken("network lan-2"), Broken("NIC db on lan-2"), Broken("network private"), Warning("links advertised-dead", "node-a"));

        Assert.Equal(["address-missing", "networks-not-working"], shown.Select(finding => finding.Id));
        Assert.All(shown[0].Consequences!.Value, following => Assert.Null(following.Action));
        Assert.Equal("Network private", Assert.Single(shown[1].Details));

        static FindingInfo Broken(string subject) =>
            FindingInfos.Of(FindingKinds.NetworkNotWorking.For(subject, subject), "node-a");
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 2)]
    public void A_broken_network_follows_from_the_link_only_if_its_uplink_is_down(bool isDown, int count)
    {
        Assert.True(FactCodec.TryDecode(Participation(A, 7), out ParticipationFact? part));
        part = part with { Connection = new LanConnection("eth0", "kbr-lan", 1500) { IsDown = isDown } };
        CatalogEntry entry = Entry(A, Participation(A, 7).Key, FactKind.Participation, FactCodec.Encode(part));
        var node = new NodeFact("node-a", IPAddress.Loopback, false, "", 1500, "kbr-lan", false);
        CatalogEntry bridged = Entry(A, FactKeys.Node, FactKind.Node, FactCodec.Encode(node));
        CatalogSnapshot now = Snapshot([bridged, Claim(Created(A, "lan", 1, 7)), entry], Member(A));
        FindingInfo broken = Failure("networks not-working", "node-a") with { Object = "network lan" };

        Assert.Equal(isDown, CatalogFindings.Of(now, A, "node-a").Any(finding => finding.Key.Kind == "no-carrier"));
        Assert.Equal(count, Summary(now, broken, Failure("address no-carrier", "node-a")).Length);
    }

    [Fact]
    public void A_cut_between_two_nodes_is_one_failure_that_names_both()
    {
        FindingSummary[] shown = Summary(
            Cluster(), Failure("members cut node/node-a", "node-b"), Warning("vms unprotected vm/db", "node-a"),
            Failure("paths broken node/node-b", "node-a"), Failure("paths broken node/node-a", "node-b"),
            Failure("paths broken node/node-c", "node-a"));

        Assert.Equal(
            ["no direct connection between nodes node-a and node-b", "the tunnel between nodes node-a and node-c loses packets"],
            shown.Select(finding => finding.Title));
    }

    [Fact]
    public void Two_dead_hosts_of_three_are_one_failure_above_an_unrelated_one()
    {
        FindingSummary[] shown = Summary(Cluster(B, C), [Failure("vms not-running vm/web", "node-a"), .. WithoutQuorum]);

        Assert.Equal(
            ["no quorum on node node-a: no answer from nodes node-b and node-c", "VM web does not run as it should on node node-a"],
            shown.Select(finding => finding.Title));
        Assert.Equal("VM wiki is down", Assert.Single(shown[0].Vms!.Value).Text);
    }

    [Fact]
    public void A_dead_host_is_one_failure_and_an_operator_sees_it_without_the_VMs_of_others()
    {
        FindingSummary only = Assert.Single(Summary(
            Cluster(B), WithoutQuorum[0], Warning("vms unprotected vm/db", "node-a"), Warning("vms failed-over node/node-b", "node-c")));
        Assert.Equal("node node-b is dead", only.Title);
        Assert.Equal("VM db is not protected on node node-a", Assert.Single(only.Consequences!.Value).Title);

        FindingSummary[] both = [only, .. Summary(Cluster(), Failure("vms not-running vm/db", "node-a"))];
        var status = new JsonObject { ["summary"] = JsonSerializer.SerializeToNode(both, JsonSerializerOptions.Web) };
        var sight = new Sight(new Account("team", Role.Operator, ["wiki"], null, "", []), Cluster(B).View);
        string seen = Shown.Status(sight, status)!.ToJsonString();
        Assert.Contains("VM wiki is down", seen, StringComparison.Ordinal);
        Assert.DoesNotContain("db", seen, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("db", 0)]
    [InlineData("wiki", 1)]
    public void An_operator_sees_no_title_whose_details_are_all_about_others(string vm, int count)
    {
        FindingSummary[] all = Summary(Cluster(), Failure("backups failed schedule/nightly@node-a") with { Text = $"VM '{vm}' failed" });
        var status = new JsonObject { ["summary"] = JsonSerializer.SerializeToNode(all, JsonSerializerOptions.Web) };
        var sight = new Sight(new Account("team", Role.Operator, ["wiki"], null, "", []), Cluster().View);

        Assert.Equal(count, Shown.Status(sight, status)!["summary"]!.AsArray().Count);
    }

    [Theory]
    [InlineData("shop", true, "VM shop is down after a failover to node node-a")]
    [InlineData("store", false, "VM store has restarted on node node-a")]
    public void A_VM_that_has_failed_over_is_not_lost_if_it_is_paused_or_renamed(string name, bool isPaused, string text)
    {
        CatalogSnapshot now = Snapshot(
            [Node(A), Node(B), Vm(B, VmFact(1, "shop")), Vm(A, VmFact(1, name, isPaused ? VmState.Paused : VmState.Running))],
            Member(A),
            Member(B, MemberStatus.Dead));

        Assert.Equal(text, Assert.Single(Assert.Single(Summary(now, WithoutQuorum[0])).Vms!.Value).Text);
    }

    [Theory]
    [InlineData(1, "node n001")]
    [InlineData(3, "nodes n001, n002 and n003")]
    [InlineData(500, "nodes n001, n002 and 498 more")]
    public void The_same_warning_of_several_nodes_is_one(int nodes, string names)
    {
        FindingSummary only =
            Assert.Single(Summary(Cluster(), [.. Enumerable.Range(1, nodes).Select(i => Warning("kvm emulated", $"n{i:000}"))]));

        Assert.Equal(("kvm-emulated", "warning", $"VMs run slowly without KVM on {names}"), (only.Id, only.Category, only.Title));
        Assert.Single(only.Details);
    }

    [Fact]
    public void What_is_over_comes_last_and_a_kind_of_a_newer_node_keeps_its_text() => Assert.Equal(
        ["failure: fans broken", "warning: a backup of schedule nightly has failed on node n2", "over: a task was interrupted on node n1"],
        Summary(Cluster(), Warning("tasks interrupted", "n1"), Warning("backups failed schedule/nightly@n2"), Failure("fans broken"))
            .Select(finding => $"{finding.Category}: {finding.Title}"));

    [Fact]
    public void The_advice_for_two_dead_nodes_begins_with_the_one_whose_VMs_are_down()
    {
        Assert.Equal("kctl describe node node-b", Assert.Single(Summary(Cluster(B, C), Lost("node-c"), Lost("node-b"))).Action?.Command);

        static FindingInfo Lost(string node) =>
            FindingInfos.Of(FindingKinds.NodeDead.For(node, "dead", Remedy.ShowNode(node)), null);
    }

    [Fact]
    public void No_finding_is_lost_and_no_failure_hides_below_a_warning()
    {
        FindingInfo[] possible =
        [
            .. from kind in FindingKinds.All
               from subject in (string[])["", "node/node-b", "vm/db"]
               from node in (string?[])[null, "node-a", "node-c"]
               select Failure($"{kind.Check} {kind.Name} {subject}", node),
        ];
        for (int seed = 0; seed < 50; seed++)
        {
            var random = new Random(seed);
            FindingInfo[] all =
                [.. possible.Where(_ => random.Next(5) == 0).Select(f => random.Next(2) == 0 ? f : f with { Severity = "warning" })];
            FindingGroup[] groups = [.. FindingReport.Of([.. all], Cluster(B), "node-a", _ => false).Groups];

            Assert.Equal(all.Length, groups.Sum(group => group.Own.Length + group.Following.Length));
            Assert.Distinct(groups.Select(group => group.Summary.Id));
            Assert.All(
                groups, g => Assert.Equal(g.Own.Concat(g.Following).Any(f => f.Severity == "failure"), g.Summary.Category == "failure"));
        }
    }

    /// <param name="key">Check, kind and object. It is the text as well.</param>
    private static FindingInfo Failure(string key, string? node = null)
    {
        string[] parts = [.. key.Split(' '), ""];
        return FindingInfos.Of(new Finding(new FindingKey(parts[0], parts[1], parts[2]), Severity.Failure, key), node);
    }

    private static FindingInfo Warning(string key, string? node = null) => Failure(key, node) with { Severity = "warning" };

    private static CatalogSnapshot Cluster(params NodeId[] dead) => Snapshot(
        [Node(A), Node(B), Node(C), Vm(A, VmFact(1, "db")), Vm(B, VmFact(2, "wiki")), Row(new ProtectionFact(1, "db", A, B, true, false))],
        [.. new[] { A, B, C }.Select(node => Member(node, dead.Contains(node) ? MemberStatus.Dead : MemberStatus.Alive))]);

    private static FindingSummary[] Summary(CatalogSnapshot now, params FindingInfo[] all) =>
        [.. FindingReport.Of([.. all], now, "node-a", _ => false).Groups.Select(group => group.Summary)];
}
