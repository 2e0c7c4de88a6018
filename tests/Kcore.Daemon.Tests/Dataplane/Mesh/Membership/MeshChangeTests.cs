using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Mesh.Membership;

/// <summary>Node A decides, and is always ready. The tests vary node B.</summary>
public sealed class MeshChangeTests
{
    private const ulong Step = 10;
    private const string Proxy = "a proxy";

    private static readonly IPNetwork Other = IPNetwork.Parse("10.77.0.0/17");

    [Theory]
    [InlineData("Preparing", "Entering")]
    [InlineData("Entering", "On")]
    [InlineData("Testing", "Leaving")]
    [InlineData("Leaving", "Off")]
    [InlineData("Undoing", "Off")]
    public void The_next_step_follows_when_all_nodes_are_ready(string from, string to)
    {
        MeshSetting setting = At(from);

        Assert.Equal(At(to) with { Step = Step + 2 }, MeshChange.Next(setting, CatalogWith(setting), TimeSpan.Zero));
    }

    [Theory]
    [InlineData("Preparing", "Off", "node node-b has not tested the new addresses")]
    [InlineData("Entering", "Undoing", "node node-b has not changed its address")]
    [InlineData("Testing", "On", "node node-b has not tested the new addresses")]
    [InlineData("Leaving", "On", "node node-b has not changed its address")]
    public void A_step_is_undone_after_the_timeout_or_when_a_node_is_lost(string from, string to, string obstacle)
    {
        MeshSetting setting = At(from), undone = At(to) with { Step = Step + 1 };
        CatalogSnapshot behind = CatalogWith(setting, isReady: false);

        Assert.Null(MeshChange.Next(setting, behind, MeshChange.StepTimeout / 2));
        Assert.Null(MeshChange.Next(setting, CatalogWith(setting, status: MemberStatus.Suspect), TimeSpan.Zero));
        Assert.Equal(undone with { Failure = obstacle }, MeshChange.Next(setting, behind, MeshChange.StepTimeout));
        Assert.Equal(
            undone with { Failure = "node node-b was lost" },
            MeshChange.Next(setting, CatalogWith(setting, status: MemberStatus.Dead), TimeSpan.Zero));
    }

    [Fact]
    public void The_timeout_counts_from_the_last_node_that_became_ready()
    {
        MeshSetting setting = At("Preparing");
        int behind = MeshChange.Unready(setting, CatalogWith(setting, isReady: false));
        int ready = MeshChange.Unready(setting, CatalogWith(setting));
        MeshProgress begun = default(MeshProgress).After(Step, behind, TimeSpan.FromSeconds(1));
        MeshProgress advanced = begun.After(Step, ready, TimeSpan.FromSeconds(40));

        Assert.Equal(begun, begun.After(Step, behind, TimeSpan.FromSeconds(30)));
        Assert.Equal(TimeSpan.FromSeconds(40), advanced.At);
        Assert.Equal(advanced, advanced.After(Step, behind, TimeSpan.FromSeconds(50)).After(Step, ready, TimeSpan.FromSeconds(60)));
        Assert.Equal(TimeSpan.FromSeconds(70), advanced.After(Step + 2, behind, TimeSpan.FromSeconds(70)).At);
    }

    [Fact]
    public void A_failed_test_becomes_the_reason()
    {
        MeshSetting setting = At("Preparing");

        Assert.Equal("no path", MeshChange.Next(setting, CatalogWith(setting, obstacle: "no path"), MeshChange.StepTimeout)?.Failure);
    }

    [Fact]
    public void The_mesh_stays_up_for_a_lost_node_and_the_reason_outlives_the_undo()
    {
        MeshSetting setting = At("Undoing") with { Failure = "node node-b was lost" };

        Assert.Null(MeshChange.Next(setting, CatalogWith(setting, status: MemberStatus.Dead), 10 * MeshChange.StepTimeout));
        Assert.Equal(setting.Failure, MeshChange.Next(setting, CatalogWith(setting), TimeSpan.Zero)?.Failure);
    }

    [Fact]
    public void A_node_that_has_left_is_no_obstacle()
    {
        MeshSetting setting = At("Entering");

        Assert.Equal(MeshMode.On, MeshChange.Next(setting, CatalogWith(setting, isReady: false, MemberStatus.Left), TimeSpan.Zero)?.Mode);
    }

    [Fact]
    public void Only_the_first_active_node_writes_and_only_during_a_change()
    {
        var first = new NodeId(1);

        Assert.Null(MeshChange.Next(At("Entering"), Snapshot([], Member(first), Member(A)), MeshChange.StepTimeout));
        Assert.NotNull(MeshChange.Next(At("Entering"), Snapshot([], Member(first, MemberStatus.Dead), Member(A)), TimeSpan.Zero));
        Assert.Null(MeshChange.Next(At("On"), CatalogWith(At("On")), MeshChange.StepTimeout));
        Assert.Null(MeshChange.Next(At("Off"), CatalogWith(At("Off")), MeshChange.StepTimeout));
    }

