using Kcore.Contracts;
using Kcore.SystemTests.Drills;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>A new cluster gets everything from a directory of backups.</summary>
public sealed class ClusterRebuildTests
{
    private static readonly TimeSpan _forms = TimeSpan.FromSeconds(60);

    [Trait(Drill.Procedure, "All hosts")]
    [Fact]
    public async Task The_VMs_that_existed_last_return_after_the_loss_of_all_hosts_and_are_spread_over_the_new_ones()
    {
        RequiresVms.Hypervisor();
        DirectoryInfo backups = Directory.CreateTempSubdirectory("kcore-backups-");
        try
        {
            string[] addresses;
            await using (NodeLan lost = await StartAsync())
            {
                LanNode node = lost.Nodes[0];
                string image = BootSector.WriteImage(Path.Combine(lost.Directory, "sector.raw"));
                (await node.KctlAsync("create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.98.0.1/24", "--wait")).OrThrow();
                await TestVm.CreateAsync(node, "web-01", "private", image);
                await TestVm.CreateAsync(node, "db-01", "private", image, "--stopped");
                TestVm deleted = await TestVm.CreateAsync(node, "alpha", "private", image, "--stopped", "--target-node", lost.Nodes[1].Name);
                (await node.KctlAsync("backup", "vm", deleted.Name, "--to", backups.FullName, "--new")).OrThrow();
                await deleted.DeleteAsync();
                addresses = await AddressesAsync(node);
                (await node.KctlAsync("backup", "vm", "--all", "--to", backups.FullName)).OrThrow();
            }

            await using NodeLan made = await StartAsync();
            await Until.SeenAsync(_forms, "both nodes report their memory", async () =>
                await made.Nodes[0].KctlAsync("top", "-o", "json") is var top && top.Read(ApiJson.Default.UsageReport).Nodes.Length == 2
                    ? null
                    : $"{top}");
            KctlResult restore = (await made.Nodes[0].KctlAsync("restore", "vm", "--all", "--from", backups.FullName)).OrThrow();
            Assert.Equal(addresses, await AddressesAsync(made.Nodes[0]));
            Assert.Equal(made.Nodes.Select(n => n.Name), (await made.Nodes[0].VmsAsync()).Select(vm => vm.Node).Order(StringComparer.Ordinal));
            Assert.Contains("VM 'alpha' was deleted", restore.Stderr, StringComparison.Ordinal);
        }
        finally
        {
            backups.Delete(recursive: true);
        }
    }

    private static async Task<NodeLan> StartAsync()
    {
        NodeLan lan = await NodeLan.CreateAsync(2);
        foreach (LanNode node in lan.Nodes)
        {
            // The restore places VMs by free memory, so the nodes must report the same amount.
            node.Start(VmNodes.BiosSettings with { Memory = (8_000_000, 6_000_000) });
        }

        await NodeLan.OneClusterAsync(lan.Nodes, _forms);
        return lan;
    }

    /// <summary>Waits until the node knows the addresses of both VMs, and returns them.</summary>
    private static async Task<string[]> AddressesAsync(LanNode node)
    {
        string[] found = [];
        await Until.SeenAsync(_forms, $"{node.Name} knows two VMs", async () =>
        {
            found =
            [
                .. (await node.KctlAsync("get", "vms", "-o", "json")).OrThrow().Read(ApiJson.Default.ImmutableArrayVmSummary)
                    .Where(v => v.Address is not null).Select(v => $"{v.Name} {v.Address}").Order(StringComparer.Ordinal),
            ];
            return found.Length == 2 ? null : string.Join(", ", found);
        });
        return found;
    }
}
