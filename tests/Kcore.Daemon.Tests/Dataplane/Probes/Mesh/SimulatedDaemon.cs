using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Probes.Mesh;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

/// <summary>Drives <see cref="PathFinder"/>, <see cref="MeshIntents"/> and <see cref="MeshPlan"/> as the loops of kcored do.</summary>
internal sealed class SimulatedDaemon
{
    private static readonly TimeSpan DevicePoll = TimeSpan.FromMilliseconds(500);

    private readonly MeshSimulation _world;
    private readonly SimulatedHost _host;
    private readonly SimulatedDevice _device;
    private Dictionary<WireguardKey, MeshPeer> _told = [];
    private Dictionary<WireguardKey, PeerCounters> _counters = [];
    private ValueList<MeshRoute> _reported = [];
    private MeshRoutes? _applied;
    private TimeSpan _readAt;
    private TimeSpan _tickedAt;
    private int _readVersion;
    private bool _isApplying;
    private bool _hasMetMember;

    public SimulatedDaemon(MeshSimulation world, SimulatedHost host, SimulatedDevice device)
    {
        (_world, _host, _device) = (world, host, device);
        Finder = new PathFinder((ulong)world.Random.NextInt64(), Send, (to, probe) => world.AskFromOtherPort(host, to, probe));
    }

    public PathFinder Finder { get; }

    private bool IsRunning => _host.Daemon == this;

    private CatalogRow? OwnRow => _host.Catalog[_host.Index];

    public void Start()
    {
        Observe();
        _world.Repeat(Trial.Pace, () => IsRunning, TickIfDue);
        _world.Repeat(DevicePoll, () => IsRunning, Configure);
    }

    /// <summary>Gives the core the present catalog, key and addresses.</summary>
    public void Observe()
    {
        bool isMember = OwnRow is not null;
        IPAddress? temporary = _hasMetMember ? MeshAddresses.TemporaryOf(_host.Id) : null;
        IPAddress? address = isMember ? _host.MeshAddress : temporary;
        var card = new MeshCard(_host.Id, "node", Cluster: 1, isMember ? MeshStance.On : MeshStance.Seeking, GossipPort: 7946)
        {
            Address = address,
            Range = _host.Range,
            Key = address is null ? null : _host.Key,
        };
        CatalogRow[] others = [.. _host.Catalog.OfType<CatalogRow>().Where(row => row.Member.Node != _host.Id)];
        var situation = new MeshSituation(card, _host.Own)
        {
            Members = [.. others.Where(row => !row.IsRemoved).Select(row => row.Member)],
            Removed = [.. others.Where(row => row.IsRemoved).Select(row => row.Member.Node)],
            Seeds = _world.Seeds,
        };
        Finder.Observe(situation, _world.Now);
        ApplySoon();
    }

    public void Receive(MeshProbe probe, IPEndPoint source)
    {
        MeshProbe? answer = Finder.Receive(probe, source, _world.Now);
        if (answer is not null)
        {
            Send(source, answer);
        }

        ApplySoon();
    }

    /// <summary>Takes the newer rows. A member admits a node that has none.</summary>
    public void Merge(GossipPacket gossip)
    {
        CatalogRow?[] merged = [.. _host.Catalog];
        bool hasNews = merged[gossip.From.Index] is null && OwnRow is not null;
        merged[gossip.From.Index] ??= hasNews ? gossip.From.FirstRow : null;
        for (int i = 0; i < merged.Length; i++)
        {
            if (gossip.Catalog[i]?.Version > (merged[i]?.Version ?? 0))
            {
                (merged[i], hasNews) = (gossip.Catalog[i], true);
            }
        }

        if (hasNews)
        {
            _host.Catalog = merged;
            Observe();
        }
    }

    private void Send(IPEndPoint to, MeshProbe probe)
    {
        _world.Questions += probe.IsAnswer ? 0 : 1;
        _host.Send(to, probe);
    }

    private void TickIfDue()
    {
        if (_world.Now >= _tickedAt + Finder.PauseAfter(_tickedAt))
        {
            _tickedAt = _world.Now;
            Finder.Tick(_world.Now);
            ApplySoon();
        }

        CatalogRow? row = OwnRow;
        if (row is null && !_hasMetMember && Finder.Greetings.Any())
        {
            _hasMetMember = true;
            Observe();
        }

        if (row is { IsRemoved: false } && Finder.Routes!.IsSettled)
        {
            MeshMember member = row.Member with { Wireguard = new(_host.Key, SimulatedHost.Port), Candidates = Finder.Candidates };
            if (member != row.Member)
            {
                _host.Catalog = [.. _host.Catalog];
                _host.Catalog[_host.Index] = new CatalogRow(row.Version + 1, member);
            }
        }
    }

    private void ApplySoon()
    {
        if (!_isApplying && !ReferenceEquals(Finder.Routes, _applied))
        {
            _isApplying = true;
            _world.After(_world.Between(5, 100), () =>
            {
                _isApplying = false;
                Configure();
            });
        }
    }

    private void Configure()
    {
        MeshRoutes? routes = Finder.Routes;
        if (!IsRunning || routes is null || (ReferenceEquals(routes, _applied) && _readVersion == _device.Version && _world.Now < _readAt))
        {
            return;
        }

        MeshIntent mesh = MeshIntents.Of(routes, networks: null, Underlay.None, SimulatedHost.Port);
        _device.Apply(mesh, MeshPlan.Between(mesh, SimulatedDevice.Pair, _device.Read(), _told, DateTimeOffset.UnixEpoch));
        (_told, _applied, _readVersion) = (mesh.Peers.ToDictionary(peer => peer.Key), routes, _device.Version);
        _readAt = _world.Now + (Trial.Pace * (routes.Peers.Count - 4));
        _counters = _device.Peers.ToDictionary(
            peer => peer.Key, peer => PeerCounters.After(_counters.GetValueOrDefault(peer.Key), peer.Counted, _world.Now));
        ValueList<MeshRoute> present =
        [
            .. from route in routes.Peers
               let peer = _device.PeerOf(route.Key)
               where peer is not null
               select _counters[peer.Key].Report(route, peer.Info.Endpoint),
        ];
        if (!present.Equals(_reported))
        {
            _reported = present;
            Finder.ObserveDevice(present, _world.Now);
            ApplySoon();
        }
    }
}
