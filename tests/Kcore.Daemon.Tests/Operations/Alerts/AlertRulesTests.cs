using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Alerts;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Operations.Alerts;

/// <summary>Which messages a receiver gets from a cluster of three nodes.</summary>
public sealed class AlertRulesTests
{
    private static readonly Alert Ops = new("1", new CreateAlertRequest("ops", "mailto:root"), "n2");
    private static readonly FindingInfo Failed = new("vms", "failure", "VM db is Failed") { Node = "n3", Kind = "failed", Object = "vm/db" };

    private readonly Dictionary<string, Incident> _incidents = new(StringComparer.Ordinal);
    private readonly List<AlertMessage> _received = [];
    private AlertRules _rules = new(Ops, AlertStore.NewId);
    private CatalogEntry[] _catalog = [];
    private string[] _dead = [];
    private int _nodes = 3;
    private bool _accepts = true;
    private TimeSpan _now;

    private IEnumerable<string> Titles => _received.Select(m => m.Title["Kcore ".Length..]);

    private IEnumerable<Member> Members => Enumerable.Range(1, _nodes).Select(i => new Member
    {
        Id = new NodeId((UInt128)i),
        Name = $"n{i}",
        Epoch = 1,
        BootNonce = 1,
        Endpoint = new IPEndPoint(IPAddress.Loopback, i),
        RaftPort = 1,
        Status = _dead.Contains($"n{i}") ? MemberStatus.Dead : MemberStatus.Alive,
    });

    [Fact]
    public void A_short_problem_and_the_failure_of_the_receiver_itself_are_not_sent()
    {
        Pass(15, Failed);
        Pass(60, new FindingInfo("alerts", "warning", "it cannot be delivered") { Kind = "undeliverable", Object = "alert/ops" });
        Assert.Empty(_received);
    }

    [Fact]
    public void A_dead_node_is_one_problem_with_its_consequences()
    {
        var copy = new FindingInfo("vms", "warning", "VM db is not protected: node n3 with its replica does not answer")
        {
            Kind = "unprotected",
            Object = "vm/db",
            Vms = [new AffectedVm("db", "unprotected")],
        };
        _catalog = [TestFacts.Row(new(1, "db", new NodeId(1), new NodeId(3), true, false))];
        _dead = ["n3"];
        Pass(60, copy, FindingInfos.Of(FindingKinds.CatalogDiffers.For("n3", "the catalog differs from that of n3 since 4.0 s"), null));
        _dead = [];
        Pass(10, copy);
        Pass(60);
        Assert.Equal(["failure: node n3 is dead", "solved: node n3 is dead"], Titles);
        Assert.Contains("\nAlso: VM db is not protected\n", _received[0].Text, StringComparison.Ordinal);
    }

    [Fact]
    public void The_message_of_a_dead_node_names_its_VMs_and_a_restore_is_an_update()
    {
        NodeId n1 = new(1), n3 = new(3);
        _catalog = [TestFacts.Node(n1, "n1"), TestFacts.Node(n3, "n3"), .. Enumerable.Range(1, 32).Select(i => VmOn(n3, i, $"web-{i:00}"))];
        _dead = ["n3"];
        Pass(60);
        _catalog = [.. _catalog, VmOn(n1, 99, "web-01")];
        Pass(60);
        _dead = [];
        Pass(60);

        Assert.Equal(["failure: node n3 is dead", "update: node n3 is dead", "solved: node n3 is dead"], Titles);
        Assert.Matches("\nVMs web-01, web-02, .*web-30 and 2 more are down\n", _received[0].Text);
        Assert.Contains("\nVM web-01 was restored on node n1\n", _received[1].Text, StringComparison.Ordinal);

        static CatalogEntry VmOn(NodeId node, int id, string name) => TestFacts.Vm(node, TestFacts.VmFact((UInt128)id, name));
    }

