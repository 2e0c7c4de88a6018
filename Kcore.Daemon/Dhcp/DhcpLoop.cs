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
/// Runs one DHCP server for every network that offers DHCP and has a NIC on this node, and one DNS resolver. The loop compares the wanted servers with the running ones
/// whenever a server ends, and at least every 500 ms while one is needed. So it also corrects changes made by other programs. Stopping the loop leaves the
/// servers running.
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
    ILogger logger) : HostUpkeep("the DHCP and DNS servers", time, logger, _fullLook)
{
    private static readonly TimeSpan _look = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Interval of the full check, which also reads the files and the table of all processes. Changes made by this daemon are known without it.
    /// </summary>
    private static readonly TimeSpan _fullLook = TimeSpan.FromSeconds(5);

    private readonly ProcessEnds _ends = new();
    private DhcpChecksums? _checksums;
    private readonly Dictionary<string, DnsmasqKeeper> _keepers = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int?> _indexes = new(StringComparer.Ordinal);
    private ResolverKeeper? _resolver;
    private ReconcileStatus? _indexesOf;
    private TimeSpan _fullAt = TimeSpan.Zero;
    private (ResolvConf Content, TimeSpan At) _host = (ResolvConf.Empty, TimeSpan.Zero);

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        ResolverKeeper resolver = _resolver ??= new ResolverKeeper(resolverFiles, supervisor, _ends, home, observer, Time, Logger);
        ReconcileStatus seen = read.Read(kernel);
        read.Read(_ends.Last);
        if (read.Read(intended).Intent is { } intent && !ReferenceEquals(seen, ReconcileStatus.None))
        {
            await KeepAsync(resolver, intent, seen, token);
        }

        // If no server is needed, the loop only searches for old ones, which can wait for the full check.
        read.Within(_keepers.Count > 0 || resolver.IsNeeded ? _look : _fullLook);
    }

    private async Task KeepAsync(ResolverKeeper resolver, DataplaneIntent intent, ReconcileStatus seen, CancellationToken token)
    {
        bool full = Now >= _fullAt;
        if (full)
        {
            _fullAt = Now + _fullLook;
        }

        ResolvConf host = ReadHost();
        ServedNetwork[] wanted = [.. ServedNetwork.Of(intent)];
        var processes = new Lazy<IReadOnlyList<ServerProcess>>(() => ServerProcess.FindAll(files.Directory));
        foreach (ServedNetwork network in wanted)
        {
            DnsmasqKeeper keeper = KeeperOf(network.Name);

            // Without its bridge a server can neither start nor serve. A running server is left unchanged until the bridge is back.
            if (network.IsUsable
                && seen.Networks.TryGetValue(network.Name, out NetworkHealth? health) && health.IsReady
                && BridgeIndex(network.Bridge, seen) is { } index)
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
            await RemoveOthersAsync(wanted, processes.Value, token);
        }
    }

    /// <summary>An empty file counts only after a while, because many programs truncate the file before they write it.</summary>
    private ResolvConf ReadHost()
    {
        var content = ResolvConf.Read();
        _host = content != ResolvConf.Empty || Now - _host.At > _fullLook ? (content, Now) : _host;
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
    private async Task RemoveOthersAsync(ServedNetwork[] wanted, IReadOnlyList<ServerProcess> processes, CancellationToken token)
    {
        ILookup<string, ServerProcess> running = processes.ToLookup(p => p.Name, StringComparer.Ordinal);
        string[] present = [.. running.Select(p => p.Key), .. files.Networks(), .. _keepers.Keys];
        foreach (string network in present.Except(wanted.Select(n => n.Name), StringComparer.Ordinal))
        {
            await Dnsmasq.StopAsync(supervisor, DhcpServer.Describe(network, files), running[network], token);
            files.Remove(network);
            _keepers.Remove(network);
            Log.Removed(Logger, network);
        }

        _checksums?.ForgetExcept(wanted.Select(n => n.Bridge));
    }

    /// <summary>Returns the bridge's interface index. It is cached until the next pass of the data plane, because only a pass can recreate a bridge.</summary>
    private int? BridgeIndex(string bridge, ReconcileStatus seen)
    {
        if (!ReferenceEquals(seen, _indexesOf))
        {
            _indexes.Clear();
            _indexesOf = seen;
        }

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

    private static partial class Log
    {
        [LoggerMessage(6002, LogLevel.Information, "DHCP server of network {Network} removed")]
        public static partial void Removed(ILogger logger, string network);
    }
}
