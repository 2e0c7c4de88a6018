using System.Collections.Immutable;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dhcp;

/// <summary>
/// Runs one DHCP server for every network that offers DHCP and has a NIC on this node, and one DNS resolver. The loop compares the wanted
/// servers with the running ones when an input changes or a server ends, and at each full check. So it also corrects changes made by
/// other programs. A change on another node only updates names. Stopping the loop leaves the servers running.
/// </summary>
internal sealed partial class DhcpLoop(
    DnsmasqFiles files,
    DnsmasqFiles resolverFiles,
    NamespaceResolvers namespaces,
    IProgramSupervisor supervisor,
    Published<IntendedState> intended,
    Published<ReconcileStatus> kernel,
    Published<ServiceStatus> services,
    HomeNamespace home,
    IDataplaneObserver observer,
    TimeProvider time,
    ILogger logger) : HostReconciler("the DHCP and DNS servers", time, logger, _fullInterval)
{
    /// <summary>Interval of the comparison while a server is missing or has a failure.</summary>
    private static readonly TimeSpan _look = TimeSpan.FromMilliseconds(500);

    /// <summary>Poll interval for resolv.conf and for stopped servers, while all servers are as wanted.</summary>
    private static readonly TimeSpan _poll = TimeSpan.FromSeconds(1);

    /// <summary>Interval of the full check, which also reads the files. Changes made by this daemon are known without it.</summary>
    private static readonly TimeSpan _fullInterval = TimeSpan.FromSeconds(5);

    private readonly ProcessEnds _ends = new();
    private DhcpChecksums? _checksums;
    private readonly Dictionary<string, DnsmasqKeeper> _keepers = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int?> _indexes = new(StringComparer.Ordinal);
    private ResolverKeeper? _resolver;
    private ReconcileStatus? _indexesOf;
    private TimeSpan _fullAt = TimeSpan.Zero;
    private (ResolvConf Content, TimeSpan At) _host = (ResolvConf.Empty, TimeSpan.Zero);
    private bool _hasSearched;

    // The inputs of the last comparison. Null if it failed.
    private Inputs? _kept;
    private bool _isSettled;
    private TimeSpan _pollAt;

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        ResolverKeeper resolver = _resolver ??= new ResolverKeeper(resolverFiles, supervisor, _ends, home, observer, Time, Logger);
        ReconcileStatus seen = read.Read(kernel, status => status.Content());
        RunningProcess ended = read.Read(_ends.Last);
        DataplaneIntent? intent = read.Read(intended).Intent;
        if (intent is null || ReferenceEquals(seen, ReconcileStatus.None))
        {
            read.Within(_fullInterval);
            return;
        }

        var inputs = new Inputs(intent, seen.Content(), ended);
        Inputs? before = _kept;
        _kept = null;
        bool isPollDue = Now >= _pollAt;
        bool areServersKept = before is not null && Now < _fullAt && inputs.HasSameServers(before) && !(isPollDue && HasWork(resolver));
        if (!areServersKept || !resolver.KeepNames(intent))
        {
            await KeepAsync(resolver, intent, seen, token);
        }

        if (isPollDue || !areServersKept)
        {
            _pollAt = Now + PollInterval(resolver);
        }

        _kept = inputs;

        // A timer can end slightly early. The margin saves a second wakeup.
        TimeSpan wait = (_pollAt < _fullAt ? _pollAt : _fullAt) - Now;
        read.Within(TimeSpan.FromMilliseconds(Math.Max(wait.TotalMilliseconds, 0) + 10));
    }

    private bool HasWork(ResolverKeeper resolver)
    {
        ResolvConf known = _host.Content;
        return !_isSettled || resolver.IsDisturbed || _keepers.Values.Any(keeper => keeper.IsDisturbed) || ReadHost() != known;
    }

    private TimeSpan PollInterval(ResolverKeeper resolver)
    {
        if (_keepers.Count == 0 && !resolver.IsNeeded)
        {
            return _fullInterval;
        }

        return _isSettled ? _poll : _look;
    }

    private async Task KeepAsync(ResolverKeeper resolver, DataplaneIntent intent, ReconcileStatus seen, CancellationToken token)
    {
        bool full = Now >= _fullAt;
        if (full)
        {
            _fullAt = Now + _fullInterval;
        }

        ForgetIndexes(seen, full);
        ResolvConf host = ReadHost();
        ServedNetwork[] wanted = [.. ServedNetwork.Of(intent)];
        var processes = new Lazy<IReadOnlyList<ServerProcess>>(() => ServerProcess.FindAll(files.Directory));
        foreach (ServedNetwork network in wanted)
        {
            DnsmasqKeeper keeper = KeeperOf(network.Name);

            // Without its bridge a server can neither start nor serve. A running server is left unchanged until the bridge is back.
            if (network.IsUsable
                && seen.Networks.TryGetValue(network.Name, out NetworkHealth? health) && health.IsReady
                && BridgeIndex(network.Bridge) is { } index)
            {
                (_checksums ??= new DhcpChecksums(home, Logger)).Keep(network.Bridge, index, () => processes.Value.Any(p => p.Name == network.Name));
                await keeper.KeepAsync(network.ServerOn(index) with { Search = host.GuestSearch }, full, processes, token);
            }
        }

        // Publish the state of the DHCP servers first, so that guests waiting for an address do not wait for the resolver.
        Publish(wanted, resolver);
        await resolver.KeepAsync(intent, host.Servers, full, token);
        namespaces.Keep(intent, host.GuestSearch, full);
        Publish(wanted, resolver);

        // Stop the server of a deleted network now, not at the next full check.
        if (intent.Self.DeletionsHeldBack is null && (wanted.Length != _keepers.Count || (full && Directory.Exists(files.Directory))))
        {
            await RemoveOthersAsync(wanted, processes, token);
        }

        _isSettled = resolver.IsSettled && _keepers.Values.All(keeper => keeper.IsSettled);
    }

    /// <summary>An empty file counts only after a while, because many programs truncate the file before they write it.</summary>
    private ResolvConf ReadHost()
    {
        var content = ResolvConf.Read();
        _host = content != ResolvConf.Empty || Now - _host.At > _fullInterval ? (content, Now) : _host;
        return _host.Content;
    }

    private DnsmasqKeeper KeeperOf(string network)
    {
        if (!_keepers.TryGetValue(network, out DnsmasqKeeper? keeper))
        {
            _keepers[network] = keeper = new DnsmasqKeeper(network, files, supervisor, _ends, home, observer, Time, Logger);
        }

        return keeper;
    }

    /// <summary>Removes servers and files of networks that are no longer on this node, including those of an earlier daemon.</summary>
    private async Task RemoveOthersAsync(ServedNetwork[] wanted, Lazy<IReadOnlyList<ServerProcess>> processes, CancellationToken token)
    {
        // A search reads every process of the host. Only an earlier daemon can have left a server that has no keeper.
        IEnumerable<string> inherited = _hasSearched ? [] : processes.Value.Select(p => p.Name);
        string[] present = [.. inherited, .. files.Networks(), .. _keepers.Keys];
        foreach (string network in present.Except(wanted.Select(n => n.Name), StringComparer.Ordinal))
        {
            IEnumerable<ServerProcess> running = processes.Value.Where(p => p.Name == network);
            await Dnsmasq.StopAsync(supervisor, DhcpServer.Describe(network, files), running, token);
            files.Remove(network);
            _keepers.Remove(network);
            Log.Removed(Logger, network);
        }

        _hasSearched = true;
        _checksums?.ForgetExcept(wanted.Select(n => n.Bridge));
    }

    /// <summary>A recreated bridge changes <see cref="ReconcileStatus.ChangingPasses"/>, and so the content of the status.</summary>
    private void ForgetIndexes(ReconcileStatus seen, bool full)
    {
        if (seen.Content() != _indexesOf?.Content() || (full && !ReferenceEquals(seen, _indexesOf)))
        {
            _indexes.Clear();
            _indexesOf = seen;
        }
    }

    private int? BridgeIndex(string bridge)
    {
        if (!_indexes.TryGetValue(bridge, out int? index))
        {
            using RouteSocket socket = home.OpenRoute();
            _indexes[bridge] = index = socket.FindLink(bridge)?.Index;
        }

        return index;
    }

    private void Publish(ServedNetwork[] wanted, ResolverKeeper resolver)
    {
        ServiceStatus status = new(wanted
            .Select(n => (n.Name, _keepers[n.Name].Health))
            .Where(n => n.Health is not null)
            .ToImmutableSortedDictionary(n => n.Name, n => n.Health!, StringComparer.Ordinal))
        {
            Dns = resolver.Failures,
            Resolved = resolver.Resolved,
        };
        ServiceStatus before = services.Current;
        if (!before.Dns.SequenceEqual(status.Dns) || !before.Resolved.SequenceEqual(status.Resolved) || !before.Dhcp.SequenceEqual(status.Dhcp))
        {
            services.Replace(status);
        }
    }

    /// <param name="Kernel">The status without its times.</param>
    /// <param name="Ended">The server that ended last.</param>
    internal sealed record Inputs(DataplaneIntent Intent, ReconcileStatus Kernel, RunningProcess Ended)
    {
        /// <summary>True if the servers need no change, except for the names that the resolver knows.</summary>
        public bool HasSameServers(Inputs before) =>
            ReferenceEquals(Ended, before.Ended)
            && Kernel == before.Kernel
            && Intent.Self == before.Intent.Self
            && (Intent.Locals == before.Intent.Locals || IntentComparison.SameLocals(Intent, before.Intent))
            && Intent.Overlays.Length == before.Intent.Overlays.Length
            && Intent.Overlays.Zip(before.Intent.Overlays).All(pair => IsSameHere(pair.First, pair.Second));

        private static bool IsSameHere(OverlayIntent a, OverlayIntent b) =>
            ReferenceEquals(a, b)
            || (IntentComparison.SameNetwork(a, b) && (a.LocalNics == b.LocalNics || a.LocalNics.SequenceEqual(b.LocalNics)));
    }

    private static partial class Log
    {
        [LoggerMessage(6002, LogLevel.Information, "DHCP server of network {Network} removed")]
        public static partial void Removed(ILogger logger, string network);
    }
}
