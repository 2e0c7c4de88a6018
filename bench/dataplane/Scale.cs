using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Gossip;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;
using Kcore.Raft;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using static Kcore.Bench.Dataplane.ScalePasses;

namespace Kcore.Bench.Dataplane;

/// <summary>
/// Runs one real daemon in its own namespace with 500 overlays, 100 peers in each and 5,000 remote NICs. The peers
/// exist only in the daemon's stored catalog, which is written with the daemon's own store while it is down. No host
/// answers at their addresses. Everything from the facts to the kernel is done by the code of the product.
/// </summary>
internal static class Scale
{
    private const int Networks = 500;
    private const int Peers = 100;
    private const int Nics = 5000;
    private const int Rounds = 15;
    private const ulong FirstPeer = 1000;

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan _idle = TimeSpan.FromSeconds(60);

    /// <param name="applies">Number of measurements of the first apply.</param>
    /// <param name="isolated">Whether the networks are isolated. Then there are no routes to remote guests, so the difference is the cost of routing.</param>
    /// <param name="beside">The path of another kcored, with which passes and repairs are compared. Null for none.</param>
    public static async Task RunAsync(int applies, bool isolated, string? beside)
    {
        await using NodeLan lan = await NodeLan.CreateAsync(1), second = await NodeLan.CreateAsync(1);
        LanNode node = lan.Nodes[0];
        string[] names = [.. Names()], tunnels = [.. names.Select(name => DerivedNames.VxlanDevice(DerivedNames.Vni(name)))];
        string last = tunnels[^1];
        long empty = await PrepareAsync(node, null, names, isolated);
        Console.WriteLine($"A real daemon with {Networks} overlays, {Peers} peers in each, {Nics} remote NICs: {Networks * Peers} flood entries, {Nics} unicast entries and neighbours, {(isolated ? "no" : Nics)} routes, {2 * Networks} devices");
        Samples first = new(), used = new(), pass = new();
        for (int i = 0; i < applies; i++)
        {
            if (i > 0)
            {
                await node.TerminateAsync();
                await Command.RunAsync("ip", ["-n", node.Namespace, "link", "delete", "group", $"{KcoreMark.LinkGroup}"]);
                await Command.RunAsync("ip", ["netns", "exec", node.Namespace, "nft", "flush", "ruleset"]);
            }

            (TimeSpan took, double passed) = await StartAsync(node, last, isolated);
            first.Add(took.TotalSeconds);
            used.Add((await node.ProcessorTimeAsync()).TotalSeconds);
            pass.Add(passed);
        }

        await Task.Delay(TimeSpan.FromSeconds(40));
        await node.TerminateAsync();
        (TimeSpan again, double looked) = await StartAsync(node, last, isolated);
        Console.WriteLine($"  first apply, from the start of the daemon to the last entry and a pass that was told: {first.Text("0.0")} s, {used.Text("0.0")} s of processor time; {pass.Text("0")} ms in that pass");
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"  a restart that finds all there: {again.TotalSeconds:0.0} s, of which {looked:0} ms in the pass"));

        if (beside is not null)
        {
            await PrepareAsync(second.Nodes[0], Path.GetFullPath(beside), names, isolated);
            await StartAsync(second.Nodes[0], last, isolated);
        }

        await Task.Delay(TimeSpan.FromSeconds(40));
        await IdleAsync(node, empty);
        await ScalePasses.RunAsync(node, beside is null ? null : second.Nodes[0], tunnels[..Rounds]);
        await AttachAsync(node, names[0]);
    }

    /// <summary>Leaves the node stopped with a full catalog. Returns the resident bytes of its daemon without networks.</summary>
    private static async Task<long> PrepareAsync(LanNode node, string? program, string[] names, bool isolated)
    {
        node.Start(new DaemonSettings { Mdns = false, Program = program });
        await node.AnswersAsync(_timeout);
        long empty = await SettledBytesAsync(node);
        await node.TerminateAsync();
        Fill(Path.Combine(node.DataDirectory, "state.db"), names, isolated);
        Admit(Path.Combine(node.DataDirectory, "raft"));
        return empty;
    }

    /// <summary>
    /// Waits until every entry is in the kernel and the daemon has reported a pass. Also returns the duration of that
    /// pass in milliseconds.
    /// </summary>
    /// <param name="last">The tunnel that gets its entries last.</param>
    private static async Task<(TimeSpan Took, double Pass)> StartAsync(LanNode node, string last, bool isolated)
    {
        using var kernel = NetworkNamespace.Named(node.Namespace);
        using RouteSocket socket = RouteSocket.Open(kernel);
        long begun = Stopwatch.GetTimestamp();
        node.Start();
        while (Stopwatch.GetElapsedTime(begun) < _timeout)
        {
            // Check one tunnel first. Reading all entries takes as much processor time as a pass and holds the lock that the daemon needs.
            if (socket.FindLink(last) is { } tunnel && socket.DumpFdb(tunnel.Index).Count > Peers && Entries(socket) == (Networks * Peers) + (2 * Nics) && (isolated || IsRouted(socket)))
            {
                await node.AnswersAsync(_timeout);
                DataplaneStatus status = (await node.StatusAsync()).Dataplane;
                if (status is { Networks: Networks, LastPassMilliseconds: > 0 })
                {
                    return (Stopwatch.GetElapsedTime(begun), status.LastPassMilliseconds);
                }
            }

            await Task.Delay(100);
        }

        throw new TimeoutException($"{Entries(socket)} entries after {_timeout.TotalSeconds:0} s:\n{node.LogTail(20)}");
    }

    /// <summary>Number of entries towards peers, in the tables of tunnels and of bridges.</summary>
    private static int Entries(RouteSocket socket)
    {
        HashSet<int> tunnels = [.. socket.DumpLinks("vxlan").Where(l => l.Name != TransitIntent.Device).Select(l => l.Index)];
        return socket.DumpFdb().Count(e => tunnels.Contains(e.LinkIndex)
            && (e.Master is null ? e.Destination is not null : e.State.HasFlag(NeighbourState.NoArp) && !e.State.HasFlag(NeighbourState.Permanent)));
    }

    /// <summary>
    /// Versions without routing between hosts have no device for it. They count as ready, so that their costs can be
    /// compared.
    /// </summary>
    private static bool IsRouted(RouteSocket socket) =>
        socket.FindLink(TransitIntent.Device) is null
        || socket.DumpRoutes(RouteSpec.MainTable, RouteTable.Empty).Routes.Count(r => r is { Protocol: KcoreMark.Protocol, Gateway: not null }) == Nics;

    private static async Task IdleAsync(LanNode node, long empty)
    {
        TimeSpan before = await node.ProcessorTimeAsync();
        long faults = ChildFaults(node);
        long begun = Stopwatch.GetTimestamp();
        await Task.Delay(_idle);
        double share = ((await node.ProcessorTimeAsync()) - before) / Stopwatch.GetElapsedTime(begun);
        long bytes = await SettledBytesAsync(node);
        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"  idle for {_idle.TotalSeconds:0} s: {share * 100:0.0} % of a core; {(ChildFaults(node) == faults ? "no" : "some")} processes started; resident {bytes / 1048576.0:0} MiB, {(bytes - empty) / 1048576.0:0} more than without networks"));
    }

    /// <summary>Measures the whole attachment of one NIC: request, log, facts, intent, kernel, answer.</summary>
    private static async Task AttachAsync(LanNode node, string network)
    {
        Samples took = new(), used = new();
        for (int i = 0; i < 5; i++)
        {
            TimeSpan before = await node.ProcessorTimeAsync();
            long begun = Stopwatch.GetTimestamp();
            (await node.KctlAsync("attach", "nic", $"local-{i}", "--network", network)).OrThrow();
            took.Add(Stopwatch.GetElapsedTime(begun).TotalMilliseconds);

            // Wait, because the cost includes the messages to other nodes and their consequences.
            await Task.Delay(1500);
            used.Add(((await node.ProcessorTimeAsync()) - before).TotalMilliseconds);
        }

        Console.WriteLine($"  kctl attach nic, the first of this node on: {took.Text("0")} ms, {used.Text("0")} ms of processor time until 1.5 s later");
    }

    private static async Task<long> SettledBytesAsync(LanNode node)
    {
        await Task.Delay(TimeSpan.FromSeconds(3));
        return await node.ResidentBytesAsync();
    }

    /// <summary>Names whose VNIs all differ, as in a real cluster.</summary>
    private static IEnumerable<string> Names()
    {
        HashSet<uint> vnis = [];
        for (int i = 0, found = 0; found < Networks; i++)
        {
            string name = string.Create(CultureInfo.InvariantCulture, $"net{i:000}");
            if (vnis.Add(DerivedNames.Vni(name)))
            {
                found++;
                yield return name;
            }
        }
    }

    private static void Fill(string path, string[] names, bool isolated)
    {
        using StateDatabase database = StateDatabase.Open(path);
        List<OriginHead> heads = [];
        List<CatalogEntry> entries = [];
        for (int p = 0; p < Peers; p++)
        {
            var peer = new NodeId(FirstPeer + (ulong)p);
            ulong version = 0;
            Add(FactKeys.Node, FactKind.Node, FactCodec.Encode(new NodeFact($"peer-{p}", new IPAddress([10, 79, 0, (byte)(p + 1)]), false, "0.1.0", 1500, "eth0", false) { Level = FeatureLevel.Current }));
            for (int n = 0; n < names.Length; n++)
            {
                if (p == 0)
                {
                    var stamp = new ClaimStamp((ulong)n + 1, peer, (ulong)n);
                    Add(FactKeys.Claim(names[n]), FactKind.Claim, FactCodec.Encode(new ClaimFact(names[n], new NetworkUid(Uid(n)), stamp, stamp, new NetworkSpec
                    {
                        Type = NetworkType.Vxlan,
                        Gateway = new IPAddress([10, (byte)(128 + (n / 250)), (byte)(n % 250), 1]),
                        PrefixLength = 24,
                        OutboundNat = true,
                        Isolated = isolated,
                    })));
                }

                Add(FactKeys.Participation(new NetworkUid(Uid(n))), FactKind.Participation, FactCodec.Encode(new ParticipationFact(new NetworkUid(Uid(n)), ObjectState.Ready, null)));
            }

            for (int i = p; i < Nics; i += Peers)
            {
                int n = i % names.Length;
                int place = i / names.Length;
                string name = string.Create(CultureInfo.InvariantCulture, $"vm{i}");
                UInt128 id = 1_000_000 + (UInt128)i;
                Add(FactKeys.Nic(new AttachmentId(id)), FactKind.Nic, FactCodec.Encode(new NicFact(
                    new AttachmentId(id), new NetworkUid(Uid(n)), name, new PhysicalAddress([0x52, 0x54, 1, 0, (byte)(i >> 8), (byte)i]),
                    new IPAddress([10, (byte)(128 + (n / 250)), (byte)(n % 250), (byte)(100 + place)]), 0, DerivedNames.Tap(name), null, null, ObjectState.Ready, null)));
            }

            heads.Add(new OriginHead(peer, 1, version, 0, true));

            void Add(string key, FactKind kind, ReadOnlyMemory<byte> value) =>
                entries.Add(CatalogEntry.Create(peer, key, ++version, (ushort)kind, EntryFlags.None, value));
        }

        new CatalogStore(database).Save(new GossipEffect.Persist(true, [.. heads], [.. entries], [], []));
    }

    /// <summary>Adds the peers to the log as nodes, which assigns them their addresses in the mesh.</summary>
    private static void Admit(string path)
    {
        using RaftStore store = RaftStore.Open(new PosixFileLayer(path));
        RaftInitialState found = store.InitialState;
        ulong index = found.Entries is [.., var last] ? last.Index : found.Snapshot.Index, term = found.HardState.Term;
        IEnumerable<ConsensusCommand> commands = Enumerable.Range(0, Peers).SelectMany(p =>
        {
            UInt128 node = (FirstPeer + (ulong)p);
            return (ConsensusCommand[])[new ConsensusCommand.NodeAdd(new MemberId(node, node), $"peer-{p}"), new ConsensusCommand.JoinMesh(new NodeId(node))];
        });
        store.Write(new StorageBatch(1, found.HardState, [.. commands.Select(c => new RaftEntry(++index, term, RaftEntryKind.Command, CommandCodec.Encode(c)))], null));
    }

    private static UInt128 Uid(int network) => 1000 + (UInt128)network;
}
