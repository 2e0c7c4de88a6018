using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Wireguard;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>
/// Maintains the encrypted mesh of this node: the WireGuard device, its key and its peers. If the kernel has no WireGuard, it also runs the process that
/// replaces it. The loop compares the wanted with the present state when the process ends, and four times a second. So it also corrects changes made by other
/// programs. Stopping the loop leaves the process and the device unchanged.
/// </summary>
internal sealed partial class MeshLoop(
    LocalNode self,
    MeshKeys keys,
    IProgramSupervisor supervisor,
    Published<IntendedState> intended,
    Published<WantedRoutes> routes,
    Published<Underlay> underlay,
    Published<MeshStatus> status,
    HomeNamespace home,
    IDataplaneObserver observer,
    TimeProvider time,
    ILogger logger) : HostReconciler("the encrypted mesh", time, logger)
{
    private const int FewPeers = 4;

    private static readonly TimeSpan _look = TimeSpan.FromMilliseconds(250);

    /// <summary>The interval while this node needs no mesh.</summary>
    private static readonly TimeSpan _fullInterval = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The shortest interval between two reads of the peers. The kernel sends no notification when peers change, so they must be polled. With few peers this is
    /// cheap, and a removed peer is restored within one second. With many peers the interval grows by <see cref="_perPeer"/>: 5 s for a thousand nodes, whose
    /// data is 400 kB.
    /// </summary>
    private static readonly TimeSpan _peersInterval = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan _perPeer = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// The same for the mesh as the underlay, for each peer after <see cref="FewPeers"/>. Its probes notice a failed path anyway.
    /// </summary>
    private static readonly TimeSpan _perPeerOfUnderlay = TimeSpan.FromMilliseconds(250);

    /// <summary>The longest pause between two reads of the kernel's notifications.</summary>
    private static readonly TimeSpan _quietInterval = TimeSpan.FromSeconds(1);

    private readonly DeviceKeeper _keeper = new(supervisor, home, time, logger);
    private readonly MeshPort _port = new(keys.Directory, home, time);
    private readonly Dictionary<WireguardKey, MeshPeer> _told = [];
    private readonly RepairThrottle _repairs = new();
    private readonly StaleConnections _connections = new(home, time);
    private readonly HandshakeOrder _order = new();
    private Dictionary<WireguardKey, (IPEndPoint? Endpoint, PeerCounters Counters)> _present = [];
    private MadeDevice? _made;
    private TimeSpan? _missingSince;
    private TimeSpan _fullAt;
    private ImmutableDictionary<WireguardKey, DateTimeOffset> _handshakes = MeshStatus.None.Handshakes;
    private MeshIntent? _settled;
    private MeshKey? _settledKey;
    private KernelNews? _news;
    private Inputs? _checked;

    private sealed record Inputs(
        MeshRoutes? Routes, MeshIntent? Encrypted, NodeIntent? Self, Underlay Host, MeshKeys.Holding Key, RunningProcess Ended);

    private bool IsSettledUnderlay => status.Current.IsUp && _settled is { IsUnderlay: true } && !_settled.Peers.Any(p => p.StartsFirst);

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        DataplaneIntent? intent =
            read.Read(intended, s => (s.Intent?.Mesh, s.Intent?.Self, s.Intent?.Overlays.Any(o => o.Encrypted))).Intent;
        WantedRoutes paths = read.Read(routes);
        Underlay host = read.Read(underlay);
        MeshKeys.Holding holding = read.Read(keys.Current);
        RunningProcess ended = read.Read(_keeper.Ends.Last);
        if (!paths.IsKnown)
        {
            return;
        }

        var inputs = new Inputs(paths.Routes, intent?.Mesh, intent?.Self, host, holding, ended);
        if (IsQuiet(inputs))
        {
            read.Within(_fullAt - Now < _quietInterval ? _fullAt - Now : _quietInterval);
            return;
        }

        _checked = null;
        MeshIntent? mesh = paths.Routes is null ? intent?.Mesh : MeshIntents.Of(paths.Routes, intent, host, self.WireguardPort);
        try
        {
            if (mesh is not null)
            {
                await KeepAsync(mesh, paths.Routes, holding, token);
                await _connections.EndAsync(host, mesh, token);
                _checked = inputs;
            }
            else if (MayRemove(intent))
            {
                await RemoveAsync(token);
                await _connections.EndAsync(host, device: null, token);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or NetlinkException or DataplaneException)
        {
            bool inUse = e is PortInUseException or NetlinkException { Errno: Errno.EADDRINUSE };
            Failed(inUse && mesh is not null ? InUse(mesh.ListenPort, owner: null) : e.Message);
        }

        TimeSpan look = IsSettledUnderlay ? _peersInterval : _look;
        read.Within(mesh is null && _settled is null && _keeper.IsIdle ? _fullInterval : look);
    }

    /// <summary>
    /// Returns true if nothing has changed and the peers are not due. Every node of the mesh is in this state nearly always.
    /// </summary>
    private bool IsQuiet(Inputs inputs)
    {
        if (!IsSettledUnderlay)
        {
            return false;
        }

        _news ??= home.Run(KernelNews.Open);
        return !_news.Take() && inputs == _checked && Now < _fullAt;
    }

    /// <summary>A node without an intent is in no cluster. It removes only a device that it has set up to join one.</summary>
    private bool MayRemove(DataplaneIntent? intent) =>
        intent is null ? _settled is not null : intent.Self.DeletionsHeldBack is null && !intent.Overlays.Any(o => o.Encrypted);

    private async Task KeepAsync(MeshIntent mesh, MeshRoutes? paths, MeshKeys.Holding holding, CancellationToken token)
    {
        if (holding.Key is not { } key)
        {
            Failed(holding.Failure ?? "this node has no WireGuard key yet");
            return;
        }

        // If the device is missing now, it counts as missing since this moment.
        _missingSince ??= Now;
        MadeDevice made = await _keeper.KeepAsync(mesh.Mtu, token);
        mesh = _order.Apply(mesh, Now);
        bool fresh = !made.IsSame(_made);
        if (!made.Link.IsUp || fresh || !mesh.Equals(_settled) || key != _settledKey || Now >= _fullAt)
        {
            await ConfigureAsync(mesh, key, made, fresh, token);
        }

        IReadOnlyList<string> adjusted = _keeper.Link.Adjust(made.Link, mesh);
        if (adjusted.Count > 0 && !fresh && mesh.Equals(_settled))
        {
            Repaired($"link {MeshIntent.Device} {string.Join(", ", adjusted)}", Now);
        }

        if (mesh.IsUnderlay)
        {
            home.Run(MeshLink.AllowRelaying);
        }

        Publish(new MeshStatus(true, null, _handshakes)
        {
            Address = paths is null ? null : mesh.Address,
            Peers = [.. paths?.Peers.Where(p => _present.ContainsKey(p.Key)).Select(AsPresent) ?? []],
        });
        if (fresh)
        {
            Log.Up(Logger, MeshIntent.Device, mesh.Address.ToString(), made.ToString());
            if (_settled is not null)
            {
                Repaired($"link {MeshIntent.Device} made anew", _missingSince.Value);
            }
        }

        (_settled, _settledKey, _made, _missingSince) = (mesh, key, made, null);
    }

    private async Task ConfigureAsync(MeshIntent mesh, MeshKey key, MadeDevice made, bool fresh, CancellationToken token)
    {
        IMeshDevice device = made.Wireguard;
        WireguardInfo seen = await device.ReadAsync(token);
        if ((!made.Link.IsUp || seen.ListenPort != mesh.ListenPort) && _port.OwnerOf(mesh.ListenPort, made.Process) is { } owner)
        {
            throw new DataplaneException(InUse(mesh.ListenPort, owner));
        }

        WireguardChange change = MeshPlan.Between(mesh, key, seen, _told, Time.GetUtcNow());
        if (!change.IsEmpty)
        {
            await device.ChangeAsync(change, token);
            if (!fresh && mesh.Equals(_settled) && key == _settledKey && !FollowsHandshake(change))
            {
                Repaired($"wireguard {MeshIntent.Device} {Describe(change)}", Now);
            }

            seen = await device.ReadAsync(token);
        }

        _told.Clear();
        foreach (MeshPeer peer in mesh.Peers)
        {
            _told[peer.Key] = peer;
        }

        // Packets on a former path can undo a new endpoint, and the path finder must learn of that soon.
        TimeSpan all = mesh.IsUnderlay ? _perPeerOfUnderlay * (mesh.Peers.Length - FewPeers) : _perPeer * mesh.Peers.Length;
        _fullAt = Now + (change.IsEmpty && all > _peersInterval ? all : _peersInterval);
        _handshakes = Handshakes(seen);
        Dictionary<WireguardKey, (IPEndPoint? Endpoint, PeerCounters Counters)> before = _present;
        _present = [];
        foreach (WireguardPeerInfo peer in seen.Peers)
        {
            if (WireguardKey.TryFrom(peer.PublicKey.Span) is { } known)
            {
                _present[known] = (peer.Endpoint, PeerCounters.After(before.GetValueOrDefault(known).Counters, peer, Now));
            }
        }
    }

    private MeshRoute AsPresent(MeshRoute wanted) => _present[wanted.Key].Counters.Report(wanted, _present[wanted.Key].Endpoint);

    private static ImmutableDictionary<WireguardKey, DateTimeOffset> Handshakes(WireguardInfo seen) => seen.Peers
        .Where(p => p.LastHandshake is not null && WireguardKey.TryFrom(p.PublicKey.Span) is not null)
        .DistinctBy(p => WireguardKey.TryFrom(p.PublicKey.Span)!)
        .ToImmutableDictionary(p => WireguardKey.TryFrom(p.PublicKey.Span)!, p => p.LastHandshake!.Value);

    private bool FollowsHandshake(WireguardChange change) =>
        change is { PrivateKey: null, ListenPort: null } && change.Peers.All(FollowsHandshake);

    /// <summary>A first handshake can end the keepalive. A peer that has called first has also given the device its endpoint.</summary>
    private bool FollowsHandshake(WireguardPeerChange peer) => peer is { Keepalive: 0, Endpoint: null, AllowedIps: null }
        || (WireguardKey.TryFrom(peer.PublicKey.Span) is { } key && _told.GetValueOrDefault(key) is { Endpoint: null });

    private static string Describe(WireguardChange change) => change switch
    {
        { PrivateKey: not null } => "key",
        { Peers.IsEmpty: false } => $"{change.Peers.Length} peers",
        _ => "port",
    };

    private async Task RemoveAsync(CancellationToken token)
    {
        if (_settled is null && _keeper.IsIdle && Now < _fullAt)
        {
            return;
        }

        _fullAt = Now + _fullInterval;
        if (await _keeper.RemoveAsync(token))
        {
            Log.Removed(Logger, MeshIntent.Device);
        }

        (_made, _settled, _settledKey, _missingSince) = (null, null, null, null);
        _told.Clear();
        _order.Clear();
        Publish(MeshStatus.None);
    }

    private static string InUse(ushort port, PortOwner? owner)
    {
        string cause = owner is { IsGone: true } ? owner.Has($"UDP {port}") : $"UDP {port} is in use by {owner?.Name ?? HostPorts.Unnamed}";
        return $"{cause}; set wireguardPort: {(port < ushort.MaxValue ? port + 1 : port - 1)} in /etc/kcore/kcored.yaml, then systemctl restart kcored";
    }

    private void Failed(string failure)
    {
        if (status.Current.Failure != failure)
        {
            Log.Failed(Logger, failure);
        }

        Publish(new MeshStatus(false, failure, status.Current.Handshakes));
    }

    private void Publish(MeshStatus next)
    {
        MeshStatus before = status.Current;
        if (before.IsUp != next.IsUp || before.Failure != next.Failure || !Equals(before.Address, next.Address)
            || !before.Peers.Equals(next.Peers) || before.Handshakes.Count != next.Handshakes.Count
            || next.Handshakes.Any(h => !before.Handshakes.TryGetValue(h.Key, out DateTimeOffset at) || at != h.Value))
        {
            status.Replace(next);
        }
    }

    private void Repaired(string what, TimeSpan since) =>
        observer.DriftRepaired(new DriftRepair(what, "", Now - since, _repairs.Note(MeshIntent.Device, Now)));

    private static partial class Log
    {
        [LoggerMessage(6110, LogLevel.Information, "The encrypted mesh is up: {Device} {Address} ({By})")]
        public static partial void Up(ILogger logger, string device, string address, string by);

        [LoggerMessage(6112, LogLevel.Error, "The encrypted mesh is not up: {Cause}")]
        public static partial void Failed(ILogger logger, string cause);

        [LoggerMessage(6113, LogLevel.Information, "{Device} removed: the cluster no longer needs it")]
        public static partial void Removed(ILogger logger, string device);
    }
}
