using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>What events, tasks and the status say about the commands of a user.</summary>
public sealed class HistoryCommandTests
{
    [Fact]
    public async Task Events_name_the_user_and_the_old_and_new_values()
    {
        await using VmBench bench = await VmBench.StartAsync("node-a");
        await bench.CreateAsync("db");
        await bench.RunAsync("stop vm db --force");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.RunAsync("set disk db data --size 16M");
        await bench.RunAsync("snapshot vm db --name one");
        await bench.RunAsync("create group closed --member db --allow any:22");
        await bench.RunAsync("set group closed --allow any:80");
        await bench.RunAsync($"create backup nightly --to {Directory.CreateDirectory(bench.PathOf("share")).FullName} --new --keep-daily 7 --check");
        await bench.RunAsync("set backup nightly --at 02:30 --keep-weekly 4");
        await bench.RunAsync($"set network {VmBench.Network} --publish 8080:db:80");
        await bench.RunAsync("delete vm db");

        await HasEventsAsync(
            bench,
            "VM db was created on node node-a",
            "VM db was (shut down|killed) on request",
            @"VM db has a larger disk data: 8(\.0)? MiB → 16(\.0)? MiB",
            "VM db has a new snapshot one",
            @"group 'closed': allow: \[any:22\] → \[.*any:80\]",
            "schedule 'nightly': at: 01:00 → 02:30; keepWeekly: none → 4",
            "network 'private' changed: publish: .* → .*8080.*",
            "VM db was deleted");
    }

    [Fact]
    public async Task A_restore_in_place_reads_neither_as_a_rollback_nor_as_a_deletion()
    {
        await using VmBench bench = await VmBench.StartAsync("node-a");
        await bench.CreateAsync("db", "--stopped");
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.RunAsync($"backup vm db --to {share} --new");

        await bench.RunAsync($"restore vm db --from {share} --replace");

        await HasEventsAsync(bench, @"VM db was restored from a backup; its previous state is snapshot before-restore-\w+");
        Assert.DoesNotMatch("rolled back|new snapshot|no longer has", (await bench.RunAsync("events")).Stdout);
    }

    [Fact]
    public async Task An_export_has_its_user_and_a_lifted_limit_does_not_read_as_none()
    {
        await using VmBench bench = await VmBench.StartAsync("node-a");
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync($"create backup nightly --to {Directory.CreateDirectory(bench.PathOf("share")).FullName} --new");
        await bench.RunAsync("backup vm db --schedule nightly --wait");
        await bench.RunAsync($"export vm db {bench.PathOf("copy.raw")}");
        await bench.RunAsync("create group closed --member db --allow none");
        await bench.RunAsync("set group closed --lift-allow");

        await HasEventsAsync(bench, "VM db: a client reads its disks.*", @"group 'closed': allow: \[none\] → \[no limit\]");
        Assert.Equal(2, (await bench.RunAsync("events")).Stdout.Split("a client reads its disks").Length);
    }

    [Fact]
    public async Task Events_name_the_source_of_a_copy_a_restore_and_a_roll_back()
    {
        await using VmBench bench = await VmBench.StartAsync("node-a");
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.RunAsync("snapshot vm db --name one");
        await bench.RunAsync("set disk db data --size 16M");
        await bench.RunAsync("set vm db --disk 32M");
        await bench.RunAsync("rollback vm db/one");
        await bench.RunAsync("create vm copy --from db/one --stopped");
        await bench.RunAsync($"backup vm db --to {share} --new");
        await bench.RunAsync($"restore vm db --from {share} --as old --stopped");

        await HasEventsAsync(
            bench,
            "VM db was rolled back to snapshot one; disk 'disk0' has 16 MiB again instead of 32 MiB; disk 'data' has 8.0 MiB again instead of 16 MiB; "
                + @"its previous state is snapshot before-rollback-\w+",
            "VmCreated .* VM copy was cloned from db/one to node node-a",
            @"VmCreated .* VM old was restored on node node-a from backup db/\S+");
        Assert.Contains(" CREATED ", (await bench.RunAsync("get snapshots -o wide")).Stdout, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Tasks_are_listed_and_a_drain_names_the_VMs_that_stay()
    {
        await using VmBench bench = await VmBench.StartAsync("node-a");
        await bench.CreateAsync("db");
        await bench.RunAsync("snapshot vm db --name one");
        Assert.Equal(4, (await bench.TryAsync("snapshot vm db --name one")).ExitCode);

        KctlResult drained = await bench.TryAsync("node drain --move");

        Assert.True(drained.ExitCode == 8, drained.ToString());
        TaskInfo[] tasks = [.. (await bench.RunAsync("get tasks -o json")).Read(ApiJson.Default.TaskReport).Tasks];
        Assert.Equal(["take a snapshot of VM db: done", "move the VMs off node node-a: failed"], tasks.Select(t => $"{t.Text}: {t.State}"));
        Assert.Contains("node node-a still has 1 of 1 VMs", (await bench.RunAsync("get tasks")).Stdout, StringComparison.Ordinal);
        Assert.Contains("has ended already (done)", (await bench.RunAsync($"cancel task {tasks[0].Id}")).Stdout, StringComparison.Ordinal);
        Assert.Equal(3, (await bench.TryAsync("cancel task node-a-000000x")).ExitCode);
        await Until.SeenAsync("the status names the VM", async () => (await bench.TryAsync("status")).Stdout is var status
            && status.Contains("warning: VMs still run in maintenance mode on node node-a\n", StringComparison.Ordinal)
            && status.Contains("Node node-a is in maintenance mode, but VMs still run on it: db", StringComparison.Ordinal)
            ? null : status);
    }

    [Fact]
    public async Task A_name_that_matches_no_guest_gets_a_warning_unless_the_same_file_creates_the_guest()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("mail-01", "--stopped");

        KctlResult group = await bench.RunAsync("create group closed --member mial-01 --member mail-*");
        KctlResult port = await bench.RunAsync($"set network {VmBench.Network} --publish 8080:mail-1:80 --publish 8081:mail-01:80");

        Assert.Equal("Warning: Group 'closed': 'mial-01' matches no guest yet\n", group.Stderr);
        Assert.Equal("Warning: Network 'private': 'mail-1' matches no guest yet\n", port.Stderr);
        string file = bench.PathOf("all.yaml");
        await File.WriteAllTextAsync(file, (await bench.RunAsync("get all -o yaml")).Stdout);
        await bench.RunAsync("delete vm mail-01");
        string warnings = (await bench.RunAsync($"apply -f {file} --dry-run")).Stderr;
        Assert.Contains("'mial-01' matches no guest", warnings, StringComparison.Ordinal);
        Assert.DoesNotContain("'mail-*' matches no guest", warnings, StringComparison.Ordinal);
    }

    /// <summary>Waits until each pattern matches an event that names the user.</summary>
    private static Task HasEventsAsync(VmBench bench, params string[] patterns) => Until.SeenAsync("the events are stored", async () =>
    {
        string events = (await bench.RunAsync("events")).Stdout;
        string? missing = patterns.FirstOrDefault(
            p => !Regex.IsMatch(events, $@"{p} \(by (\S+ as )?root on node-a\)$", RegexOptions.Multiline, Until.Timeout));
        return missing is null ? null : $"{missing} is not in:\n{events}";
    });
}
