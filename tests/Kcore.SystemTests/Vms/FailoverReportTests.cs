using Kcore.TestKit;
using Kcore.TestKit.Lan;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>What users are told before, during and after a failover.</summary>
public sealed class FailoverReportTests(ITestOutputHelper output)
{
    [Trait("Category", "slow")]
    [Fact]
    public Task The_VM_names_its_next_node_and_its_former_node_reports_no_failure() => RunAsync(output, async c =>
    {
        await c.CreateAsync("db");
        (await c.A.KctlAsync("set", "vm", "db", "--protect", "false")).OrThrow();
        (await c.A.KctlAsync("snapshot", "vm", "db")).OrThrow();
        KctlResult protecting = (await c.A.KctlAsync("set", "vm", "db", "--copy-on", c.B.Name)).OrThrow();
        await ProtectedAsync(c.A, "db");

        await c.PowerOffAsync(c.A, "db");
        await Until.SeenAsync(WaitTimeout, "the reason names the node of the copy", async () =>
            string.Join("; ", (await c.C.VmsAsync()).Select(vm => vm.Reason)) is var reason
            && reason.Contains($"starts on node {c.B.Name}", StringComparison.Ordinal) ? null : reason);
        await IsAsync(c.B, "db", "Running");
        await c.Lan.HealAsync();
        c.A.Start();
        await c.A.AnswersAsync(WaitTimeout);
        await Until.SeenAsync(WaitTimeout, "the first node has kept the snapshot", async () =>
            (await c.A.EventsAsync()).Any(e => e.Type == "VmSnapshotsLeft") ? null : "not yet");

        Assert.Empty((await c.A.EventsAsync()).Where(e => e.Type == "VmFailed").Select(e => e.Message));
        Assert.Contains("snapshots are not replicated", protecting.Stderr, StringComparison.Ordinal);
    });
}
