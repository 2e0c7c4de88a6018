using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>VMs on a bridge network on all nodes.</summary>
[Trait("Category", "slow")]
[Collection(Alone.Name)]
public sealed class LanVmTests(ITestOutputHelper output)
{
    private const string Network = "lan", Vm = "office";

    [Fact]
    public Task A_VM_keeps_its_MAC_through_migration_failover_and_restore_after_the_creator_of_its_network_has_died() => ProtectedCluster.RunAsync(
        output,
        async cluster =>
        {
            (LanNode a, LanNode b, LanNode c) = (cluster.A, cluster.B, cluster.C);
            foreach (LanNode node in cluster.Lan.Nodes)
            {
                await cluster.Lan.AddCardAsync(node, "eth1");
            }

            (await a.KctlAsync("create", "network", Network, "--type", "bridge", "--all-nodes", "--uplink", "eth1", "--wait")).OrThrow();
            await TestVm.CreateAsync(c, Vm, Network, cluster.Image, ["--firmware", "bios"]);
            string mac = Assert.Single(await c.NicsAsync(Network)).Mac;

            (await c.KctlAsync("move", "vm", Vm, "--to", a.Name)).OrThrow();
            await IsOnAsync(a, mac);

            (await a.KctlAsync("set", "vm", Vm, "--copy-on", b.Name)).OrThrow();
            await ProtectedCluster.ProtectedAsync(a, Vm);
            using (PacketSocket lan = PacketSocket.Open(c.Namespace, "eth0", 0x8035))
            {
                await cluster.PowerOffAsync(a, Vm);
                byte[] source = PacketSocket.ParseMac(mac);
                Assert.Single(await lan.CollectAsync(ProtectedCluster.WaitTimeout, f => f.AsSpan(6, 6).SequenceEqual(source), most: 1));
            }

            await IsOnAsync(b, mac);
            await Until.SeenAsync("the last node gets the replica", async () => (await b.VmAsync(Vm)).Copy?.Node == c.Name ? null : "not yet");

            string backups = Directory.CreateDirectory(Path.Combine(cluster.Lan.Directory, "backups")).FullName;
            (await b.KctlAsync("backup", "vm", Vm, "--to", backups, "--new")).OrThrow();
            (await b.KctlAsync("delete", "vm", Vm, "--force")).OrThrow();
            await Until.SeenAsync("the NIC is gone", async () => await c.NicsAsync(Network) is [var nic, ..] ? nic.ToString() : null);
            (await c.KctlAsync("restore", "vm", Vm, "--from", backups)).OrThrow();
            await IsOnAsync(c, mac);
        });

    private static async Task IsOnAsync(LanNode node, string mac)
    {
        await ProtectedCluster.IsAsync(node, Vm, "Running");
        Assert.EndsWith("-mac", (await node.VmAsync(Vm)).InstanceId, StringComparison.Ordinal);
        await Until.SeenAsync($"the NIC is on {node.Name}", async () =>
            await node.NicsAsync(Network) is var nics && nics is [NicInfo { State: "Ready" } nic] && (nic.Node, nic.Mac) == (node.Name, mac)
                ? null
                : string.Join(", ", nics));
    }
}
