using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Backups;

/// <summary>The directory decides which backups exist, not the node that has made them.</summary>
public sealed class LostBackupNodeTests(ITestOutputHelper output)
{
    [Fact]
    public Task Another_node_lists_and_restores_the_backups_of_a_node_that_has_died_and_was_removed() => OwnLan.OnAsync(2, output, async lan =>
    {
        RequiresVms.Hypervisor();
        LanNode survivor = lan.Nodes[0], maker = lan.Nodes[1];
        string share = await BackUpAsync(lan, survivor, maker);

        await maker.KillAsync();
        await Until.SeenAsync("the node is dead", async () => (await survivor.StatusAsync()).Members.Any(m => m.Status == "dead") ? null : "not yet");
        await ListsAsync(survivor);
        (await survivor.KctlAsync("node", "remove", maker.Name)).OrThrow();
        await ListsAsync(survivor);

        VmSummary old = (await RestoreAsync(survivor, "{'vm':'old'}")).Vm;
        Assert.Equal(("old", "Stopped"), (old.Name, old.State));
        VmReceipt byRoute = await RestoreAsync(survivor, "{'vm':'db','as':'db-2'}");
        (await survivor.KctlAsync("delete", "vm", "db-2", "--force")).OrThrow();
        KctlResult byCommand = (await survivor.KctlAsync("restore", "vm", "db", "--from", share, "--as", "db-2", "-o", "json")).OrThrow();
        Assert.Contains(byRoute.Warnings, warning => warning.Contains("as VM 'db' does", StringComparison.Ordinal));
        Assert.Equal<string>([.. byCommand.Read(ApiJson.Default.VmReceipt).Warnings], [.. byRoute.Warnings]);
    });

    /// <summary>Lets one node back up the VMs 'db' and 'old' of another one, and deletes 'old'.</summary>
    /// <returns>The directory.</returns>
    private static async Task<string> BackUpAsync(NodeLan lan, LanNode owner, LanNode maker)
    {
        // A cluster that has a network is never dissolved into that of a later node, so the owner is the voter.
        owner.Start(VmNodes.BiosSettings);
        await owner.AnswersAsync();
        (await owner.KctlAsync("create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.91.0.1", "--wait")).OrThrow();
        maker.Start(VmNodes.BiosSettings);
        string image = BootSector.WriteImage(Path.Combine(lan.Directory, "guest.raw"));
        string share = Directory.CreateDirectory(Path.Combine(lan.Directory, "share")).FullName;
        await TestVm.CreateAsync(owner, "db", "private", image);
        TestVm old = await TestVm.CreateAsync(owner, "old", "private", image, "--stopped");
        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
        (await maker.KctlAsync("create", "schedule", "nightly", "--to", share, "--new", "--node", maker.Name, "--node", owner.Name)).OrThrow();
        (await maker.KctlAsync("backup", "vm", "--all", "--schedule", "nightly", "--wait")).OrThrow();
        await old.DeleteAsync();
        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
        Assert.All((await owner.SchedulesAsync()).Single().Vms, vm => Assert.Equal(maker.Name, vm.Node));
        return share;
    }

    private static async Task ListsAsync(LanNode node)
    {
        await Until.SeenAsync("the schedule shows the backups of both VMs", async () =>
        {
            KctlResult schedules = (await node.KctlAsync("get", "schedules", "-o", "json")).OrThrow();
            return schedules.Read(ApiJson.Default.ImmutableArrayBackupSummary).Single().Vms
                is [{ Vm: "db", State: "Ready", Backups: 1 }, { Vm: "old", State: "Deleted", Backups: 1 }] ? null : schedules.Stdout;
        });
        foreach (string vm in (string[])["db", "old"])
        {
            RawAnswer backups = await new TokenClient(node.Socket).SendAsync($"GET /v1/backups/nightly/vms/{vm}");
            Assert.Equal(vm, Assert.Single(backups.Json.Deserialize(ApiJson.Default.ImmutableArraySingleBackup)).Vm);
        }
    }

    private static async Task<VmReceipt> RestoreAsync(LanNode node, string request)
    {
        RawAnswer answer = await new TokenClient(node.Socket).SendAsync($"POST /v1/backups/nightly/restore {request}");
        return JsonSerializer.Deserialize(answer.Text.TrimEnd().Split('\n')[^1], ApiJson.Default.VmProgress)?.Vm
            ?? throw new InvalidOperationException($"the restore has no receipt: {answer}");
    }
}
