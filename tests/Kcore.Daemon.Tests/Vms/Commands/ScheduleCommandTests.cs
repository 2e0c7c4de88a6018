using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>Schedules and clones, with the real worker.</summary>
public sealed class ScheduleCommandTests
{
    private const string Password = "correct horse battery";

    [Trait("Category", "long")]
    [Fact]
    public async Task A_schedule_backs_up_checks_and_copies_in_tasks_and_no_answer_has_its_password()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName, file = bench.PathOf("password");
        await File.WriteAllTextAsync(file, Password + "\r\n");
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync($"create schedule nightly --to {share} --new --check --copy-to local:{bench.PathOf("far")} --password-file {file}");

        await bench.RunAsync("backup vm db --schedule nightly --wait");
        await Until.SeenAsync("the copy is made", () => Task.FromResult(
            client.ListTasks().Value.Tasks.Any(t => t is { Kind: "offsite", State: "done" }) ? null : string.Join('\n', client.ListTasks().Value.Tasks)));

        BackupSummary schedule = Assert.Single(client.ListSchedules().Value);
        Assert.Equal(schedule.Vms.Single().Latest, schedule.LastCopy);
        Assert.Equal(schedule.LastCopy, client.GetStatus().Value.Schedules!.Value.Single().LastCopy);
        Assert.Contains(client.ListTasks().Value.Tasks, task => task is { Kind: "backup", Subject: "nightly", State: "done" });
        Assert.Single(client.ListBackups("nightly", "db").Value);
        string[] texts =
        [
            (await bench.RunAsync("get schedules -o yaml")).Stdout, (await bench.RunAsync("events -o json")).Stdout,
            (await bench.RunAsync("get tasks -o json")).Stdout, .. Directory.GetFiles($"{share}/db", "*.yaml").Select(File.ReadAllText),
        ];
        Assert.All(texts, text => Assert.DoesNotContain(Password, text, StringComparison.Ordinal));

        // An export has no password, and applying it keeps the stored one.
        Assert.Equal("unchanged", client.CreateSchedule(schedule.Spec, update: true).Value.Verb);

        // A host that lacks the directory names the repository, and can begin a new directory.
        Directory.Delete(share, recursive: true);
        string other = $"kctl restore vm db --from local:{bench.PathOf("far")} --password-file FILE --as copy";
        Assert.Contains(other, (await bench.TryAsync($"restore vm db --from {share} --as copy")).Stderr, StringComparison.Ordinal);
        Directory.CreateDirectory(share);
        Assert.Contains(other, (await bench.TryAsync($"restore vm db --from {share} --as copy")).Stderr, StringComparison.Ordinal);
        await bench.RunAsync("set schedule nightly --new");
        await bench.RunAsync("backup vm db --schedule nightly --wait");
    }

    [Fact]
    public async Task A_new_schedule_lists_the_backups_that_its_directory_has_and_restores_them_with_the_warnings_of_kctl()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync($"backup vm db --to {share} --new");
        await bench.RunAsync($"backup vm db --to {share}");
        await bench.RunAsync("delete vm db");
        File.Delete(Directory.GetFiles($"{share}/db", "*.qcow2").Max(StringComparer.Ordinal)!);

        await bench.RunAsync($"create backup nightly --to {share}");
        await Until.SeenAsync("the deleted VM is listed", () => Task.FromResult(
            client.ListSchedules().Value.Single().Vms is [{ Vm: "db", State: "Deleted", Backups: 1 }] ? null : "it is not"));
        VmReceipt byRoute = client.RestoreBackup("nightly", new RestoreBackupRequest { Vm = "db", As = "one" }).Value.Vm!;
        VmReceipt byKctl = (await bench.RunAsync($"restore vm db --from {share} --as two -o json")).Read(ApiJson.Default.VmReceipt);

        Assert.Contains("a later backup cannot be restored", byRoute.Warnings[0], StringComparison.Ordinal);
        Assert.Equal(byKctl.Warnings[0], byRoute.Warnings[0]);
        Assert.Contains(client.ListTasks().Value.Tasks, task => task is { Kind: "restore", Subject: "one", State: "done" });
    }

    [Theory]
    [InlineData("--at 01:00,25:00", "'25:00' is not a time of day")]
    [InlineData("--time-zone Mars/Olympus", "is not a time zone")]
    [InlineData("--copy-to rest:https://user:hunter2@far/kcore", "contains a credential")]
    public async Task A_wrong_schedule_is_refused(string flags, string message)
    {
        await using VmBench bench = await VmBench.StartAsync();

        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        string error = (await bench.TryAsync($"create schedule nightly --to {share} --new {flags}")).Stderr;

        Assert.Contains(message, error, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", error, StringComparison.Ordinal);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task Both_spellings_of_a_clone_are_a_task_of_the_daemon()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.WriteAsync("db", "original");

        await bench.RunAsync("clone vm db one --stopped");
        await bench.RunAsync("create vm two --from db --stopped --cpus 3");

        Assert.Equal(["disk0 original"], await bench.TextsAsync("one"));
        Assert.Equal(3, (await bench.DescribeAsync("two")).Summary.Cpu);
        Assert.Equal(["one", "two"], (await bench.RunAsync("get tasks -o json")).Read(ApiJson.Default.TaskReport).Tasks.Select(task => task.Subject));
    }
}
