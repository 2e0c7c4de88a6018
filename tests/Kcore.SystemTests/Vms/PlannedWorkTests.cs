using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>Maintenance mode, another choice and the leave of a node give up no replica before its successor has the data.</summary>
public sealed class PlannedWorkTests(ITestOutputHelper output)
{
    private const string Vm = "db", Text = "before the work";

    [Fact]
    public Task A_replica_stays_during_maintenance_and_counts_until_the_next_one_has_the_data() => RunAsync(output, async c =>
    {
        await TestVm.CreateAsync(c.A, Vm, Network, c.Image, ["--firmware", "bios", "--stopped"]);
        Write(c.A, Vm, Text);
        await KctlAsync(c.A, "set", "vm", Vm, "--protect");
        await KctlAsync(c.A, "start", "vm", Vm);
        await ProtectedAsync(c.A, Vm);
        (LanNode first, LanNode second) = (await CopyAsync(c)).Node == c.B.Name ? (c.B, c.C) : (c.C, c.B);

        await KctlAsync(c.A, "node", "drain", first.Name, "--move");
        await RestartAsync(first);
        await ProtectedAsync(c.A, Vm);
        Assert.Equal(first.Name, (await CopyAsync(c)).Node);
        Assert.False(File.Exists(DiskOf(second, Vm)));

        await KctlAsync(c.A, "node", "leave", first.Name);
        Assert.Equal(Text, TextIn(DiskOf(second, Vm)));
        await Until.SeenAsync(WaitTimeout, "only the last changes were sent without a replica", async () =>
            (await c.A.EventsAsync()).Any(e => e.Message.Contains("gets the last changes", StringComparison.Ordinal)) ? null : "no event");
    });

    [Fact]
    public Task A_replica_counts_for_as_long_as_the_chosen_node_cannot_take_it() => RunAsync(output, async c =>
    {
        await c.CreateAsync(Vm);
        await KctlAsync(c.A, "node", "drain", c.C.Name);

        await KctlAsync(c.A, "set", "vm", Vm, "--replica-on", c.C.Name);
        await StatusSaysAsync(c.A, "maintenance mode and takes no");
        Assert.Equal(new VmCopyInfo(c.B.Name, IsComplete: true, null) { NextNode = c.C.Name }, await CopyAsync(c));

        await KctlAsync(c.A, "node", "drain", c.C.Name, "--undo");
        await ProtectedAsync(c.A, Vm);
        Assert.Equal(new VmCopyInfo(c.C.Name, IsComplete: true, null), await CopyAsync(c));
        await UntilAsync("the former replica is gone", () => !File.Exists(DiskOf(c.B, Vm)));
        Assert.Empty(KeptOn(c.B));
    });

    private static async Task<VmCopyInfo> CopyAsync(ProtectedCluster c) => (await c.A.VmAsync(Vm)).Copy!;

    private static async Task KctlAsync(LanNode node, params string[] words) => (await node.KctlAsync(words)).OrThrow();
}
