using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Api.Alerts;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Api.Alerts;

/// <summary>Which messages a receiver gets from a cluster of three nodes.</summary>
public sealed class AlertRulesTests
{
    private static readonly Alert Ops = new("1", new CreateAlertRequest("ops", "mailto:root"), "n2");
    private static readonly FindingInfo Failed = new("vms", "failure", "VM db is Failed") { Node = "n3" };

    private readonly Dictionary<string, Incident> _incidents = new(StringComparer.Ordinal);
    private readonly List<AlertMessage> _received = [];
    private AlertRules _rules = new(Ops, AlertStore.NewId);
    private string[] _dead = [];
    private bool _accepts = true;
    private TimeSpan _now;

    private IEnumerable<string> Titles => _received.Select(m => m.Title["Kcore ".Length..]);

    private IEnumerable<Member> Members => Enumerable.Range(1, 3).Select(i => new Member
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
        Pass(60, new FindingInfo("alerts", "warning", $"node n2: alerts: {Ops.Undeliverable()} to mailto:root"));
        Assert.Empty(_received);
    }

    [Fact]
    public void A_dead_node_is_one_problem_with_its_consequences()
    {
        var copy = new FindingInfo("vms", "warning", "VM db is not protected: node n3 with its copy does not answer");
        _dead = ["n3"];
        Pass(60, copy, new FindingInfo("catalog", "failure", "the catalog differs from that of n3 since 4.0 s"));
        _dead = [];
        Pass(10, copy);
        Pass(60);
        Assert.Equal(["failure: node n3 is dead", "solved: node n3 is dead"], Titles);
        Assert.Contains($"\nAlso: {copy.Text}\n", _received[0].Text, StringComparison.Ordinal);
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
        FindingInfo lasting = Failed with { Text = "VM web is Failed" };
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
    [InlineData(true, 4)]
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
        FindingInfo[] warnings = [.. Enumerable.Range(0, 300).Select(i => new FindingInfo("vms", "warning", $"VM v{i} is slow"))];
        _accepts = false;
        Pass(30, warnings);
        Assert.Equal(AlertRules.Capacity / 2, _incidents.Count);
        Pass(30, [.. warnings.Select(w => w with { Severity = "failure" })]);
        Assert.Equal(AlertRules.Capacity, _incidents.Count);
    }

    private void Pass(int seconds, params FindingInfo[] findings)
    {
        for (int i = 0; i < seconds; i++, _now += TimeSpan.FromSeconds(1))
        {
            IEnumerable<FindingInfo> deaths = _dead.Select(node => new FindingInfo("members", "failure", $"node {node} is dead"));
            var situation = new AlertSituation([.. deaths, .. findings], [.. Members], _now, DateTimeOffset.UnixEpoch + _now);
            foreach (Incident changed in _rules.Review(situation, _incidents.Values))
            {
                _incidents[changed.Id] = changed;
            }

            if (_accepts && _rules.IsSettled(situation) && AlertRules.FirstWaiting(_incidents.Values) is { } due)
            {
                _received.Add(AlertMessage.Of(due, "ops", "n2"));
                _incidents[due.Id] = due with { Delivered = due.Delivered + 1 };
            }
        }
    }
}
