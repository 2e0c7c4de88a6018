using System.Net;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Cluster.Streams;

/// <summary>Nodes on loopback. The caller has a wrong port for the target, and the relay has the right one. No timeout runs.</summary>
public sealed class PeerRelayTests : IAsyncLifetime
{
    private static readonly NodeId Caller = new(1);

    private readonly SteppedTime _time = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly KeyRing _ring = new(new ClusterSecret(new byte[ClusterSecret.Size]));
    private readonly List<IDisposable> _owned = [];
    private readonly List<Task> _running = [];
    private readonly Member _target = MemberOf(2), _unreachable = MemberOf(2), _older = MemberOf(3), _relay = MemberOf(4);
    private PeerConnector _connector = null!;
    private Member? _knownToRelay;

    public ValueTask InitializeAsync()
    {
        _knownToRelay = _target;
        Listen(_target, StreamKind.Api, EchoAsync);
        Listen(_older, StreamKind.Api, EchoAsync);
        Listen(_relay, StreamKind.Relay, new PeerRelay(_ => _knownToRelay, _time).ServeAsync);
        _connector = new PeerConnector(Tls(Caller), _time) { RelaysTo = _ => [_older, _relay] };
        return ValueTask.CompletedTask;
    }

    [Fact]
    public async Task A_request_passes_an_older_node_by_and_reaches_the_target_in_the_name_of_the_caller()
    {
        byte[] sent = new byte[1 << 20];
        new Random(1).NextBytes(sent);

        var (peer, answer) = await _connector.CallAsync(_unreachable.RaftEndpoint, StreamKind.Api, sent, default, _target.Id);

        Assert.Equal((_target.Id, 1), (peer, answer.Span[0]));
        Assert.True(answer.Span[1..].SequenceEqual(sent));
        Assert.Equal(new Detour(_relay.Id, IsCut: false), _connector.Detours.All.Current[_target.Id]);
    }

