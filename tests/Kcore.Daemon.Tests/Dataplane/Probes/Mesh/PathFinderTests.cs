using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

/// <summary>The core of node 1. The test plays the other nodes.</summary>
public sealed class PathFinderTests
{
    private readonly List<(IPEndPoint To, MeshProbe Question)> _sent = [];
    private readonly PathFinder _finder;
    private TimeSpan _now;

    public PathFinderTests() =>
        _finder = new PathFinder(firstNonce: 1000, (to, question) => _sent.Add((to, question)), (_, _) => Assert.Fail("no port is stuck"));

    [Fact]
    public void An_answer_counts_only_with_the_nonce_of_a_question()
    {
        Start(peers: 1);
        (IPEndPoint to, MeshProbe question) = Assert.Single(_sent);

        _finder.Receive(AnswerTo(question) with { Nonce = question.Nonce + 7 }, to, _now);
        Assert.Null(RouteTo(2).Endpoint);

        _finder.Receive(AnswerTo(question), to, _now);
        Assert.Equal(EndpointOf(2), RouteTo(2).Endpoint);
    }

    [Fact]
    public void A_repeated_answer_and_a_question_do_not_change_the_key()
    {
        Start(peers: 1);
        (IPEndPoint to, MeshProbe question) = Assert.Single(_sent);
        _finder.Receive(AnswerTo(question), to, _now);
        MeshProbe other = AnswerTo(question) with { From = CardOf(2) with { Key = KeyOf(9) } };

        _finder.Receive(other, to, _now);
        _finder.Receive(other with { IsAnswer = false }, to, _now);

        Assert.Equal(KeyOf(2), RouteTo(2).Key);
    }

    [Fact]
    public void A_question_for_another_node_gets_no_answer()
    {
        Start(peers: 2);
        var question = new MeshProbe(IsAnswer: false, CardOf(2), To: CardOf(3).Node, Nonce: 5);

        Assert.Null(_finder.Receive(question, EndpointOf(2), _now));
        Assert.Equal(EndpointOf(2), _finder.Receive(question with { To = CardOf(1).Node }, EndpointOf(2), _now)?.Seen);
    }

    [Fact]
    public void The_answer_of_another_host_at_the_same_address_gives_no_path()
    {
        Start(peers: 2);
        (IPEndPoint to, MeshProbe question) = _sent.First(sent => sent.To.Equals(EndpointOf(2)));

        _finder.Receive(AnswerTo(question) with { From = CardOf(3) }, to, _now);

        Assert.All(_finder.Routes!.Peers, route => Assert.Null(route.Endpoint));
    }

    [Fact]
    public void A_node_that_is_reached_through_a_relay_is_no_relay()
    {
        Start(peers: 2);

        Run(seconds: 5, answersAt: to => !to.Equals(EndpointOf(3)));

        Assert.Equal(MeshAddresses.Via(AddressOf(2), AddressOf(3)), RouteTo(3).Endpoint?.Address);
        Assert.Contains(AddressOf(2), _finder.Routes!.Relays);
        Assert.DoesNotContain(AddressOf(3), _finder.Routes.Relays);
    }

    [Fact]
    public void A_node_backs_off_while_the_device_of_its_peer_is_missing_and_takes_the_path_when_the_peer_reports_it()
    {
        Start(peers: 1);
        int questions = 0;
        for (; _now < TimeSpan.FromSeconds(30); _now += Trial.Pace)
        {
            (IPEndPoint To, MeshProbe Question)[] asked = [.. _sent];
            _sent.Clear();
            questions += asked.Length;
            Array.ForEach(asked, sent => _finder.Receive(AnswerTo(sent.Question) with { IsReady = false }, sent.To, _now));
            _finder.Receive(new MeshProbe(IsAnswer: false, CardOf(2), CardOf(1).Node, Nonce: 5), EndpointOf(2), _now);
            _finder.Tick(_now);
        }

        Assert.InRange(questions, 5, 20);
        Assert.Null(RouteTo(2).Endpoint);

        _finder.Receive(new MeshProbe(IsAnswer: false, CardOf(2), CardOf(1).Node, Nonce: 6) { IsReady = true }, EndpointOf(2), _now);
        Assert.Equal(EndpointOf(2), RouteTo(2).Endpoint);
    }

    [Fact]
    public void An_idle_round_among_500_nodes_keeps_the_routes_and_allocates_nothing_for_each_peer()
    {
        const int Rounds = 40;
        Start(peers: 499);

        // The first questions are lost, and the budget allows 40 further rounds in a second.
        Run(seconds: 20, answersAt: _ => true);
        MeshRoutes? routes = _finder.Routes;

        long before = GC.GetAllocatedBytesForCurrentThread();
        Run(seconds: Rounds / 4, answersAt: _ => true);
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;

        Assert.Same(routes, _finder.Routes);
        Assert.InRange(allocated / Rounds, 0, 4000);
    }

    private static IPAddress AddressOf(int number) => MeshAddresses.In(MeshAddresses.DefaultRange, Ipv4.ToAddress((uint)number));

    private static IPEndPoint EndpointOf(int number) => new(IPAddress.Parse($"fd00::{number}"), MeshIntent.Port);

    private static WireguardKey KeyOf(int number) => WireguardKey.TryFrom([.. BitConverter.GetBytes(number), .. new byte[28]])!;

    private static MeshCard CardOf(int number) =>
        new(new NodeId((UInt128)number), "node", Cluster: 1, MeshStance.On, GossipPort: 7946)
        {
            Address = AddressOf(number),
            Key = KeyOf(number),
        };

    private static MeshProbe AnswerTo(MeshProbe question) =>
        new(IsAnswer: true, CardOf((int)question.To!.Value.Value), question.From.Node, question.Nonce) { IsReady = true };

    private MeshRoute RouteTo(int number) => _finder.Routes!.Peers.Single(route => route.Address.Equals(AddressOf(number)));

    private void Start(int peers)
    {
        IEnumerable<MeshMember> members = Enumerable.Range(2, peers)
            .Select(n => new MeshMember(CardOf(n).Node, AddressOf(n), new WireguardEndpoint(KeyOf(n), MeshIntent.Port), [EndpointOf(n)]));
        _finder.Observe(new MeshSituation(CardOf(1), [EndpointOf(1)]) { Members = [.. members] }, _now);
        _sent.Clear();
        _finder.ObserveDevice(_finder.Routes!.Peers, _now);
        _now += Trial.Pace;
        _finder.Tick(_now);
    }

    private void Run(int seconds, Func<IPEndPoint, bool> answersAt)
    {
        for (TimeSpan end = _now + TimeSpan.FromSeconds(seconds); _now < end;)
        {
            (IPEndPoint To, MeshProbe Question)[] asked = [.. _sent.Where(sent => answersAt(sent.To))];
            _sent.Clear();
            foreach ((IPEndPoint to, MeshProbe question) in asked)
            {
                _finder.Receive(AnswerTo(question), to, _now);
            }

            _now += Trial.Pace;
            _finder.Tick(_now);
        }
    }
}