    [Fact]
    public void The_end_says_if_a_dead_node_was_removed()
    {
        _dead = ["n3"];
        Pass(60);
        (_dead, _nodes) = ([], 2);
        Pass(60);

        Assert.StartsWith("Kcore solved: node n3 is dead\nThe node was removed", _received[1].Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_problem_that_gets_worse_is_not_solved()
    {
        var full = new FindingInfo("disk", "warning", "the disk is 92 % full") { Node = "n3", Kind = "full" };

        Pass(60, full);
        Pass(60, full with { Text = "the disk has 500 MiB free" });
        Pass(60, full with { Severity = "failure", Text = "the disk is full" });
        Pass(60);

        Assert.Equal(["warning: the disk is 92 % full", "update: the disk is full", "solved: the disk is full"], Titles);
    }

    [Theory]
    [InlineData(FindingInfos.Note, 0)]
    [InlineData(FindingInfos.Event, 1)]
    public void A_note_is_not_sent_and_an_event_has_no_end(string nature, int messages)
    {
        Pass(60, Failed with { Nature = nature });
        Pass(60);

        Assert.Equal(messages, _received.Count);
    }

    [Fact]
    public void A_refused_message_goes_behind_the_others()
    {
        _accepts = false;
        Pass(60, Failed);
        Pass(60, Failed, Failed with { Object = "vm/web" });

        Assert.Equal("vm/web", AlertRules.FirstWaiting(_incidents.Values, i => i.Finding.Object == Failed.Object ? 1 : 0)?.Finding.Object);
    }

    [Fact]
    public void The_problems_of_a_node_do_not_end_with_its_death()
    {
        Pass(60, Failed);
        _dead = ["n3"];
        Pass(600);
        Assert.Equal(["failure: VM db is Failed", "failure: node n3 is dead"], Titles);
    }

    [Fact]
    public void A_problem_that_flaps_for_hours_causes_four_messages()
    {
        for (int i = 0; i < 100; i++)
        {
            Pass(60, Failed);
            Pass(60);
        }

        Assert.Equal(3, _received.Count);
        Pass(1800);
        Assert.Equal(["ProblemFound", "ProblemSolved", "ProblemFound", "ProblemSolved"], _received.Select(m => m.Type));
    }

    [Fact]
    public void A_survivor_delivers_what_waited_in_order_and_repeats_nothing()
    {
        FindingInfo lasting = Failed with { Text = "VM web is Failed", Object = "vm/web" };
        Pass(60, lasting);
        _accepts = false;
        Pass(60, lasting, Failed);
        Pass(60, lasting);
        Assert.Equal("n2", AlertRules.SenderOf(Ops, Members)?.Name);

        (_dead, _rules, _accepts) = (["n2"], new AlertRules(Ops, AlertStore.NewId), true);
        Pass(60, lasting);

        Assert.Equal("n1", AlertRules.SenderOf(Ops, Members)?.Name);
        Assert.Equal(["failure: VM web is Failed", "failure: VM db is Failed", "solved: VM db is Failed", "failure: node n2 is dead"], Titles);
    }

    [Theory]
    [InlineData(true, 2)]
    [InlineData(false, 0)]
    public void A_lone_node_reports_the_others_unless_it_was_cut_off_from_the_receiver_too(bool reachesReceiver, int messages)
    {
        (_dead, _accepts) = (["n1", "n3"], reachesReceiver);
        Pass(60);
        (_dead, _accepts) = ([], true);
        Pass(60);
        Assert.Equal(messages, _received.Count);
    }

    [Fact]
    public void The_outbox_is_bounded_and_keeps_room_for_failures()
    {
        FindingInfo[] warnings =
            [.. Enumerable.Range(0, 300).Select(i => new FindingInfo("vms", "warning", "slow") { Kind = "slow", Object = $"vm/v{i}" })];
        _accepts = false;
        Pass(30, warnings);
        Assert.Equal(AlertRules.Capacity / 2, _incidents.Count);
        Pass(30, [.. warnings.Select(w => w with { Check = "disk", Severity = "failure" })]);
        Assert.Equal(AlertRules.Capacity, _incidents.Count);
    }

    [Fact]
    public void The_same_warning_of_several_nodes_is_one_problem_that_ends_on_the_last()
    {
        Pass(60, NoKvm("n1"), NoKvm("n2"));
        Pass(60, NoKvm("n1"), NoKvm("n2"), NoKvm("n3"));
        Pass(60, NoKvm("n3"));
        Assert.Equal(
            ["warning: VMs run slowly without KVM on nodes n1 and n2", "update: VMs run slowly without KVM on nodes n1, n2 and n3"],
            Titles);
        Pass(60);
        Assert.Equal("ProblemSolved", Assert.Single(_received.Skip(2)).Type);
    }

    [Fact]
    public void A_node_that_flaps_beside_a_dead_one_causes_few_updates()
    {
        _nodes = 5;
        for (int i = 0; i < 40; i++)
        {
            _dead = i % 2 == 0 ? ["n3"] : ["n3", "n4"];
            Pass(60);
        }

        Assert.Equal(["failure: node n3 is dead", "update: nodes n3 and n4 are dead", "update: node n3 is dead"], Titles.Take(3));
        Assert.Equal(6, _received.Count);
    }

    [Fact]
    public void The_incidents_of_a_released_sender_are_not_repeated_and_end_one_by_one()
    {
        foreach (string node in (string[])["n1", "n3"])
        {
            _incidents[node] = new Incident(node, Ops.Id, NoKvm(node), DateTimeOffset.UnixEpoch) { Delivered = Delivered.Beginning };
        }

        Pass(60, NoKvm("n1"), NoKvm("n3"));
        Pass(60, NoKvm("n3"));

        Assert.Equal(["ProblemSolved n1"], _received.Select(m => $"{m.Type} {m.Id}"));
    }

    [Fact]
    public void An_acknowledged_warning_is_sent_only_when_it_changes()
    {
        var given = new Acknowledgement("kvm-emulated", FindingMarks.OfContent(NoKvm("n1")), "root", default, "n1");
        _catalog = [TestFacts.Node(new NodeId(1), "n1"), TestFacts.Setting(new NodeId(1), given.ToValue(), 1, "acknowledged/0")];
        Pass(60, NoKvm("n1"));
        Assert.Empty(_received);
        Pass(60, NoKvm("n1"), NoKvm("n2"));
        Assert.Single(_received);
    }

    [Fact]
    public void An_acknowledged_warning_is_sent_each_time_that_it_spreads()
    {
        An_acknowledged_warning_is_sent_only_when_it_changes();
        Pass(1900, NoKvm("n1"));
        Assert.Single(_received);
        Pass(60, NoKvm("n1"), NoKvm("n2"));
        Assert.Equal(2, _received.Count);
    }

    [Theory]
    [InlineData("warning")]
    [InlineData("failure")]
    public void A_problem_of_several_nodes_does_not_end_while_one_of_them_is_dead(string severity)
    {
        FindingInfo[] both = [NoKvm("n1") with { Severity = severity }, NoKvm("n3") with { Severity = severity }];
        Pass(60, both);
        _dead = ["n3"];
        Pass(60, both[0]);
        Pass(60);
        Assert.Equal(["failure: node n3 is dead"], Titles.Skip(1));
        _dead = [];
        Pass(60);
        Assert.Equal(["ProblemSolved", "ProblemSolved"], _received.Skip(2).Select(m => m.Type));
    }

    [Fact]
    public void A_problem_ends_although_a_dead_node_causes_another_one_of_its_kind()
    {
        _dead = ["n3"];
        Pass(60, TunnelTo("n2"), TunnelTo("n3"));
        Pass(60, TunnelTo("n3"));
        Assert.Equal("solved: the tunnel between nodes n1 and n2 loses packets", Titles.Last());

        static FindingInfo TunnelTo(string peer) =>
            new("paths", "failure", peer) { Node = "n1", Kind = "broken", Object = $"node/{peer}" };
    }

    [Fact]
    public void The_end_of_a_failure_is_told_although_a_warning_remains_on_another_node()
    {
        Pass(60, NoKvm("n1") with { Severity = "failure" }, NoKvm("n2"));
        Pass(60, NoKvm("n2"));
        Assert.Equal(["failure", "warning"], _received.Select(m => m.Finding?.Severity));
    }

    [Fact]
    public void A_warning_of_many_nodes_is_news_only_when_it_spreads()
    {
        foreach (int nodes in (int[])[60, 61, 60, 61, 55, 40])
        {
            Pass(40, [.. Enumerable.Range(1, nodes).Select(i => NoKvm($"n{i}"))]);
        }

        Assert.Equal(2, _received.Count);
    }

    [Fact]
    public void The_death_of_a_second_node_does_not_wait_for_its_failovers()
    {
        NodeId n1 = new(1), n4 = new(4);
        _catalog =
        [
            TestFacts.Node(n1, "n1"), TestFacts.Node(n4, "n4"), TestFacts.Vm(n4, TestFacts.VmFact(1, "db")),
            TestFacts.Row(new(1, "db", n4, n1, true, false)),
        ];
        (_nodes, _dead) = (5, ["n3"]);
        Pass(60);
        _dead = ["n3", "n4"];
        Pass(30);
        Assert.Equal("update: nodes n3 and n4 are dead", Titles.Last());
        Assert.Equal(["node/n3", "node/n4"], _received[^1].Objects);
    }

    private static FindingInfo NoKvm(string node) => new("kvm", "warning", "no KVM") { Node = node, Kind = "emulated" };

    private void Pass(int seconds, params FindingInfo[] findings)
    {
        for (int i = 0; i < seconds; i++, _now += TimeSpan.FromSeconds(1))
        {
            ImmutableArray<FindingInfo> all =
            [
                .. _dead.Select(node => new FindingInfo("members", "failure", $"node {node} is dead") { Kind = "dead", Object = $"node/{node}" }),
                .. findings,
            ];
            var report = FindingReport.Of(all, TestFacts.Snapshot(_catalog, [.. Members]), "n2", _ => false);
            var situation = new AlertSituation(report, [.. Members], _now, DateTimeOffset.UnixEpoch + _now);
            foreach (Incident changed in _rules.Review(situation, _incidents.Values))
            {
                _incidents[changed.Id] = changed;
            }

            if (_accepts && _rules.IsSettled(situation) && AlertRules.FirstWaiting(_incidents.Values, _ => 0) is { } due)
            {
                _received.Add(AlertMessage.Of(due, "ops", "n2"));
                _incidents[due.Id] = due.After(due);
            }
        }
    }
}
