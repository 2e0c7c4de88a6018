using System.Diagnostics;
using System.Globalization;
using System.Net.NetworkInformation;
using System.Net.Security;
using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Consensus;

/// <summary>
/// Real kcored daemons. The client sends requests like a node that is not the leader: over a TLS stream to the leader's
/// Raft port that stays open. One operation allocates the next address of an overlay for a new attachment. The
/// measurement includes everything else that a daemon does with a lease: it copies the lease into the catalog, stores
/// it on disk and gossips it.
/// </summary>
internal sealed class KcoreSide(NodeLan lan) : ISide
{
    private const int RaftPort = 7947;
    private const string Network = "crowd";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);

    private readonly KeyRing _ring = new(ClusterKeyFile.Read(Path.Combine(lan.Directory, "cluster.key"))!.ActiveKey.Secret);
    private readonly NodeId _node = new(Uid.NewRandom());
    private ClusterTls? _tls;
    private ClusterRef _cluster;
    private NetworkUid _network;

    public string Name => "kcore";

    public int Count => lan.Nodes.Count;

    public async Task StartAsync()
    {
        foreach (LanNode node in lan.Nodes)
        {
            node.Start();
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await AllVoteAsync();
        LanNode first = lan.Nodes[0];
        (await first.KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.128.0.1", "--internal-netmask", "255.240.0.0")).OrThrow();
        StatusReport status = await first.StatusAsync();
        _cluster = new ClusterRef(ParseId(status.ClusterId!), status.ClusterEpoch);
        _network = new NetworkUid(ParseId((await first.DescribeNetworkAsync(Network)).Uid));
        _tls = new ClusterTls(_ring, _node.Value, TimeProvider.System);
        await PoolAsync();
    }

    public async Task<int> LeaderAsync()
    {
        int leader = -1;
        await Until.SeenAsync(Timeout, "a node says that it leads", async () =>
        {
            for (int i = 0; i < lan.Nodes.Count; i++)
            {
                if (lan.Nodes[i].IsRunning && (await lan.Nodes[i].StatusAsync()).Consensus.Role == "leader")
                {
                    leader = i;
                    return null;
                }
            }

            return "none";
        });
        return leader;
    }

    public int PidOf(int node) => lan.Nodes[node].Pid;

    public async Task<IWrites> ConnectAsync(int node, CancellationToken token)
    {
        var stream = new SslStream(await Dial.ConnectAsync(lan, lan.Nodes[node].Address, RaftPort, token));
        try
        {
            await stream.AuthenticateAsClientAsync(_tls!.Current.ForClient(), token);
            ulong known = (await lan.Nodes[node].StatusAsync()).Consensus.Commit;
            return new Allocations(new ProposalStream(stream), _cluster, _network, _node, known + ConsensusState.RequestLifetime);
        }
        catch (Exception e)
        {
            await stream.DisposeAsync();
            throw e is OperationCanceledException ? e : new IOException(e.Message, e);
        }
    }

    public async Task KillAsync(int node) => await lan.Nodes[node].KillAsync();

    public async Task ReviveAsync(int node)
    {
        lan.Nodes[node].Start();
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await AllVoteAsync();
    }

    public async Task TransferAsync(int from, int to) =>
        (await lan.Nodes[from].KctlAsync("cluster", "transfer-leader", lan.Nodes[to].Name)).OrThrow();

    /// <summary>Number of attachments for which the leader's pool holds an address.</summary>
    public async Task<long> UsedAsync(int node) =>
        (await lan.Nodes[node].KctlAsync("get", "ips", "--network", Network, "-o", "json")).OrThrow().Read(ApiJson.Default.NetworkAddresses).Used;

    public async ValueTask DisposeAsync()
    {
        foreach (LanNode node in lan.Nodes.Where(n => n.IsRunning))
        {
            await node.KillAsync();
        }

        _tls?.Dispose();
        _ring.Dispose();
    }

    private static UInt128 ParseId(string text) => UInt128.Parse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    private Task AllVoteAsync() => Until.SeenAsync(Timeout, "every node votes and is well", async () =>
    {
        ClusterReport report = await lan.Nodes.First(n => n.IsRunning).ClusterAsync();
        return report is { Source: "leader", Changing: false } && report.Voters.Length == Count && report.Voters.All(v => v.State == "ok")
            ? null
            : $"{report.Source}: {string.Join(", ", report.Voters.Select(v => $"{v.Name} {v.State}"))}";
    });

    private async Task PoolAsync()
    {
        int leader = await LeaderAsync();
        await using IWrites writes = await ConnectAsync(leader, default);
        for (long begun = Stopwatch.GetTimestamp(); ; await Task.Delay(50))
        {
            try
            {
                await writes.WriteAsync(default);
                return;
            }
            catch (IOException) when (Stopwatch.GetElapsedTime(begun) < Timeout)
            {
                // The pool does not exist yet. The log creates it after the network.
            }
        }
    }

    private sealed class Allocations(ProposalStream lane, ClusterRef cluster, NetworkUid network, NodeId node, ulong validUntil) : IWrites
    {
        public bool IsBroken => lane.IsBroken;

        public async Task WriteAsync(CancellationToken token)
        {
            UInt128 attachment = Uid.NewRandom();
            byte[] mac = RandomNumberGenerator.GetBytes(6);
            mac[0] = 0x02;
            byte[] command = CommandCodec.Encode(new ConsensusCommand.Allocate(
                new AttachmentId(attachment), network, "nic-" + attachment.ToString("x32")[..8], new PhysicalAddress(mac), node, null, validUntil));
            ConsensusReply reply = await lane.AskAsync(new ConsensusRequest(cluster, command), token);
            if (reply.Failure is not null
                || !ResultCodec.TryDecode(reply.Result.Span, out ConsensusResult? result)
                || result is not ConsensusResult.Granted)
            {
                throw new IOException($"no address: {reply.Failure} {reply.Text}");
            }
        }

        public ValueTask DisposeAsync() => lane.DisposeAsync();
    }
}
