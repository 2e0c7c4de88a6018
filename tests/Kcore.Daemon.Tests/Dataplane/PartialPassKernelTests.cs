using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>The loop with the real kernel, after changes that need no complete pass.</summary>
public sealed class PartialPassKernelTests
{
    private static readonly DataplaneIntent _first = Intents.With(Intents.Prod) with { Transit = Intents.Transit(1, 2, 3) };
    private static readonly DataplaneIntent _second = _first with { Overlays = _first.Overlays.Add(Intents.Numbered(1)) };

    [Fact]
    public async Task A_new_overlay_and_its_repairs_need_no_complete_pass()
    {
        await using KernelLab lab = new();
        LabNode node = await StartAsync(lab);
        DataplaneIntent intent = _first;

        // The kernel can report the devices of the first pass late. One attempt that nothing disturbs is therefore enough.
        await Until.SeenAsync("an overlay without a complete pass", async () =>
        {
            long before = node.Loop.CompletePasses;
            OverlayIntent added = Intents.Numbered(intent.Overlays.Length);
            await node.ConvergeAsync(intent = intent with { Overlays = intent.Overlays.Add(added) });
            await KernelLab.UntilAsync(() => node.Loop.Status.Networks.GetValueOrDefault(added.Name) is { IsReady: true }, "its status");
            foreach (string damage in DamagesOf(added))
            {
                await RepairedAsync(node, damage);
            }

            return node.Loop.CompletePasses == before ? null : $"{node.Loop.CompletePasses - before} complete passes";
        });
    }

    [Fact]
    public async Task Damage_that_reaches_other_devices_is_repaired_too()
    {
        await using KernelLab lab = new();
        LabNode node = await StartAsync(lab);
        await node.ConvergeAsync(_second);

        await RepairedAsync(node, "ip route replace 10.88.0.0/24 dev kbr-n1");
        await RepairedAsync(node, "bridge fdb replace 52:54:00:00:00:01 dev vxlan14458 master static");
        await RepairedAsync(node, "bridge fdb replace 52:54:00:00:00:01 dev vxlan14458 master permanent");
        await RepairedAsync(node, "bridge fdb replace 52:54:00:00:00:02 dev tap-00000001 master static");
        string batch = Path.Combine(lab.Folder, "batch"), entry = "52:54:00:00:00:01 dev vxlan14458 master";
        await File.WriteAllLinesAsync(batch, [$"fdb replace {entry} static", $"fdb del {entry}"]);
        await RepairedAsync(node, $"bridge -batch {batch}", mayLoseRace: true);
        await RepairedAsync(node, "ip link set kbr-prod down");
        await RepairedAsync(node, "ip link delete kbr-prod");
    }

    /// <summary>The DHCP server of the old bridge answers nobody, and its loop wakes only for other content.</summary>
    [Fact]
    public async Task A_recreated_bridge_changes_the_content_of_the_status()
    {
        await using KernelLab lab = new();
        LabNode node = await StartAsync(lab);
        ReconcileStatus before = node.Loop.Status;

        await RepairedAsync(node, "ip link delete kbr-prod");

        // Advisories depend on the host, and each pass has a new list of them.
        ReconcileStatus after = node.Loop.Status;
        Assert.NotEqual(before.Content() with { Advisories = [] }, after.Content() with { Advisories = [] });
    }

    [Theory]
    [InlineData("address add 10.77.1.9/24 dev eth0", "overlaps eth0")]
    [InlineData("route add 10.77.1.0/24 dev eth0", "this host's route")]
    [InlineData("link add theirs type vxlan id 12001 dstport 4789", "foreign device \"theirs\"")]
    [InlineData("link property add dev eth0 altname kbr-n1", "as an altname")]
    public async Task A_new_overlay_takes_nothing_from_the_host(string obstacle, string reason)
    {
        await using KernelLab lab = new();
        LabNode node = await StartAsync(lab);
        KernelLab.Ip(node.Namespace, obstacle);

        node.Loop.Intend(_second);

        await KernelLab.UntilAsync(() => node.Loop.Status.Networks.ContainsKey("n1"), "its status");
        Assert.Contains(reason, node.Loop.Status.Networks["n1"].Failure, StringComparison.Ordinal);
        Assert.DoesNotContain("10.77.1.1/", KernelLab.Ip(node.Namespace, "address"), StringComparison.Ordinal);
    }

    private static string[] DamagesOf(OverlayIntent overlay) =>
    [
        $"bridge fdb del 00:00:00:00:00:00 dev {overlay.VxlanDevice} dst {Intents.Vtep(2)}",
        $"ip link set {overlay.VxlanDevice} type bridge_slave learning on",
        $"ip route delete {Subnets.Of(overlay.Gateway, 24)} dev {overlay.Bridge}",
        $"ip address flush dev {overlay.Bridge}",
        $"ip link set {overlay.VxlanDevice} mtu 1300",
        $"ip neighbour delete {Intents.Guest(1)} dev kbr-prod",
    ];

    private static async Task<LabNode> StartAsync(KernelLab lab)
    {
        LabNode node = lab.AddNode(1);
        node.Start();
        await node.ConvergeAsync(_first);
        return node;
    }

    private static async Task RepairedAsync(LabNode node, string damage, bool mayLoseRace = false)
    {
        int before = node.Repairs.Count;
        Assert.True(KernelLab.TryRun("ip", $"netns exec {node.Namespace} {damage}").ExitCode == 0 || mayLoseRace, damage);
        await Until.SeenAsync($"the repair of '{damage}'", async () =>
            await node.Loop.PlanAsync(CancellationToken.None) is var report && report.Plan.IsEmpty && node.Repairs.Count > before
                ? null
                : report.Text);
    }
}
