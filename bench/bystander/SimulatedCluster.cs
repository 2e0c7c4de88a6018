using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Bystander;

/// <summary>All nodes but the real one. They have the product's gossip, encryption and allocator, but no kernel and no disk.</summary>
internal sealed class SimulatedCluster : IRealNode, IAsyncDisposable
{
    /// <summary>A node needs about this long between the commit of a lease and the fact about its NIC, and for the reverse.</summary>
    private static readonly TimeSpan NicDelay = TimeSpan.FromMilliseconds(20);

    private readonly CancellationTokenSource _end = new();
    private readonly TaskCompletionSource _failure = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Random _random = new(1);
    private readonly GossipSwarm _swarm = new();
    private readonly string _netns;
    private readonly IPEndPoint _realEndpoint;
    private readonly KeyRing _ring;
    private readonly SimulatedLog _log;
    private readonly Streams _streams;
    private GossipSocket[] _sockets = [];
    private PathProbes? _probes;
    private Task _gossip = Task.CompletedTask;
    private NodeId _realId;

    /// <summary>Fills the log, and lets the real node join. Gossip begins with <see cref="StartGossip"/>.</summary>
    /// <param name="netns">A network namespace that has the addresses of <see cref="SimulatedHost.Range"/>.</param>
    public SimulatedCluster(Options options, string netns, IPAddress real, byte[] key)
    {
        _netns = netns;
        _realEndpoint = new IPEndPoint(real, SimulatedHost.GossipPort);
        _ring = new KeyRing(new ClusterSecret(key));
        _log = new SimulatedLog(new ClusterRef(SimulatedHost.RandomId(_random), 1));
        Population = new Population(options, _log, _random);
        _streams = new Streams(netns, Population, _log, _swarm, _ring);
        Watch(_streams.ListenAsync(SimulatedHost.GossipPort, Watch, _end.Token));
        Watch(_streams.ListenAsync(SimulatedHost.RaftPort, Watch, _end.Token));
    }

    public Population Population { get; }

    /// <inheritdoc cref="Streams.Joined"/>
    public Task<(NodeId Id, NodeSoftware Software)> Joined => _streams.Joined;

    /// <summary>Fails with the first error of the simulation, and never completes otherwise.</summary>
    public Task Failure => _failure.Task;

    public Traffic Traffic => new(_sockets.Sum(socket => socket.Sent), _streams.Counts, _swarm.Suspicions);

    /// <summary>Returns the number of entries in the catalog.</summary>
    public int StartGossip(NodeId real, NodeSoftware software)
    {
        _realId = real;
        (List<OriginHead> heads, List<CatalogEntry> entries) = CreateCatalog(software);
        _swarm.Create(Population.Hosts, heads, entries, _random);
        _sockets = Netns.Run(
            _netns, () => Population.Hosts.Select(host => new GossipSocket(host, _realEndpoint, _ring, _log.Cluster)).ToArray());
        foreach (SimulatedHost host in Population.Hosts)
        {
            Watch(_sockets[host.Number].ReceiveAsync(datagram => _swarm.PostDatagram(host, datagram), _end.Token));
        }

        _probes = Netns.Run(_netns, () => new PathProbes(Population.Hosts, _ring, _log.Cluster));
        Watch(_probes.AnswerAsync(_end.Token));
        Watch(_probes.AskAsync(real, _realEndpoint.Address, _end.Token));
        _gossip = _swarm.RunAsync(this, _end.Token);
        Watch(_gossip);
        return entries.Count;
    }

    /// <summary>As in a real attach, the lease and the usage of its pool come first. The NIC follows with its address.</summary>
    public async Task StartGuestAsync()
    {
        SimulatedGuest guest = Population.AddGuest();
        await Task.Delay(NicDelay);
        _swarm.Post(guest.Host, new GossipInput.Put([FactCodec.Publish(guest.Nic)]));
    }

    public async Task EndGuestAsync()
    {
        SimulatedGuest guest = Population.RemoveOldestGuest();
        _swarm.Post(guest.Host, new GossipInput.Put([FactCodec.Withdraw(guest.Nic)]));
        await Task.Delay(NicDelay);
        Population.Release(guest);
    }

    void IRealNode.Send(SimulatedHost from, GossipEffect.Send datagram) => _sockets[from.Number].Send(_realId, datagram.Payload);

    void IRealNode.OpenStream(SimulatedHost from, GossipEffect.OpenStream stream) => Watch(_streams.FetchAsync(from, stream, _end.Token));

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _gossip.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Array.ForEach(_sockets, socket => socket.Dispose());
        _probes?.Dispose();
        _ring.Dispose();
        _end.Dispose();
    }

    private void Watch(Task task) => _ = task.ContinueWith(
        failed => _failure.TrySetException(failed.Exception!.InnerExceptions),
        CancellationToken.None,
        TaskContinuationOptions.OnlyOnFaulted,
        TaskScheduler.Default);

    private (List<OriginHead> Heads, List<CatalogEntry> Entries) CreateCatalog(NodeSoftware software)
    {
        GossipInput.PutCluster committed = _log.Subscribe(change => _swarm.Post(Population.Hosts[0], change));
        List<OriginHead> heads = [new OriginHead(NodeId.Raft, committed.ClusterEpoch, committed.ToIndex, committed.ToIndex, true)];
        List<CatalogEntry> entries = [.. committed.Writes.Select(write => EntryOf(NodeId.Raft, write, write.Version))];
        var key = new KeyName(0, _ring.Active.KeyId);
        foreach (SimulatedHost host in Population.Hosts)
        {
            LocalWrite[] writes = [.. Population.EntriesOf(host, software, new KeyHolding([key], key))];
            heads.Add(new OriginHead(host.Id, 1, (ulong)writes.Length, 0, true));
            entries.AddRange(writes.Select((write, place) => EntryOf(host.Id, write, (ulong)place + 1)));
        }

        return (heads, entries);
    }

    private static CatalogEntry EntryOf(NodeId origin, LocalWrite write, ulong version) =>
        CatalogEntry.Create(origin, write.Key, version, write.Kind, EntryFlags.None, write.Value);
}

/// <summary>Counters since the start of the simulation.</summary>
/// <param name="Datagrams">The gossip datagrams that were sent to the real node.</param>
/// <param name="Connections">The TLS connections of the real node, by their purpose and direction.</param>
/// <param name="Suspicions">The suspicions of any member.</param>
internal readonly record struct Traffic(long Datagrams, Dictionary<string, long> Connections, long Suspicions);
