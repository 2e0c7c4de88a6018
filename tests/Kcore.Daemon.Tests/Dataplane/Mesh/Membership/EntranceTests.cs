using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Operations.Reports;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dataplane.Mesh.Membership;

public sealed class EntranceTests
{
    private const string Own = "192.168.1.10:51820", Outer = "198.51.100.7:51820";
    private const string Near = "192.168.1.11:51820", Far = "203.0.113.1:51820";

    private static readonly TimeSpan Early = Entrance.Timeout / 2, Late = Entrance.Timeout;
    private static readonly PlainJoin Silent = new(HasMetMember: false, Refusal: null, [IPEndPoint.Parse(Own)]);

    private static readonly PlainJoin BehindNat = Silent with
    {
        HasMetMember = true,
        Refusal = JoinRefusal.BehindNat("node-b", IPEndPoint.Parse(Own).Address, IPEndPoint.Parse(Outer).Address),
    };

    [Fact]
    public void A_node_knocks_until_the_timeout_if_it_knows_an_endpoint()
    {
        Assert.Equal(Entrance.None, Entrance.Of([], Silent, knockingSince: null, Late));
        Assert.Equal(EntranceStep.Knocking, StepOf(Silent, Early));
        Assert.Equal(EntranceStep.Unanswered, StepOf(Silent, Late));
    }

    [Fact]
    public void A_node_enters_at_once_through_a_member_in_the_mesh()
    {
        Greeting inMesh = Member(MeshStance.On, Near, Own);

        Entrance entrance = Entrance.Of([Member(MeshStance.Changing), inMesh], Silent, TimeSpan.Zero, TimeSpan.Zero);

        Assert.Equal(new Entrance(EntranceStep.Entering, inMesh), entrance);
    }

    [Fact]
    public void A_node_behind_NAT_is_refused_only_if_no_member_changes_by_itself()
    {
        Assert.Equal(EntranceStep.Waiting, StepOf(BehindNat, Early, Member(MeshStance.Off)));
        Assert.Equal(EntranceStep.Waiting, StepOf(BehindNat, Early, Member(MeshStance.OffUntilTold), Member(MeshStance.Changing)));
        Assert.Equal(EntranceStep.Refused, StepOf(BehindNat, Early, Member(MeshStance.OffUntilTold)));
    }

    [Fact]
    public void A_host_without_IPv4_needs_the_mesh_at_once() =>
        Assert.Equal(
            EntranceStep.Waiting, StepOf(Silent with { Own = [IPEndPoint.Parse("[2001:db8::1]:51820")] }, Early, Member(MeshStance.Off)));

    [Fact]
    public void A_far_member_that_answers_only_by_UDP_needs_the_mesh_after_the_timeout()
    {
        Assert.Equal(EntranceStep.None, StepOf(Silent, Early, Member(MeshStance.Off)));
        Assert.Equal(EntranceStep.Waiting, StepOf(Silent, Late, Member(MeshStance.Off)));
        Assert.Equal(EntranceStep.Waiting, StepOf(Silent, Late, Member(MeshStance.Off, Near, seen: "10.0.0.1:51820")));
    }

    [Fact]
    public void A_closed_port_in_a_LAN_never_asks_for_the_mesh()
    {
        var own = IPEndPoint.Parse(Own);
        PlainJoin unreachable = Silent with { HasMetMember = true, Refusal = JoinRefusal.Unreachable("node-b", own, own.Address) };
        Greeting neighbour = Member(MeshStance.Off, Near, Own);

        Assert.Equal(EntranceStep.None, StepOf(Silent, Late, neighbour, Member(MeshStance.Off)));
        Assert.Equal(EntranceStep.None, StepOf(unreachable, Late, neighbour));
        Assert.Equal(EntranceStep.Waiting, StepOf(unreachable, Early, Member(MeshStance.Off)));
    }

    [Fact]
    public void A_refusal_for_another_reason_does_not_ask_for_the_mesh() =>
        Assert.Equal(EntranceStep.None, StepOf(BehindNat with { Refusal = JoinRefusal.Other("no quorum") }, Late, Member(MeshStance.Off)));

    [Fact]
    public void A_refusal_because_of_NAT_is_reported_only_after_the_mesh_was_considered()
    {
        DateTimeOffset now = DateTimeOffset.UnixEpoch;
        ClusterState state = ClusterState.Initial with { Refused = new RefusedJoin(BehindNat.Refusal!, "node-a", now) };
        Entrance considered = Entrance.None with { Considered = BehindNat.Refusal };

        Assert.Null(JoinReports.RefusalOf(state, Entrance.None, now));
        Assert.Equal(JoinReasons.BehindNat, JoinReports.RefusalOf(state, considered, now)?.Reason);
    }

    private static EntranceStep StepOf(PlainJoin plain, TimeSpan now, params Greeting[] greetings) =>
        Entrance.Of(greetings, plain, knockingSince: TimeSpan.Zero, now).Step;

    private static Greeting Member(MeshStance stance, string at = Far, string seen = Outer) =>
        new(new MeshCard(new NodeId(1), "node-a", 1, stance, 7946),
            IPEndPoint.Parse(at), IPEndPoint.Parse(seen), TimeSpan.Zero, TimeSpan.Zero);
}
