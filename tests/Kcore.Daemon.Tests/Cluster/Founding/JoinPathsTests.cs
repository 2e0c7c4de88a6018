using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Cluster.Founding;

/// <summary>The other node listens on loopback. All further addresses appear only in messages.</summary>
public sealed class JoinPathsTests : IAsyncLifetime
{
    private static readonly NodeId Other = new(0xB), Stranger = new(0xC);
    private static readonly IPAddress Router = IPAddress.Parse("203.0.113.77"), SecondNic = IPAddress.Parse("192.168.1.10");

    private readonly KeyRing _ring = new(new ClusterSecret([.. Enumerable.Repeat((byte)1, ClusterSecret.Size)]));
    private readonly CancellationTokenSource _stop = new();
    private readonly IPEndPoint _open = TestPorts.ReserveOnLoopback(), _closed = TestPorts.ReserveOnLoopback();
    private readonly SteppedTime _time = new();
    private readonly ClusterTls _own, _other;
    private Task _listening = Task.CompletedTask;

    public JoinPathsTests()
    {
        _own = new ClusterTls(_ring, 0xA, TimeProvider.System);
        _other = new ClusterTls(_ring, Other.Value, TimeProvider.System);
    }

    [Fact]
    public async Task A_node_is_admitted_only_if_the_way_back_is_open_and_a_firewall_is_not_called_NAT()
    {
        Assert.Null(await CheckNewNodeAsync(Other, _open, sentFrom: _open.Address, seenFrom: _open.Address));

        JoinRefusal? refusal = await CheckNewNodeAsync(Other, _closed, sentFrom: _closed.Address, seenFrom: _closed.Address);

        Assert.Equal((RefusalReason.Unreachable, _closed.Address, null), Verdict(refusal));
        Assert.DoesNotContain("NAT", refusal!.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_translated_advertised_address_is_refused_without_a_connection_to_it()
    {
        // A connection would succeed.
        JoinRefusal? refusal = await CheckNewNodeAsync(Other, _open, sentFrom: _open.Address, seenFrom: Router);

        Assert.Equal((RefusalReason.BehindNat, _open.Address, Router), Verdict(refusal));
        Assert.Contains("127.0.0.1, but its connection arrives from 203.0.113.77", refusal!.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_may_advertise_another_address_than_it_connects_from_if_it_answers_there()
    {
        Assert.Null(await CheckNewNodeAsync(Other, _open, sentFrom: SecondNic, seenFrom: SecondNic));
        Assert.Null(await CheckNewNodeAsync(Other, _open, sentFrom: SecondNic, seenFrom: Router));
        Assert.Equal(
            RefusalReason.Unreachable, (await CheckNewNodeAsync(Stranger, _open, sentFrom: SecondNic, seenFrom: SecondNic))?.Reason);
        Assert.Equal(RefusalReason.BehindNat, (await CheckNewNodeAsync(Other, _closed, sentFrom: SecondNic, seenFrom: Router))?.Reason);
    }

    [Fact]
    public async Task A_request_without_an_address_is_not_checked() =>
        Assert.Null(await CheckNewNodeAsync(Other, advertised: null, sentFrom: null, seenFrom: Router));

    [Fact]
    public async Task A_member_behind_NAT_is_joined_only_from_its_own_network()
    {
        Assert.Null(await CheckMemberAsync(_open, arrivedAt: _open.Address, own: SecondNic));

        var refused = (RefusalReason.MemberBehindNat, _open.Address, Router);
        Assert.Equal(refused, Verdict(await CheckMemberAsync(_closed, arrivedAt: _closed.Address, own: SecondNic)));
        Assert.Equal(refused, Verdict(await CheckMemberAsync(_open, arrivedAt: _open.Address, own: IPAddress.Parse("198.51.100.10"))));
    }

    [Fact]
    public async Task A_member_that_advertises_another_of_its_addresses_is_not_called_NAT()
    {
        var refused = (RefusalReason.MemberUnreachable, _closed.Address, (IPAddress?)null);

        Assert.Null(await CheckMemberAsync(_open, arrivedAt: Router, own: SecondNic));
        Assert.Equal(refused, Verdict(await CheckMemberAsync(_closed, arrivedAt: Router, own: SecondNic)));
    }

    [Fact]
    public async Task A_member_before_the_last_release_is_not_joined() =>
        Assert.Equal(JoinRefusal.MemberTooOld("node-b"), await CheckMemberAsync(_open, arrivedAt: null, own: SecondNic));

    public ValueTask InitializeAsync()
    {
        var listener = new PeerListener(_open, _other, new Dictionary<StreamKind, StreamHandler>(), _time, NullLogger.Instance);
        _listening = listener.RunAsync(_stop.Token);
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _listening;
        _own.Dispose();
        _other.Dispose();
        _ring.Dispose();
        _stop.Dispose();
    }

    private static (RefusalReason?, IPAddress?, IPAddress?) Verdict(JoinRefusal? refusal) =>
        (refusal?.Reason, refusal?.Advertised, refusal?.Translated);

    private Task<JoinRefusal?> CheckNewNodeAsync(NodeId node, IPEndPoint? advertised, IPAddress? sentFrom, IPAddress seenFrom)
    {
        var request = new JoinRequest("node-b", 1, new NodeSoftware(1, "")) { Endpoint = advertised, LocalAddress = sentFrom };
        var paths = new JoinPaths(new PeerConnector(_own, _time), _time);
        return paths.CheckNewNodeAsync(new StreamOrigin(node, seenFrom, IPAddress.Loopback), request, default);
    }

    /// <summary>Checks a member that has answered at <see cref="Router"/>.</summary>
    private async Task<JoinRefusal?> CheckMemberAsync(IPEndPoint advertised, IPAddress? arrivedAt, IPAddress own)
    {
        var hello = new HelloMessage("node-b", new ClusterRef(1, 1), false, advertised) { LocalAddress = arrivedAt };
        using var calls = new PeerCalls(new PeerConnector(_own, _time));
        return await JoinPaths.CheckMemberAsync(calls, new Encounter(new IPEndPoint(Router, 7946), Other, hello), own, default);
    }
}