    [Fact]
    public async Task One_failed_direct_attempt_causes_no_detour()
    {
        // The connector asks for relays after its first attempt.
        _connector.RelaysTo = _ =>
        {
            Listen(_unreachable, StreamKind.Api, EchoAsync);
            return [_relay];
        };

        Assert.Null((await OpenAsync()).Relay);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_relay_that_reaches_another_node_or_none_gives_no_stream(bool reachesAnother)
    {
        _knownToRelay = reachesAnother ? _older : null;

        await Assert.ThrowsAsync<IOException>(OpenAsync);

        Assert.Empty(_connector.Detours.All.Current);
    }

    [Fact]
    public async Task Relayed_streams_count_for_their_node_and_leave_the_relay_its_own()
    {
        for (int i = 0; i <= 32; i++)
        {
            PeerStream stream = await OpenAsync();
            await StreamFrame.WriteAsync(stream, new StreamFrame(StreamKind.Api, Last: true, default), default);
            Assert.Equal(i < 32, await StreamFrame.ReadAsync(stream, default) is not null);
        }

        await new PeerConnector(Tls(_relay.Id), _time).CallAsync(_target.RaftEndpoint, StreamKind.Api, default, default);
    }

    [Fact]
    public async Task A_requested_probe_finds_a_cut_that_no_connection_has_met()
    {
        var loop = new DetourLoop(_connector, _ => _unreachable, TimeProvider.System, NullLogger.Instance);
        _connector.Detours.RequestProbes([_target.Id]);
        _running.Add(loop.RunAsync(_stop.Token));

        await _connector.Detours.Requested.WhenAsync(requested => requested.IsEmpty, default).WaitAsync(Until.Timeout);
        Assert.Equal(new Detour(_relay.Id, IsCut: true), _connector.Detours.All.Current[_target.Id]);
    }

    [Fact]
    public async Task A_cut_is_a_finding_until_the_direct_way_is_back()
    {
        Member known = _unreachable;
        var loop = new DetourLoop(_connector, node => node == _relay.Id ? _relay : known, TimeProvider.System, NullLogger.Instance);
        PeerStream stream = await OpenAsync();
        Assert.Empty(loop.Findings);

        _running.Add(loop.RunAsync(_stop.Token));
        await _connector.Detours.All.WhenAsync(all => all[_target.Id].IsCut, default).WaitAsync(Until.Timeout);
        Assert.Matches("node n2 .* only through node n4", Assert.Single(loop.Findings).Text);
        Assert.False(_connector.Detours.IsOutdated(_target.Id, stream.Relay));

        known = _target;
        await _connector.Detours.All.WhenAsync(all => all.IsEmpty, default).WaitAsync(Until.Timeout);
        Assert.Empty(loop.Findings);
        Assert.True(_connector.Detours.IsOutdated(_target.Id, stream.Relay));
    }

    [Fact]
    public void The_last_relay_and_all_voters_are_tried_unless_the_target_is_dead()
    {
        Member Numbered(int i) => _target with { Id = new((UInt128)i), Status = i == 9 ? MemberStatus.Dead : MemberStatus.Alive };
        var members = new MembershipView(0, Caller, [.. Enumerable.Range(1, 20).Select(Numbered)]);
        _connector.Detours.Note(_target.Id, new NodeId(12));

        IEnumerable<Member> relays = _connector.Detours.RelaysTo(_target.Id, members, [new(9), new(18), new(20)]);

        Assert.Equal([12, 18, 20, 3, 5], relays.Select(m => (int)m.Id.Value));
        Assert.Empty(_connector.Detours.RelaysTo(new NodeId(9), members, []));
    }

    [Fact]
    public async Task A_silent_attempt_has_a_head_start_and_a_late_connection_is_closed()
    {
        using MemoryStream preferred = new(), other = new();
        var silent = new TaskCompletionSource<MemoryStream>();
        Task<MemoryStream> race = StaggeredAttempts.FirstAsync<MemoryStream>([_ => silent.Task, Second], _time, default);
        Assert.False(silent.Task.IsCompleted);

        _time.Advance(StaggeredAttempts.HeadStart);

        Assert.Same(preferred, await race.WaitAsync(Until.Timeout));
        Assert.Equal((true, false), (preferred.CanRead, other.CanRead));

        Task<MemoryStream> Second(CancellationToken token)
        {
            silent.SetResult(preferred);
            return Task.FromResult(other);
        }
    }

    [Fact]
    public void A_request_survives_its_encoding()
    {
        var random = new Random(11);
        for (int i = 0; i < 200; i++)
        {
            var node = new NodeId(new UInt128((ulong)random.NextInt64(), (ulong)random.NextInt64()));
            var request = new RelayRequest(node, TimeSpan.FromSeconds(random.Next(2, 3601)));
            Assert.Equal(request, RelayRequest.Decode(request.Encode()));
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _owned.ForEach(owned => owned.Dispose());
        _ring.Dispose();
        _stop.Dispose();
    }

    private static Member MemberOf(uint id)
    {
        IPEndPoint at = TestPorts.ReserveOnLoopback();
        return new Member { Id = new(id), Name = $"n{id}", Epoch = 1, BootNonce = 1, Endpoint = at, RaftPort = (ushort)at.Port };
    }

    private static async Task EchoAsync(NodeId peer, ReadOnlyMemory<byte> first, PeerStream stream, CancellationToken token)
    {
        byte[] answer = [(byte)peer.Value, .. first.Span];
        await StreamFrame.WriteAsync(stream, new StreamFrame(StreamKind.Api, Last: true, answer), token);
        await StreamFrame.ReadAsync(stream, token);
    }

    private async Task<PeerStream> OpenAsync()
    {
        PeerStream stream = await _connector.OpenAsync(_unreachable.RaftEndpoint, _target.Id, Until.Timeout, default);
        _owned.Add(stream);
        return stream;
    }

    private void Listen(Member node, StreamKind kind, SessionHandler serve) => _running.Add(new PeerListener(
        node.RaftEndpoint, Tls(node.Id), new Dictionary<StreamKind, StreamHandler>(), _time, NullLogger.Instance,
        new Dictionary<StreamKind, SessionHandler> { [kind] = serve }).RunAsync(_stop.Token));

    private ClusterTls Tls(NodeId node)
    {
        var tls = new ClusterTls(_ring, node.Value, TimeProvider.System);
        _owned.Add(tls);
        return tls;
    }
}
