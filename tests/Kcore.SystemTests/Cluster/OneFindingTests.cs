using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Cluster;

public sealed class OneFindingTests(ITestOutputHelper output)
{
    [Fact]
    public Task No_KVM_a_dead_host_a_second_one_and_a_switch_that_is_off_are_one_finding_each() =>
        ProtectedCluster.RunAsync(
            output, RunAsync, new DaemonSettings { Absent = [.. VmNodes.BiosSettings.Absent.Add("/dev/kvm").Where(Path.Exists)] });

    private async Task RunAsync(ProtectedCluster cluster)
    {
        (LanNode a, LanNode b, LanNode c) = (cluster.A, cluster.B, cluster.C);
        await cluster.CreateAsync("db");
        await TestVm.CreateAsync(b, "web", ProtectedCluster.Network, cluster.Image, "--firmware", "bios");
        await TestVm.CreateAsync(c, "wiki", ProtectedCluster.Network, cluster.Image, "--firmware", "bios");
        string noKvm = $"VMs run slowly without KVM on nodes {a.Name}, {b.Name} and {c.Name}";
        await ShowsAsync(c, all => all.Any(f => f.Title == noKvm && f is { Category: FindingSummary.Warning, Details: [_] }));
        (await c.KctlAsync("acknowledge", "kvm-emulated")).OrThrow();
        await ShowsAsync(a, all => all.Any(f => f.Title == noKvm && f.Category == FindingSummary.Acknowledged));

        await cluster.PowerOffAsync(c, "wiki");
        await FailsWithAsync(a, $"node {c.Name} is dead", "node/" + c.Name);
        Assert.Contains((await a.StatusAsync()).Summary!.Value, f => f is { Id: "kvm-emulated", Category: FindingSummary.Acknowledged });
        Assert.Contains("is a failure", (await a.KctlAsync("acknowledge", "members-dead")).Stderr, StringComparison.Ordinal);

        await cluster.PowerOffAsync(b, "web");
        await FailsWithAsync(a, $"no quorum on node {a.Name}: no answer from nodes {b.Name} and {c.Name}", "vm/db");

        // For this node, only the link tells a switch that is off from two dead hosts.
        await Command.OutputAsync("ip", "-n", cluster.Lan.Switch, "link", "set", $"p{a.Address.Split('.')[^1]}", "down");
        await FailsWithAsync(a, $"no link on node {a.Name}: check the cable and the switch", "vm/db");
        Assert.Equal("ip address", (await a.StatusAsync()).Next);
    }

    private async Task FailsWithAsync(LanNode node, string title, string affected)
    {
        await ShowsAsync(node, all => all is [var top, .. var others] && top.Title == title && top.Objects!.Value.Contains(affected)
            && others.All(f => f.Category != FindingSummary.Failure));
        KctlResult status = await node.KctlAsync("status");
        output.WriteLine(status.Stdout);
        Assert.Equal(9, status.ExitCode);
    }

    private static Task ShowsAsync(LanNode node, Func<FindingSummary[], bool> isWanted) =>
        Until.SeenAsync(ProtectedCluster.WaitTimeout, $"the findings of {node.Name}", async () =>
        {
            FindingSummary[] all = [.. (await node.StatusAsync()).Summary ?? []];
            return isWanted(all) ? null : string.Join('\n', all.Select(f => $"{f.Category}: {f.Title}"));
        });
}
