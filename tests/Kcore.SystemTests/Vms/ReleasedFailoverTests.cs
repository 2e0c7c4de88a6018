using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Systemd;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Vms;

/// <summary>Failovers during a rolling upgrade. <see cref="ProtectionCourse"/> checks that the guest finds every flushed write.</summary>
[Trait("Category", "slow")]
[Collection(Alone.Name)]
public sealed class ReleasedFailoverTests(ITestOutputHelper output)
{
    [Fact]
    public async Task A_VM_fails_over_from_a_node_of_the_last_release_to_a_new_one_and_back()
    {
        string image = await RequiresVms.TinyAsync();
        string released = await ClusterUpgradeTests.ReleasedAsync(ClusterUpgradeTests.LastRelease);
        await OwnLan.OnAsync(4, output, async lan =>
        {
            (LanNode old, LanNode upgraded, LanNode observer) = (lan.Nodes[0], lan.Nodes[1], lan.Nodes[3]);
            foreach (LanNode node in lan.Nodes)
            {
                node.Start(VmNodes.BiosSettings with { Program = node == old ? released : null });
            }

            await FaultCourse.VotersAsync(lan, 3);
            using ProtectionCourse course = await ProtectionCourse.CreateAsync(lan, image);
            TakeOver there = await course.CutAsync(hasPower: false);
            output.WriteLine($"{there}");
            Assert.Equal((old.Name, upgraded.Name), (there.From, there.To));

            // While the old node was dead, a third one may have got the replica.
            (await observer.KctlAsync("set", "vm", "protected", "--copy-on", old.Name)).OrThrow();
            await Until.SeenAsync(ProtectedCluster.WaitTimeout, "the old node has the replica", async () =>
            {
                VmCopyInfo? replica = (await observer.VmAsync("protected")).Copy;
                return replica is { IsComplete: true } && replica.Node == old.Name ? null : $"{replica}";
            });
            (await observer.KctlAsync("snapshot", "vm", "protected", "--name", "between")).OrThrow();
            TakeOver back = await course.CutAsync(hasPower: false);
            output.WriteLine($"{back}");
            Assert.Equal((upgraded.Name, old.Name), (back.From, back.To));

            // The snapshot has stayed on the new node.
            await Until.SeenAsync("the snapshot is listed", async () =>
            {
                KctlResult list = await observer.KctlAsync("get", "snapshots", "protected", "-o", "name");
                return list is { ExitCode: 0, Stdout: "protected/between\n" } ? null : list.ToString();
            });
            (await observer.KctlAsync("delete", "snapshot", "protected/between")).OrThrow();
            Assert.Empty(Directory.GetFiles(upgraded.VmDirectory, "*between*", SearchOption.AllDirectories));
        });
    }
}
