using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>
/// Two nodes with an overlay, and two other hosts with a manually created tunnel. In both pairs, the second one has a
/// guest.
/// </summary>
internal sealed class VmLab : IAsyncDisposable
{
    public const string Network = "bench";

    private const string Subnet = "10.90.0.0/24";
    private const string VisitorMac = "52:54:00:00:00:09";

    private readonly NodeLan _lan;

    private VmLab(NodeLan lan, string image, HandMadeTunnel tunnel, Guest guest, string handGuest) =>
        (_lan, Image, Tunnel, Guest, HandGuest) = (lan, image, tunnel, guest, handGuest);

    /// <summary>Path of the tiny guest's disk image.</summary>
    public string Image { get; }

    /// <summary>The node that runs the VMs.</summary>
    public LanNode Node => _lan.Nodes[0];

    public IReadOnlyList<LanNode> Nodes => _lan.Nodes;

    /// <summary>The guest on the other node, in its own namespace.</summary>
    public Guest Guest { get; }

    public HandMadeTunnel Tunnel { get; }

    /// <summary>Namespace of the guest at the far end of the manual tunnel.</summary>
    public string HandGuest { get; }

    public string Directory => _lan.Directory;

    /// <summary>Returns the path of the tiny guest's disk image.</summary>
    public static async Task<string> ImageAsync()
    {
        GuestImage image = await GuestImages.TinyAsync();
        return image.Path ?? throw new InvalidOperationException($"the tiny guest cannot be built: {image.MissingBecause}");
    }

    /// <param name="nodes">Protection needs a third node.</param>
    public static async Task<VmLab> CreateAsync(int nodes = 2, DaemonSettings? settings = null)
    {
        string image = await ImageAsync();
        NodeLan lan = await NodeLan.CreateAsync(nodes);
        try
        {
            foreach (LanNode node in lan.Nodes)
            {
                node.Start(settings);
            }

            await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromMinutes(2));
            await (nodes > 2 ? FaultCourse.VotersAsync(lan, 3) : Task.CompletedTask);
            (await lan.Nodes[0].KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.90.0.1", "--wait")).OrThrow();
            Guest guest = await lan.AttachAsync(lan.Nodes[1], Network, "visitor");
            HandMadeTunnel tunnel = await HandMadeTunnel.CreateAsync(lan, 101, Subnet);

            // Use a host of the LAN as the guest, and give it the network card that a guest would have.
            string handGuest = await lan.AddHostAsync("hand-guest", 103);
            await Run(handGuest, "link set eth0 down");
            await Run(tunnel.Hosts[1], $"link add g0 type veth peer name guest0 netns {handGuest}");
            await tunnel.ConnectAsync(1, "g0", VisitorMac);
            await Run(handGuest, $"link set guest0 address {VisitorMac} mtu {HandMadeTunnel.Mtu} up");
            await Run(handGuest, $"addr add {guest.Nic.Address} dev guest0");
            return new VmLab(lan, image, tunnel, guest, handGuest);
        }
        catch
        {
            await lan.DisposeAsync();
            throw;
        }
    }

    /// <summary>Waits until the manually started copy of a VM serves HTTP.</summary>
    public Task HandMadeServesAsync(TestVm model, TimeSpan within) => Until.SeenAsync(within, "the VM started by hand serves", async () =>
        (await Netns.ExecAsync(HandGuest, "curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "2", $"http://{model.Address}/")) is { ExitCode: 0 } ? null : "no answer");

    /// <summary>Limits what each node and each host of the manual tunnel sends.</summary>
    public Task LimitAsync(int megabits) => Task.WhenAll(Nodes.Select(node => node.Namespace).Concat(Tunnel.Hosts).Select(host =>
        Command.OutputAsync("tc", $"-n {host} qdisc add dev eth0 root tbf rate {megabits}mbit burst 256k latency 20ms".Split(' '))));

    public static Task Run(string ns, string arguments) => Command.OutputAsync("ip", ["-n", ns, .. arguments.Split(' ')]);

    public ValueTask DisposeAsync() => _lan.DisposeAsync();
}
