using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Backups;

/// <summary>The backups of schedules and the restores of the API are tasks of the daemon.</summary>
public sealed class BackupTaskTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [Fact]
    public async Task A_backup_and_a_restore_show_their_progress_and_can_be_cancelled()
    {
        await ReadyAsync();
        TestVm vm = await CreateVmAsync("large", mebibytes: 64);
        string share = await CreateScheduleAsync("slowly", Nodes.B, vm, "--limit", "1M");
        await CreateScheduleAsync("quickly", Nodes.B, vm);
        await RequestAsync("slowly", vm);
        await CancelAsync(await TaskAsync("backup", "slowly", task => task.Progress?.DoneBytes > 0));
        Assert.Empty(Directory.GetFiles(share, "*.qcow2", SearchOption.AllDirectories));

        await RequestAsync("quickly", vm, "--wait");
        await TaskAsync("backup", "quickly", task => task.State == "done");
        await vm.DeleteAsync();
        Task<RawAnswer> restore = new TokenClient(Nodes.A.Socket).SendAsync("POST /v1/backups/quickly/restore {'vm':'large','limit':'1M'}");
        await CancelAsync(await TaskAsync("restore", vm.Name, task => task.Progress?.DoneBytes > 0));
        Assert.Contains("was cancelled", (await restore).Text, StringComparison.Ordinal);
        await Until.SeenAsync("nothing is left of the restore", async () =>
            (await Nodes.B.VmsAsync()).FirstOrDefault(left => left.Name == vm.Name)?.ToString());

        // The node has made another backup since, so it could have begun the cancelled one again.
        Assert.Single(await Nodes.B.TasksAsync(), task => task.Subject == "slowly");
        await DeleteSchedulesAsync("slowly", "quickly");
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task A_held_directory_delays_only_its_own_schedule_whose_deletion_ends_the_task()
    {
        await ReadyAsync();
        TestVm vm = await CreateVmAsync("waiting", mebibytes: 0);
        string folder = Directory.CreateDirectory(Path.Combine(await CreateScheduleAsync("held", Nodes.B, vm), vm.Name)).FullName;
        await CreateScheduleAsync("free", Nodes.B, vm);
        await using FileStream held = File.Open(Path.Combine(folder, "lock"), FileMode.Create, FileAccess.Write, FileShare.None);
        await RequestAsync("held", vm);
        await TaskAsync("backup", "held", task => task.Step?.Contains("waiting until", StringComparison.Ordinal) == true);

        await RequestAsync("free", vm, "--wait");

        await TaskAsync("backup", "held", task => task.State == "running");
        await DeleteSchedulesAsync("held", "free");
        await TaskAsync("backup", "held", task => task.EndedAt is not null);
        Assert.Empty(Directory.GetFiles(folder, "*.qcow2"));
        await vm.DeleteAsync();
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task Two_schedules_on_two_nodes_wait_for_each_other_to_read_one_VM()
    {
        await ReadyAsync();

        // The VM is busy for longer than its node lets a request wait, which is 10 s.
        TestVm vm = await CreateVmAsync("wanted", mebibytes: 14);
        await CreateScheduleAsync("first", Nodes.A, vm, "--limit", "1M");
        await CreateScheduleAsync("second", Nodes.B, vm);
        await RequestAsync("first", vm);
        await TaskAsync("backup", "first", task => task.Progress is not null);

        await RequestAsync("second", vm, "--wait");

        await Until.SeenAsync("each schedule has one backup", async () =>
        {
            VmBackups[] made = [.. (await Nodes.A.SchedulesAsync()).SelectMany(schedule => schedule.Vms).Where(backups => backups.Vm == vm.Name)];
            Assert.All(made, backups => Assert.Null(backups.Failure));
            return made.Count(backups => backups is { State: "Ready", Backups: 1 }) == 2 ? null : string.Join('\n', made.AsEnumerable());
        });
        await DeleteSchedulesAsync("first", "second");
        await vm.DeleteAsync();
    }

    private Task<TestVm> CreateVmAsync(string name, int mebibytes) =>
        TestVm.CreateAsync(Nodes.C, name, VmNodes.Network, BootSector.WriteFilledImage(Path.Combine(Nodes.C.Directory, $"{name}.raw"), mebibytes));

    /// <returns>Its directory.</returns>
    private async Task<string> CreateScheduleAsync(string name, LanNode node, TestVm vm, params string[] more)
    {
        string share = Directory.CreateDirectory(Path.Combine(node.Directory, name)).FullName;
        await NodeLan.OneClusterAsync(Nodes.Nodes, Until.Timeout);
        (await node.KctlAsync(["create", "schedule", name, "--to", share, "--new", "--vm", vm.Name, .. more])).OrThrow();
        return share;
    }

    private async Task DeleteSchedulesAsync(params string[] names)
    {
        foreach (string name in names)
        {
            (await Nodes.A.KctlAsync("delete", "schedule", name)).OrThrow();
        }
    }

    private async Task RequestAsync(string schedule, TestVm vm, params string[] more) =>
        (await Nodes.B.KctlAsync(["backup", "vm", vm.Name, "--schedule", schedule, .. more])).OrThrow();

    private async Task CancelAsync(TaskInfo running)
    {
        (await Nodes.A.KctlAsync("cancel", "task", running.Id)).OrThrow();
        await TaskAsync(running.Kind, running.Subject, task => task.State == "cancelled");
    }

    /// <summary>Waits until the latest task of a kind for a subject meets a condition.</summary>
    private async Task<TaskInfo> TaskAsync(string kind, string subject, Func<TaskInfo, bool> isWanted)
    {
        TaskInfo? found = null;
        await Until.SeenAsync($"the task '{kind}' for '{subject}' has the expected state", async () =>
        {
            found = (await Nodes.A.TasksAsync()).LastOrDefault(task => task.Kind == kind && task.Subject == subject);
            return found is not null && isWanted(found) ? null : found?.ToString() ?? "there is none";
        });
        return found!;
    }
}
