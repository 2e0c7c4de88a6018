using System.Globalization;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>A container is attached by its process id and ends. Another container then takes over its NIC.</summary>
public sealed class EndedGuestTests(ITestOutputHelper output)
{
    [Fact]
    public Task The_NIC_of_an_ended_container_fails_and_can_be_attached_to_another_one_with_the_same_address() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = lan.Nodes[0];
        node.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "boxes", "10.90.0");
        await using BackgroundProcess next = Container(node);
        NicInfo first;
        await using (BackgroundProcess container = Container(node))
        {
            first = (await AttachAsync(container)).OrThrow().Read(ApiJson.Default.NicInfo);
            KctlResult early = await AttachAsync(next);
            Assert.True(early.ExitCode != 0 && early.Stderr.Contains("attached otherwise", StringComparison.Ordinal), $"A NIC in use was attached to another container: {early}");
        }

        await Until.SeenAsync("the NIC says that its namespace is gone", async () =>
            Assert.Single(await node.NicsAsync("boxes")) is { State: "Failed" } nic && nic.Reason!.Contains("is gone", StringComparison.Ordinal) ? null : "not yet");
        KctlResult status = await node.KctlAsync("status");
        Assert.True(status.ExitCode == 0, $"Expected a healthy node: {status}");

        NicInfo again = (await AttachAsync(next)).OrThrow().Read(ApiJson.Default.NicInfo);
        Assert.Equal((first.Address, first.Mac, "Ready"), (again.Address, again.Mac, again.State));
        (await node.KctlAsync("detach", "nic", "box", "--network", "boxes")).OrThrow();

        async Task<KctlResult> AttachAsync(BackgroundProcess container)
        {
            string id = container.Pid.ToString(CultureInfo.InvariantCulture);
            await Until.SeenAsync("the container has a namespace of its own", () => Task.FromResult(
                new FileInfo($"/proc/{id}/ns/net").LinkTarget != new FileInfo("/proc/self/ns/net").LinkTarget ? null : "not yet"));
            return await node.KctlAsync("attach", "nic", "box", "--network", "boxes", "--netns", id, "-o", "json");
        }
    });

    private static BackgroundProcess Container(LanNode node) => BackgroundProcess.Start("unshare", ["--net", "sleep", "300"], Path.Combine(node.Directory, "container.log"));
}