    [Theory]
    [InlineData("Preparing")]
    [InlineData("Entering")]
    [InlineData("Testing")]
    [InlineData("Leaving")]
    public void The_undo_of_a_node_that_has_missed_the_success_loses(string from)
    {
        MeshSetting setting = At(from);
        MeshSetting success = MeshChange.Next(setting, CatalogWith(setting), TimeSpan.Zero)!;
        MeshSetting undo = MeshChange.Next(setting, CatalogWith(setting, status: MemberStatus.Dead), TimeSpan.Zero)!;
        string name = MeshSetting.NameFor(1);

        // B would win between equal counters.
        CatalogSnapshot merged = Snapshot([Setting(A, success.Value, success.Step, name), Setting(B, undo.Value, undo.Step, name)]);

        Assert.Equal(success, MeshSetting.Of(merged.View, cluster: 1));
    }

    [Fact]
    public void The_range_changes_in_two_steps_and_the_second_one_is_never_undone()
    {
        MeshSetting testing = At("TestingRange") with { OtherRange = Other };

        MeshSetting changing = MeshChange.Next(testing, CatalogWith(testing), TimeSpan.Zero)!;

        Assert.Equal((MeshMode.ChangingRange, Other, testing.Range), (changing.Mode, changing.Range, changing.OtherRange));
        Assert.Null(MeshChange.Next(changing, CatalogWith(testing), TimeSpan.Zero));
        Assert.Null(MeshChange.Next(changing, CatalogWith(changing, status: MemberStatus.Dead), TimeSpan.Zero));
        MeshSetting done = MeshChange.Next(changing, CatalogWith(changing), TimeSpan.Zero)!;
        Assert.Equal("On,10.77.0.0/17,fixed,", done.Value);
        Assert.Equal(done, MeshChange.Next(changing, CatalogWith(changing, status: MemberStatus.Dead), MeshChange.StepTimeout));
    }

    [Theory]
    [InlineData("Preparing", false, "Preparing,10.198.0.0/17,auto,")]
    [InlineData("Preparing", true, "Off,198.18.0.0/17,fixed, a proxy")]
    [InlineData("TestingRange", false, "On a proxy")]
    public void A_used_range_leads_to_the_next_one_at_once_unless_a_user_has_set_it(string mode, bool isFixed, string expected)
    {
        MeshSetting setting = At(mode) with { IsRangeFixed = isFixed, OtherRange = mode == "Preparing" ? null : Other };

        MeshSetting? next = MeshChange.Next(setting, CatalogWith(setting, obstacle: Proxy), TimeSpan.Zero);

        Assert.Equal((expected, Step + 1), (next?.Value, next?.Step));
    }

    private static MeshSetting At(string mode) => new(Enum.Parse<MeshMode>(mode), Step);

    private static CatalogSnapshot CatalogWith(
        MeshSetting setting, bool isReady = true, MemberStatus status = MemberStatus.Alive, string? obstacle = null)
    {
        IPNetwork? ofA = setting.IsAdvertised ? setting.Range : null, ofB = setting.IsAdvertised == isReady ? setting.Range : null;
        var test = new MeshTestFact(isReady ? Step : Step - 1, obstacle) { IsRangeInUse = obstacle == Proxy };
        return Snapshot(
            [.. FactsOf(A, ofA, new MeshTestFact(Step, Obstacle: null)), .. FactsOf(B, ofB, test)],
            MemberAt(A, ofA, MemberStatus.Alive),
            MemberAt(B, ofB, status));
    }

    private static IPAddress AddressOf(NodeId node, IPNetwork? range) =>
        MeshAddresses.In(range ?? IPNetwork.Parse("192.0.2.0/24"), Ipv4.ToAddress((uint)node.Value));

    private static Member MemberAt(NodeId node, IPNetwork? range, MemberStatus status) =>
        Member(node, status) with { Endpoint = new IPEndPoint(AddressOf(node, range), 7946) };

    private static IEnumerable<CatalogEntry> FactsOf(NodeId node, IPNetwork? range, MeshTestFact test)
    {
        var fact = new NodeFact(Member(node).Name, AddressOf(node, range), false, "0.4.0", 1500, "eth0", false)
        {
            AddressBesideMesh = range is null ? null : AddressOf(node, range: null),
            Level = (int)KcoreRelease.Unreleased,
        };
        return new object[] { fact, test }.Select(FactCodec.Publish)
            .Select(write => Entry(node, write.Key, (FactKind)write.Kind, write.Value));
    }
}
