using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Systemd;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>Who reaches the copy of a VM that is in a firewall group.</summary>
public sealed class InheritedGroupTests(ITestOutputHelper output)
{
    private const string Version040 = "8febbfe";

    [Fact]
    public async Task A_clone_admits_only_whom_its_original_admits_also_after_a_migration_and_a_failover()
    {
        string image = await RequiresVms.TinyAsync();
        await RunAsync(output, async c =>
        {
            TestNetwork network = await TestNetwork.CreateAsync(c.Lan, c.Lan.Nodes, "shop", "10.93.0");
            Guest friend = await network.AttachAsync(c.C, "friend"), stranger = await network.AttachAsync(c.C, "stranger");
            await TestVm.CreateAsync(c.A, "db", network.Name, image, "--stopped");
            await KctlAsync(c.A, $"create group db --member db --allow {friend.Address}:80");
            var copy = new TestVm(c.A, (await KctlAsync(c.A, "clone vm db copy -o json")).Read(ApiJson.Default.VmReceipt));
            await IsLimitedAsync();
            Assert.Null(await DnsMessage.AskAsync(
                friend.Namespace, network.Gateway, "db.group.kcore.internal", ProtocolType.Udp, TimeSpan.FromSeconds(5)));

            await KctlAsync(c.A, $"move vm copy --to {c.B.Name}");
            await IsLimitedAsync();

            await KctlAsync(c.B, $"set vm copy --copy-on {c.A.Name}");
            await ProtectedAsync(c.B, "copy");
            await c.PowerOffAsync(c.B, "copy");
            await IsAsync(c.A, "copy", "Running");
            await IsLimitedAsync();

            await KctlAsync(c.A, "set vm copy --inherited-groups none");
            await copy.ServesAsync(stranger, WaitTimeout);

            async Task IsLimitedAsync()
            {
                await copy.ServesAsync(friend, WaitTimeout);
                Assert.NotEqual(0, (await copy.GetAsync(stranger, "", TimeSpan.FromSeconds(3))).ExitCode);
            }
        });
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task While_a_node_of_0_4_0_could_run_it_a_clone_is_refused_and_a_restored_copy_is_disconnected()
    {
        RequiresVms.Hypervisor();
        string released = await ClusterUpgradeTests.ReleasedAsync(Version040);
        await OwnLan.OnAsync(3, output, async lan =>
        {
            (LanNode upgraded, LanNode old) = (lan.Nodes[0], lan.Nodes[1]);
            foreach (LanNode node in lan.Nodes)
            {
                node.Start(VmNodes.BiosSettings with { Program = node == old ? released : null });
            }

            await FaultCourse.VotersAsync(lan, 3);
            string image = BootSector.WriteImage(Path.Combine(lan.Directory, "sector.raw"));
            string share = Directory.CreateDirectory(Path.Combine(lan.Directory, "share")).FullName;
            await KctlAsync(upgraded, $"create network {Network} --type vxlan --gateway-ip 10.92.0.1 --wait");
            await TestVm.CreateAsync(upgraded, "db", Network, image, "--disk", "16M");
            await KctlAsync(upgraded, "create group db --member db --allow none");
            await KctlAsync(upgraded, $"backup vm db --to {share} --new");

            foreach (LanNode target in (LanNode[])[upgraded, old])
            {
                KctlResult clone = await upgraded.KctlAsync("clone", "vm", "db", "copy", "--target-node", target.Name);
                Assert.NotEqual(0, clone.ExitCode);
                Assert.Contains(Feature.InheritedGroups.Lack, clone.Stderr, StringComparison.Ordinal);
            }

            KctlResult restored = await KctlAsync(upgraded, $"restore vm db --from {share} --as copy --target-node {old.Name}");
            Assert.Equal("down", (await old.VmAsync("copy")).Nics[0].Link);

            await old.TerminateAsync();
            old.Start(VmNodes.BiosSettings);
            string warning =
                Assert.Single(restored.Stderr.Split('\n'), line => line.Contains("is disconnected", StringComparison.Ordinal));
            await Until.SeenAsync(WaitTimeout, "the suggested command works after the upgrade", async () =>
                await upgraded.KctlAsync(warning.Split("kctl ")[^1].Split(' ')) is { ExitCode: not 0 } refused ? refused.Stderr : null);
            Assert.Equal("db", (await old.VmAsync("copy")).Spec!.InheritedGroups);
        });
    }

    private static async Task<KctlResult> KctlAsync(LanNode node, string words) =>
        (await node.KctlAsync(words.Split(' '), WaitTimeout)).OrThrow();
}
