using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>A link keeps the host of protected VMs alive, although it has lost the advertised network.</summary>
[Trait("Category", "slow")]
public sealed class LostLanTests(ITestOutputHelper output)
{
    [Fact]
    public Task VMs_leave_a_NIC_that_keeps_its_carrier_and_one_that_cannot_migrate_fails_over() => RunAsync(output, async c =>
    {
        await CreateLanAsync(c);
        await TestVm.CreateAsync(c.A, "office", "lan", c.Image, ["--firmware", "bios", "--copy-on", c.B.Name]);
        await ProtectedAsync(c.A, "office");

        // The boot sector never releases a NIC, which prevents a live migration.
        await c.CreateAsync("stuck", "--network", "lan");
        output.WriteLine((await c.A.KctlAsync(["detach", "nic", "--vm", "stuck", "lan"], WaitTimeout)).Stderr);
        await ProtectedAsync(c.A, "stuck");
        await LinkAsync(c);

        await c.Lan.PartitionAsync(c.A);

        await StatusSaysAsync(c.B, $"node {c.A.Name} has lost the advertised network");
        await IsAsync(c.B, "office", "Running");
        await IsAsync(c.B, "stuck", "Running");
        string cause = $"to node {c.B.Name}, because node {c.A.Name} has lost the advertised network";
        Assert.Collection(
            await StepsAsync(c.A),
            step => Assert.Equal($"VM office migrates {cause}", step),
            step => Assert.StartsWith($"VM stuck fails over {cause}", step, StringComparison.Ordinal));
        KctlResult back = await c.B.KctlAsync("migrate", "vm", "office", "--to", c.A.Name);
        Assert.Contains("has lost the advertised network", back.Stderr, StringComparison.Ordinal);

        await c.Lan.HealAsync();
        await Until.SeenAsync(WaitTimeout, "the node takes VMs again", async () =>
        {
            KctlResult result = await c.B.KctlAsync(["migrate", "vm", "office", "--to", c.A.Name], WaitTimeout);
            return result.ExitCode == 0 ? null : result.Stderr;
        });
    });

    [Fact]
    public Task A_dead_switch_moves_nothing_and_a_loose_cable_does() => RunAsync(output, async c =>
    {
        await c.CreateAsync("db");
        await LinkAsync(c);

        await c.Lan.FailAsync();
        await Task.Delay(TimeSpan.FromSeconds(50));
        await c.Lan.HealAsync();
        Assert.Empty(await StepsAsync(c.A));

        for (int outage = 0; outage < 10 && await StepsAsync(c.A) is []; outage++)
        {
            await c.Lan.SetCableAsync(c.A, isPluggedIn: false);
            await Task.Delay(TimeSpan.FromSeconds(12));
            await c.Lan.SetCableAsync(c.A, isPluggedIn: true);
            await Task.Delay(TimeSpan.FromSeconds(6));
        }

        Assert.Contains("has lost the advertised network", Assert.Single(await StepsAsync(c.A)), StringComparison.Ordinal);
        await IsAsync(c.B, "db", "Running");
    });

    /// <summary>This network stays ready, as behind a NIC that keeps its carrier.</summary>
    private static async Task CreateLanAsync(ProtectedCluster c)
    {
        foreach (LanNode node in c.Lan.Nodes)
        {
            await c.Lan.AddCardAsync(node, "lan1");
        }

        (await c.A.KctlAsync("create", "network", "lan", "--type", "bridge", "--all-nodes", "--uplink", "lan1", "--wait")).OrThrow();
    }

    private static async Task LinkAsync(ProtectedCluster c)
    {
        LinkSwitch link = await LinkSwitch.CreateAsync(c.Lan, 1, [c.A, c.B]);
        await Until.SeenAsync(WaitTimeout, "the link works", async () =>
            (await c.A.KctlAsync("set", "cluster", "--link", link.Subnet)) is { ExitCode: not 0 } early ? early.Stdout : null);
    }

    private static async Task<string[]> StepsAsync(LanNode node)
    {
        IEnumerable<EventInfo> steps = (await node.EventsAsync()).Where(e => e.Type == "AutomaticStep");
        return [.. steps.Select(e => e.Message).Order(StringComparer.Ordinal)];
    }
}
