using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Programs;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dhcp;

/// <summary>
/// Runs the DNS resolver of this node while a network with a gateway has a local NIC, and for a minute longer. The resolver answers on the gateway addresses. These are
/// the same on all nodes, so each guest uses the resolver of its own node.
/// </summary>
internal sealed class ResolverKeeper(
    DnsmasqFiles files, IProgramSupervisor supervisor, ProcessEnds ends, HomeNamespace home, IDataplaneObserver observer, TimeProvider time, ILogger logger)
{
    private const int Port = 53;
    private const string InterfaceLine = "interface=";

    /// <summary>How long the resolver waits for the next guest. Without this time, it would start again for each of several short-lived containers.</summary>
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan _searchInterval = TimeSpan.FromSeconds(30);

    private (IReadOnlyList<ServerProcess> Servers, long At) _found = ([], 0);

    private ImmutableArray<Gateway> _wanted = [];
    private TimeSpan? _usedAt;
    private readonly HostPorts _ports = new();
    private readonly PortRest<IPAddress> _rest = new(Dnsmasq.PortRest);
    private readonly long _start = time.GetTimestamp();

    /// <summary>Gateways whose DNS port is used by another program, with that program.</summary>
    private Dictionary<Gateway, PortOwner> _taken = [];
    private DnsmasqKeeper? _keeper;

    private readonly GuestNames _guests = new();

    // There can be thousands of names, so they are computed once for each intent.
    private (DataplaneIntent? Of, ImmutableArray<string> Text) _names = (null, []);

    public bool IsNeeded => !_wanted.IsEmpty;

    /// <summary>Networks whose guests cannot use the resolver, with the reason.</summary>
    public ImmutableSortedDictionary<string, string> Failures { get; private set; } = ServiceStatus.None.Dns;

    /// <summary>Networks whose guests can use the resolver.</summary>
    public ImmutableSortedSet<string> Resolved { get; private set; } = ServiceStatus.None.Resolved;

    /// <param name="servers">The name servers of the host.</param>
    /// <param name="look">Also check the files, search for old processes, and check which addresses other programs listen on.</param>
    public async Task KeepAsync(DataplaneIntent intent, ImmutableArray<string> servers, bool look, CancellationToken token)
    {
        ImmutableArray<Gateway> wanted = WantedBy(intent);
        var processes = new Lazy<IReadOnlyList<ServerProcess>>(FindServers);
        if (look || _keeper is not { IsRunning: true } || !wanted.SequenceEqual(_wanted))
        {
            // Exclude addresses that another program uses, because dnsmasq would not start if one of its addresses is taken. Addresses that the running
            // resolver already serves are not checked.
            HashSet<string> served = [.. wanted.IsEmpty ? [] : processes.Value.SelectMany(p => BridgesOf(p.Configuration))];
            _taken = wanted
                .Select(g => (Gateway: g, Owner: served.Contains(g.Bridge) ? null : OwnerOf(g.Address)))
                .Where(g => g.Owner is not null)
                .ToDictionary(g => g.Gateway, g => g.Owner!);
        }

        ImmutableArray<string> bridges = [.. wanted.Except(_taken.Keys).Select(g => g.Bridge)];
        if (!bridges.IsEmpty)
        {
            _names = ReferenceEquals(_names.Of, intent) ? _names : (intent, _guests.Hosts(intent));
            _keeper ??= new DnsmasqKeeper(DnsResolver.Name, files, supervisor, ends, home, observer, time, logger);
            await _keeper.KeepAsync(new DnsResolver(bridges, servers, _names.Text), look, processes, token);
        }
        else if (intent.Self.DeletionsHeldBack is null && (look || _keeper is not null) && Directory.Exists(files.Directory))
        {
            await Dnsmasq.StopAsync(supervisor, DnsResolver.Describe(files), processes.Value, token);
            files.Remove(DnsResolver.Name);
            _keeper = null;
        }

        _wanted = wanted;
        Resolved = _keeper?.Health is { Failure: null }
            ? wanted.Where(g => !_taken.ContainsKey(g)).Select(g => g.Network).ToImmutableSortedSet(StringComparer.Ordinal)
            : ServiceStatus.None.Resolved;
        Failures = wanted
            .Select(g => (g.Network, Failure: _taken.TryGetValue(g, out PortOwner? owner)
                ? $"the DNS resolver cannot answer at {g.Address}: {owner.Has($"port {Port}")}"
                : _keeper?.Health?.Failure))
            .Where(f => f.Failure is not null)
            .ToImmutableSortedDictionary(f => f.Network, f => f.Failure!, StringComparer.Ordinal);
    }

    /// <summary>
    /// A search reads every process of the host. While the only resolver runs, it could find nothing but an unlikely second one.
    /// </summary>
    private IReadOnlyList<ServerProcess> FindServers()
    {
        if (_found.Servers is not [{ IsAlive: true }] || time.GetElapsedTime(_found.At) >= _searchInterval)
        {
            _found = (ServerProcess.FindAll(files.Directory), time.GetTimestamp());
        }

        return _found.Servers;
    }

    private ImmutableArray<Gateway> WantedBy(DataplaneIntent intent)
    {
        TimeSpan now = time.GetElapsedTime(_start);
        _usedAt = GatewaysOf(intent, []).IsEmpty ? _usedAt : now;
        return now - _usedAt < _patience ? GatewaysOf(intent, _wanted) : [];
    }

    /// <summary>
    /// Returns the gateways of overlays and nat networks that have a NIC on this node. On a bridge network the gateway does not belong to Kcore.
    /// </summary>
    /// <param name="served">
    /// Gateways that are also returned without a NIC, while their network exists. To leave one out, the resolver would have to restart, and guests of other networks would
    /// get no answer meanwhile.
    /// </param>
    internal static ImmutableArray<Gateway> GatewaysOf(DataplaneIntent intent, ImmutableArray<Gateway> served) =>
    [
        .. intent.Overlays
            .Where(_ => !intent.Self.VxlanDisabled)
            .Select(o => (IsUsed: !o.LocalNics.IsEmpty, Gateway: new Gateway(o.Name, o.Bridge, o.Gateway)))
            .Concat(intent.Locals
                .Where(l => l is { Nat: not null, Conflict: null })
                .Select(l => (IsUsed: !l.LocalNics.IsEmpty, Gateway: new Gateway(l.Name, l.Bridge, l.Nat!.Gateway))))
            .Where(n => n.IsUsed || served.Contains(n.Gateway))
            .Select(n => n.Gateway)
            .OrderBy(g => g.Bridge, StringComparer.Ordinal),
    ];

    private static IEnumerable<string> BridgesOf(string configuration) => (DnsmasqFiles.Read(configuration) ?? "")
        .Split('\n')
        .Where(l => l.StartsWith(InterfaceLine, StringComparison.Ordinal))
        .Select(l => l[InterfaceLine.Length..]);

    /// <summary>Returns the program that uses port 53 on the address. An address that does not exist yet counts as free.</summary>
    private PortOwner? OwnerOf(IPAddress address) => _rest.OwnerOf(
        address,
        home.Run(() => _ports.HolderOf(TransportProtocol.Udp, address, Port) ?? _ports.HolderOf(TransportProtocol.Tcp, address, Port)),
        time.GetElapsedTime(_start));

    internal sealed record Gateway(string Network, string Bridge, IPAddress Address);
}
