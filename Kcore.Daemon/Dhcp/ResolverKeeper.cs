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
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(1);

    private ImmutableArray<Gateway> _wanted = [];
    private TimeSpan? _usedAt;
    private readonly HostPorts _ports = new();
    private readonly PortRest<IPAddress> _rest = new(Dnsmasq.PortRest);
    private readonly long _start = time.GetTimestamp();

    /// <summary>Gateways whose DNS port is used by another program, with that program.</summary>
    private Dictionary<Gateway, PortOwner> _taken = [];
    private DnsmasqKeeper? _keeper;

    private NameFiles _names = new(files);
    private DnsResolver? _resolver;
    private bool _isRemoved;

    // The process at the last full check, and the last one whose log was searched for a failed watch.
    private ServerProcess? _seen;
    private ServerProcess? _verified;
    private string? _watchFailure;

    public bool IsNeeded => !_wanted.IsEmpty;

    /// <inheritdoc cref="DnsmasqKeeper.IsSettled"/>
    public bool IsSettled => Failures.IsEmpty && _keeper is null or { IsSettled: true };

    /// <inheritdoc cref="DnsmasqKeeper.IsDisturbed"/>
    public bool IsDisturbed => _keeper is { IsDisturbed: true };

    /// <summary>Networks whose guests cannot use the resolver, with the reason.</summary>
    public ImmutableSortedDictionary<string, string> Failures { get; private set; } = ServiceStatus.None.Dns;

    /// <summary>Networks whose guests can use the resolver.</summary>
    public ImmutableSortedSet<string> Resolved { get; private set; } = ServiceStatus.None.Resolved;

    /// <param name="servers">The name servers of the host.</param>
    /// <param name="look">Also check the files, and which addresses other programs listen on.</param>
    public async Task KeepAsync(DataplaneIntent intent, ImmutableArray<string> servers, bool look, CancellationToken token)
    {
        ImmutableArray<Gateway> wanted = WantedBy(intent);
        var processes = new Lazy<IReadOnlyList<ServerProcess>>(() => ServerProcess.FindAll(files.Directory));
        if (look || _keeper is not { IsRunning: true } || !wanted.SequenceEqual(_wanted))
        {
            // Exclude addresses that another program uses, because dnsmasq would not start if one of its addresses is taken. Addresses that the running
            // resolver already serves are not checked.
            HashSet<string> served = [.. wanted.IsEmpty ? [] : ServedBridges(processes)];
            _taken = wanted
                .Select(g => (Gateway: g, Owner: served.Contains(g.Bridge) ? null : OwnerOf(g.Address)))
                .Where(g => g.Owner is not null)
                .ToDictionary(g => g.Gateway, g => g.Owner!);
        }

        ImmutableArray<string> bridges = [.. wanted.Except(_taken.Keys).Select(g => g.Bridge)];
        if (!bridges.IsEmpty)
        {
            await RunAsync(intent, bridges, servers, look, processes, token);
        }
        else if (intent.Self.DeletionsHeldBack is null && !_isRemoved)
        {
            await RemoveAsync(processes, token);
        }

        string? failure = _keeper?.Health?.Failure ?? _watchFailure;
        _wanted = wanted;
        Resolved = _keeper?.Health is not null && failure is null
            ? wanted.Where(g => !_taken.ContainsKey(g)).Select(g => g.Network).ToImmutableSortedSet(StringComparer.Ordinal)
            : ServiceStatus.None.Resolved;
        Failures = wanted
            .Select(g => (g.Network, Failure: _taken.TryGetValue(g, out PortOwner? owner)
                ? $"the DNS resolver cannot answer at {g.Address}: {owner.Has($"port {Port}")}"
                : failure))
            .Where(f => f.Failure is not null)
            .ToImmutableSortedDictionary(f => f.Network, f => f.Failure!, StringComparer.Ordinal);
    }

    /// <summary>Updates only the names. Returns false if the resolver must also restart, which <see cref="KeepAsync"/> does.</summary>
    public bool KeepNames(DataplaneIntent intent)
    {
        if (_resolver is null)
        {
            return true;
        }

        _ = _names.Keep(intent, check: false);
        return _names.Generation == _resolver.Generation;
    }

    private async Task RunAsync(
        DataplaneIntent intent,
        ImmutableArray<string> bridges,
        ImmutableArray<string> servers,
        bool look,
        Lazy<IReadOnlyList<ServerProcess>> processes,
        CancellationToken token)
    {
        _isRemoved = false;
        _keeper ??= new DnsmasqKeeper(DnsResolver.Name, files, supervisor, ends, home, observer, time, logger);
        if (look)
        {
            VerifyWatch(_keeper.Process);
        }

        bool isRepaired = _names.Keep(intent, look);
        var resolver = new DnsResolver(bridges, servers, _names.Generation);
        if (isRepaired)
        {
            _keeper.FilesRepaired(resolver);
        }

        await _keeper.KeepAsync(resolver, look, processes, token);
        _resolver = resolver;
    }

    private async Task RemoveAsync(Lazy<IReadOnlyList<ServerProcess>> processes, CancellationToken token)
    {
        if (_keeper is not null || Directory.Exists(files.Directory))
        {
            await Dnsmasq.StopAsync(supervisor, DnsResolver.Describe(files), processes.Value, token);
            files.Remove(DnsResolver.Name);
        }

        (_keeper, _resolver, _watchFailure) = (null, null, null);
        _names = new NameFiles(files);
        _isRemoved = true;
    }

    /// <summary>Restarts a resolver that cannot watch its names. A new process is skipped once, because it may not have tried.</summary>
    private void VerifyWatch(ServerProcess? process)
    {
        if (process is not null && process == _seen && process != _verified)
        {
            _watchFailure = null;
            if (_names.IsUnwatchedBy(process.Pid))
            {
                _watchFailure = $"the DNS resolver knows no guests, because dnsmasq cannot watch {files.NamesOf(DnsResolver.Name)}: "
                    + "raise the limit that 'sysctl fs.inotify.max_user_watches' shows";
                _names.RenewGeneration();
            }

            _verified = process;
        }

        _seen = process;
    }

    /// <summary>A search reads every process of the host, so it is made only if no known resolver runs.</summary>
    private IEnumerable<string> ServedBridges(Lazy<IReadOnlyList<ServerProcess>> processes)
    {
        if (_keeper is { IsRunning: true, IsSettled: true } && _resolver is not null)
        {
            return _resolver.Bridges;
        }

        return processes.Value.SelectMany(p => BridgesOf(p.Configuration));
    }

    private ImmutableArray<Gateway> WantedBy(DataplaneIntent intent)
    {
        TimeSpan now = time.GetElapsedTime(_start);
        _usedAt = GatewaysOf(intent, []).IsEmpty ? _usedAt : now;
        return now - _usedAt < _timeout ? GatewaysOf(intent, _wanted) : [];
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
