using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Cluster;

/// <summary>Commands for one node that are given to another one.</summary>
public sealed class AnyNodeTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    [Fact]
    public async Task NICs_and_drains_of_a_node_are_ordered_on_any_other()
    {
        await ReadyAsync();
        LanNode b = Lan.Nodes[1], c = Lan.Nodes[2];
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "anywhere", Three.NextSubnet());

        NicInfo nic = (await A.KctlAsync("attach", "nic", "far", "--network", network.Name, "--target-node", b.Name, "-o", "json")).OrThrow().Read(ApiJson.Default.NicInfo);
        Assert.Equal((b.Name, "Ready"), (nic.Node, nic.State));
        await Until.SeenAsync("the third node knows the NIC", async () => (await c.NicsAsync(network.Name)).Any(n => n.Name == "far") ? null : "not yet");
        (await c.KctlAsync("detach", "nic", "far", "--network", network.Name)).OrThrow();
        Assert.Empty(await b.NicsAsync(network.Name));

        (await A.KctlAsync("node", "drain", b.Name)).OrThrow();
        KctlResult refused = await b.KctlAsync("attach", "nic", "late", "--network", network.Name);
        (await A.KctlAsync("node", "drain", b.Name, "--undo")).OrThrow();
        Assert.True(refused.ExitCode != 0 && refused.Stderr.Contains("drain", StringComparison.Ordinal), refused.ToString());
    }
}
