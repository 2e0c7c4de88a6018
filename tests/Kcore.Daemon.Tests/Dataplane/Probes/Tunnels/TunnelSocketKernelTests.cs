using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Packet;
using Kcore.TestKit;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Tunnels;

/// <summary>Probes must be treated like packets of overlays. Tested with the real kernel, which uses UDP port 4789 itself.</summary>
public sealed class TunnelSocketKernelTests
{
    private static readonly TimeSpan Silence = TimeSpan.FromMilliseconds(300);

    [Fact]
    public async Task A_probe_passes_where_overlays_pass_and_no_packet_of_an_overlay_is_taken_for_one()
    {
        await using KernelLab lab = new();
        using Pair pair = new(lab);

        Assert.Equal(1500, await pair.AskAsync(1500));
        Assert.Equal(PathPacket.BytesMin, await pair.AskAsync(PathPacket.BytesMin));

        // The frame of an overlay arrives at the same port, but belongs to the kernel and not to the daemon.
        KernelLab.TryRun("ip", $"netns exec {pair.Left} ping -c 1 -W 1 10.88.0.2");
        Assert.Null(await pair.HearAsync(Silence));
        KernelLab.In(pair.Right, "nft add table inet mine");
        KernelLab.In(pair.Right, "nft add chain inet mine input { type filter hook input priority 0 ; }");
        KernelLab.In(pair.Right, "nft add rule inet mine input udp dport 4789 drop");

        Assert.Null(await pair.AskAsync(PathPacket.BytesMin, Silence));
    }

    [Fact]
    public async Task A_probe_is_lost_where_it_is_larger_than_the_path_and_never_cut_up()
    {
        await using KernelLab lab = new();
        using Pair pair = new(lab);
        KernelLab.Ip(lab.Underlay, "link set p2 mtu 1400");

        Assert.Equal(1400, await pair.AskAsync(1400));
        Assert.Null(await pair.AskAsync(1401, Silence));
        Assert.Equal(SocketError.MessageSize, (await Assert.ThrowsAsync<SocketException>(() => pair.AskAsync(1501))).SocketErrorCode);
    }

    /// <summary>Two hosts with a manually created overlay. The left one sends the questions.</summary>
    private sealed class Pair : IDisposable
    {
        private static readonly ClusterRef Cluster = new(42, 1);

        private readonly KeyRing _ring = new(new ClusterSecret(new byte[ClusterSecret.Size]));
        private readonly byte[] _received = new byte[PathPacket.BytesMax];
        private readonly TunnelSocket _left;
        private readonly TunnelSocket _right;
        private ulong _nonce;

        public Pair(KernelLab lab)
        {
            Left = lab.AddNode(1).Namespace;
            Right = lab.AddNode(2).Namespace;
            foreach ((string ns, int own, int other) in (ReadOnlySpan<(string, int, int)>)[(Left, 1, 2), (Right, 2, 1)])
            {
                KernelLab.Ip(ns, $"link add vx0 type vxlan id 14458 dstport 4789 local {Intents.Vtep(own)} remote {Intents.Vtep(other)}");
                KernelLab.Ip(ns, $"addr add 10.88.0.{own}/24 dev vx0");
                KernelLab.Ip(ns, "link set vx0 up");
                KernelLab.In(ns, "nft add table inet ours");
                KernelLab.In(ns, $"nft add set inet ours vteps4 {{ type ipv4_addr ; elements = {{ {Intents.Vtep(other)} }} ; }}");
                KernelLab.In(ns, "nft add chain inet ours input { type filter hook input priority 300 ; }");
                KernelLab.In(ns, $"nft add rule inet ours input {ProbeFilter.FromNodes}");
            }

            _left = Open(Left, 1);
            _right = Open(Right, 2);
        }

        public string Left { get; }

        public string Right { get; }

        /// <summary>Sends a question of this size. Returns the size of the packet that arrived, or null.</summary>
        public Task<int?> AskAsync(int bytes, TimeSpan? limit = null)
        {
            var question = new PathQuestion(B, Intents.Vtep(2), ++_nonce, bytes);
            _left.Send(question.Address, new PathTalk(A, _ring).Question(question, Intents.Vtep(1), Cluster));
            return HearAsync(limit ?? Until.Timeout);
        }

        public async Task<int?> HearAsync(TimeSpan limit)
        {
            using var timeout = new CancellationTokenSource(limit);
            try
            {
                int length = await _right.ReceiveAsync(_received, timeout.Token);
                PathMessage? message = new PathTalk(B, _ring).Read(_received.AsSpan(0, length), Cluster, out _);
                Assert.Equal((ulong?)_nonce, (ulong?)message?.Nonce);
                return message?.Bytes;
            }
            catch (OperationCanceledException)
            {
                return null;
            }
        }

        public void Dispose()
        {
            _left.Dispose();
            _right.Dispose();
            _ring.Dispose();
        }

        private static TunnelSocket Open(string name, int node)
        {
            using NetworkNamespace ns = NetworkNamespace.Named(name);
            return ns.Run(() => TunnelSocket.Open(Intents.Vtep(node), PathPacket.HandedOverTo));
        }
    }
}
