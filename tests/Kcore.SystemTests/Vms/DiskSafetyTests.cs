using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>No disk is lost where protection meets moves, deletions, recoveries and failing disks.</summary>
public sealed class DiskSafetyTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_former_owner_gives_up_VMs_that_were_moved_unprotected_or_deleted_in_its_absence() => RunAsync(output, async c =>
    {
        string[] vms = ["moved", "plain", "deleted"];
        await Task.WhenAll(vms.Select(vm => c.CreateAsync(vm)));

        // Only the daemon fails. Without systemd, a guard of its own must end the guests before they start elsewhere.
        await c.A.KillAsync();
        foreach (string vm in vms)
        {
            await IsAsync(c.B, vm, "Running");
            Assert.Empty(await c.A.HypervisorsAsync(vm));
            (await c.B.KctlAsync("stop", "vm", vm, "--force")).OrThrow();
            Write(c.B, vm, "after the takeover");
        }

        (await c.B.KctlAsync("move", "vm", "moved", "--to", c.C.Name)).OrThrow();
        (await c.B.KctlAsync("set", "vm", "plain", "--protect", "false")).OrThrow();
        (await c.B.KctlAsync("delete", "vm", "deleted")).OrThrow();
        await Until.SeenAsync(WaitTimeout, "the name of the deleted VM is free", async () =>
            (await c.C.NicsAsync(Network)).Any(nic => nic.Name == "deleted") || (await c.C.VmsAsync()).Any(vm => vm.Name == "deleted")
                ? "it is listed"
                : null);

        // The network of the first node comes up after its daemon has started the hypervisors.
        await c.Lan.PartitionAsync(c.A);
        c.A.Start();
        await Task.WhenAll(vms.Select(vm => IsAsync(c.A, vm, "Paused")));
        await c.Lan.HealAsync();
        await Until.SeenAsync(WaitTimeout, "the first node has given all VMs up", async () =>
            (await c.A.EventsAsync()).Count(e => e.Type == "VmGivenUp") is var count && count == vms.Length ? null : $"{count}");

        await IsAsync(c.C, "moved", "Stopped");
        await IsAsync(c.B, "plain", "Stopped");
        await ProtectedAsync(c.C, "moved");
        await UntilAsync("the old disks are gone or kept", () => !File.Exists(DiskOf(c.A, "plain")) && !File.Exists(DiskOf(c.A, "deleted")));
        Assert.All([DiskOf(c.C, "moved"), DiskOf(c.B, "plain")], disk => Assert.Equal("after the takeover", TextIn(disk)));
        Assert.DoesNotContain(await c.C.VmsAsync(), vm => vm.Name == "deleted");
        Assert.Equal([1, 0, 0], c.Lan.Nodes.Select(node => KeptOn(node).Length));
    });

    [Fact]
    public Task A_newer_disk_is_kept_if_the_cluster_is_recovered_on_the_former_owner() => RunAsync(output, async c =>
    {
        await c.CreateAsync("db", "--stopped");
        await c.PowerOffAsync(c.A);
        await IsAsync(c.B, "db", "Stopped");
        Write(c.B, "db", "after the takeover");
        await Task.WhenAll(c.B.KillAsync(), c.C.KillAsync());
        await Command.OutputAsync(Binaries.Daemon, "recover", "--data-dir", c.A.DataDirectory, "--lost", c.B.Name, "--lost", c.C.Name, "--yes");
        await c.Lan.HealAsync();
        c.A.Start();
        await c.A.AnswersAsync(WaitTimeout);

        c.B.Start();

        await StatusSaysAsync(c.B, "VM db has a detached disk");
        Assert.Equal(["after the takeover"], KeptOn(c.B));
        await IsAsync(c.A, "db", "Stopped");
    });

    [Fact]
    public Task A_VM_waits_for_a_choice_if_the_recovered_log_lacks_its_failover() => RunAsync(output, async c =>
    {
        string[] vms = ["db", "web"];
        await Task.WhenAll(vms.Select(vm => c.CreateAsync(vm)));
        await c.PowerOffAsync(c.A, vms);
        await Task.WhenAll(vms.Select(vm => IsAsync(c.B, vm, "Running")));
        await Task.WhenAll(c.B.KillAsync(), c.C.KillAsync());
        await Command.OutputAsync(
            Binaries.Daemon, "recover", "--data-dir", c.A.DataDirectory, "--lost", c.B.Name, "--lost", c.C.Name, "--yes");
        await c.Lan.HealAsync();

        c.B.Start();
        c.A.Start();

        await c.A.AnswersAsync(WaitTimeout);
        await UntilAsync("the newer disks are detached", () => KeptOn(c.B).Length == vms.Length);

        // The wait outlasts the daemon.
        await RestartAsync(c.A);
        foreach (string vm in vms)
        {
            await StatusSaysAsync(c.A, $"VM {vm} is not protected: node {c.B.Name} has a newer disk");
            await IsAsync(c.A, vm, "Paused");
        }

        string file = Assert.Single(Directory.GetFiles(Path.Combine(c.B.VmDirectory, "kept"), "db*.raw"));
        string kept = Path.GetFileNameWithoutExtension(file);
        await TestVm.CreateAsync(c.B, "other", Network, c.Image, ["--firmware", "bios", "--stopped"]);
        string[][] refused =
        [
            ["move", "vm", "db", "--to", c.B.Name, "--offline"], ["restart", "vm", "db"], ["attach", "disk", "db", "--size", "1G"],
            ["attach", "disk", "other", "--from", kept], ["backup", "vm", "db", "--to", c.Lan.Directory, "--new"],
        ];
        foreach (string[] words in refused)
        {
            Assert.Contains("VM 'db' waits", (await c.B.KctlAsync(words)).Stderr, StringComparison.Ordinal);
        }

        (await c.B.KctlAsync("delete", "disk", kept)).OrThrow();
        await IsAsync(c.A, "db", "Running");
        Assert.Equal(c.A.Name, Assert.Single(await c.A.NicsAsync(Network), nic => nic.Name == "db").Node);
        (await c.A.KctlAsync("move", "vm", "db", "--to", c.B.Name)).OrThrow();
        await IsAsync(c.A, "web", "Paused");
        (await c.A.KctlAsync("set", "vm", "web", "--protect", "false")).OrThrow();
        await IsAsync(c.A, "web", "Running");
        Assert.Single(KeptOn(c.B));
    });

    [Fact]
    public Task Neither_a_resize_nor_a_move_of_a_stopped_VM_copies_its_damage_into_the_replica() => RunAsync(output, async c =>
    {
        await c.CreateAsync("db", "--stopped");
        await c.WriteProtectedAsync("db", "good");
        await c.A.TerminateAsync();
        DateTime written = File.GetLastWriteTimeUtc(DiskOf(c.A, "db"));
        Write(c.A, "db", "damaged");
        File.SetLastWriteTimeUtc(DiskOf(c.A, "db"), written);
        c.A.Start();
        await c.A.AnswersAsync(WaitTimeout);
        await ProtectedAsync(c.A, "db");

        (await c.A.KctlAsync("set", "vm", "db", "--disk", "2")).OrThrow();
        await ProtectedAsync(c.A, "db");
        Assert.Equal(("good", 2L << 30), (TextIn(DiskOf(c.B, "db")), new FileInfo(DiskOf(c.B, "db")).Length));

        (await c.A.KctlAsync("move", "vm", "db", "--to", c.C.Name)).OrThrow();
        await ProtectedAsync(c.C, "db");
        Assert.Equal("good", TextIn(DiskOf(c.B, "db")));
    });

    [Fact]
    public Task A_former_disk_keeps_the_right_data_if_the_VM_has_failed_over_to_a_damaged_replica() => RunAsync(output, async c =>
    {
        await c.CreateAsync("db");
        Write(c.A, "db", "good");
        Write(c.B, "db", "damaged");
        await c.PowerOffAsync(c.A, "db");
        await UntilAsync("the third node has the damage", () => TextIn(DiskOf(c.C, "db")) == "damaged");

        await c.Lan.HealAsync();
        c.A.Start();

        await c.A.AnswersAsync(WaitTimeout);
        await NodeLan.OneClusterAsync(c.Lan.Nodes, WaitTimeout);
        await UntilAsync("the former disk is gone", () => !File.Exists(DiskOf(c.A, "db")));
        Assert.Equal("good", TextIn(Path.Combine(c.A.VmDirectory, "kept", "db-disk0-blocks.raw")));
        Assert.Contains("old blocks of a replica", (await c.A.KctlAsync("get", "disks")).OrThrow().Stdout, StringComparison.Ordinal);

        // A replica on a chosen node does not move.
        (await c.B.KctlAsync("set", "vm", "db", "--replica-on", c.C.Name)).OrThrow();
        await ProtectedAsync(c.B, "db");
        Assert.Contains("VM 'db' has lost its replica", (await c.C.KctlAsync("node", "leave")).Stdout, StringComparison.Ordinal);
    });

    [Fact]
    public Task A_stopped_VM_stays_protected_and_no_restored_state_deletes_its_disk() => RunAsync(output, async c =>
    {
        await c.CreateAsync("db", "--stopped");
        await c.WriteProtectedAsync("db", "first");
        DateTime copied = File.GetLastWriteTimeUtc(DiskOf(c.B, "db"));
        string saved = c.B.DataDirectory + ".saved";
        await RestartAsync(c.A);
        await ProtectedAsync(c.A, "db");
        await c.B.TerminateAsync();
        await StatusSaysAsync(c.A, "VM db is not protected");
        await Command.OutputAsync("cp", "-a", c.B.DataDirectory, saved);
        c.B.Start();
        await ProtectedAsync(c.A, "db");
        Assert.Equal(copied, File.GetLastWriteTimeUtc(DiskOf(c.B, "db")));

        // The database of the second node goes back to the time when it had only the copy.
        (await c.A.KctlAsync("move", "vm", "db", "--to", c.B.Name)).OrThrow();
        (await c.B.KctlAsync("set", "vm", "db", "--protect", "false")).OrThrow();
        Write(c.B, "db", "after the move");
        await RestartAsync(c.B, () =>
        {
            Directory.Delete(c.B.DataDirectory, recursive: true);
            Directory.Move(saved, c.B.DataDirectory);
        });

        await IsAsync(c.B, "db", "Stopped");
        Assert.Equal("after the move", TextIn(DiskOf(c.B, "db")));
    });

    [Fact]
    public Task The_copy_replaces_a_lost_disk_and_outlasts_a_move_and_a_deletion_that_keeps_the_disk() => RunAsync(output, async c =>
    {
        string[] vms = ["db", "late", "gone"];
        await Task.WhenAll(vms.Select(vm => c.CreateAsync(vm, "--stopped")));
        await Task.WhenAll(vms.Select(vm => c.WriteProtectedAsync(vm, vm)));

        // A running guest goes on without its copy when its daemon stops. Its disk is lost meanwhile, so the copy stays out of date.
        (await c.A.KctlAsync("start", "vm", "late")).OrThrow();
        await ProtectedAsync(c.A, "late");
        await RestartAsync(c.A, () => File.Delete(DiskOf(c.A, "late")));
        await Task.WhenAll(ProtectedAsync(c.A, "db"), ProtectedAsync(c.A, "gone"));

        // The directory disappears in one step, because the daemon may be writing a file there.
        string directory = Path.GetDirectoryName(DiskOf(c.A, "db"))!, lost = Path.GetFullPath("../../lost", directory);
        Directory.Move(directory, lost);
        Directory.Delete(lost, recursive: true);
        File.Delete(DiskOf(c.A, "gone"));

        Assert.Contains("Next: kctl failover vm db\n", (await c.A.KctlAsync("move", "vm", "db", "--to", c.B.Name)).Stderr, StringComparison.Ordinal);
        await StatusSaysAsync(c.A, "kctl failover vm db");
        Assert.Contains(
            "(cannot be undone): kctl failover vm late --force",
            (await c.C.KctlAsync("failover", "vm", "late")).Stderr,
            StringComparison.Ordinal);
        (await c.A.KctlAsync("delete", "vm", "gone", "--keep-disk")).OrThrow();
        VmDetail current = await c.A.VmAsync("db"), outdated = await c.A.VmAsync("late");
        KctlResult[] results = await Task.WhenAll(
            c.C.KctlAsync(["failover", "vm", "db"], WaitTimeout), c.C.KctlAsync(["failover", "vm", "late", "--force"], WaitTimeout));

        Assert.StartsWith($"failed over VM 'db' on node {c.B.Name}", results[0].OrThrow().Stdout, StringComparison.Ordinal);
        results[1].OrThrow();
        await UntilAsync("the last copy of the deleted VM is kept", () => KeptOn(c.B) is ["gone"]);
        await Task.WhenAll(ProtectedAsync(c.B, "db"), ProtectedAsync(c.B, "late"));
        Assert.Equal(["db", "late"], [TextIn(DiskOf(c.B, "db")), TextIn(DiskOf(c.B, "late"))]);
        Assert.Equal(current.GenerationId, (await c.B.VmAsync("db")).GenerationId);
        Assert.Equal(outdated.Uuid, (await c.B.VmAsync("late")).Uuid);
        Assert.NotEqual(outdated.GenerationId, (await c.B.VmAsync("late")).GenerationId);
        (await c.B.KctlAsync("start", "vm", "db")).OrThrow();
    });

    [Fact]
    public Task A_cancelled_move_leaves_the_copy_and_many_commands_at_once_leave_the_guest_running() => RunAsync(output, async c =>
    {
        BootSector.WriteFilledImage(c.Image, mebibytes: 80);
        await c.CreateAsync("db", "--stopped");
        await c.WriteProtectedAsync("db", "data");
        (await c.A.KctlAsync("start", "vm", "db")).OrThrow();
        await ProtectedAsync(c.A, "db");

        // At this rate, the data of the image holds the move for more than a minute.
        Task<KctlResult> moving = c.A.KctlAsync(["move", "vm", "db", "--to", c.C.Name, "--bandwidth", "1M"], WaitTimeout);
        await Until.SeenAsync(WaitTimeout, "the disk is being sent", async () =>
            moving.IsCompleted ? $"{await moving}" : await c.A.VmAsync("db") is { Progress: null } ? "no progress" : null);
        await IsAsync(c.A, "db", "Moving");
        Assert.Contains("is being moved", (await c.A.KctlAsync("set", "vm", "db", "--protect", "false")).Stderr, StringComparison.Ordinal);
        Assert.Equal("data", TextIn(DiskOf(c.B, "db")));
        (await c.A.KctlAsync(["move", "vm", "db", "--to", c.A.Name], WaitTimeout)).OrThrow();
        Assert.Contains("was cancelled", (await moving).Stderr, StringComparison.Ordinal);
        await ProtectedAsync(c.A, "db");

        string backups = Directory.CreateDirectory(Path.Combine(c.Lan.Directory, "backups")).FullName;
        DateTimeOffset? started = (await c.C.VmAsync("db")).StartedAt;
        await Task.WhenAll(
            RepeatAsync(_ => ["backup", "vm", "db", "--to", backups, "--new"]),
            RepeatAsync(i => ["snapshot", "vm", "db", "--name", $"s{i}"]),
            RepeatAsync(i => ["set", "vm", "db", "--disk", $"{i + 2}"]),
            RepeatAsync(i => ["move", "vm", "db", "--to", c.Lan.Nodes[(i + 1) % 3].Name]));

        await ProtectedAsync(c.C, "db");
        Contracts.VmDetail after = await c.C.VmAsync("db");
        Assert.Equal(("Running", started), (after.Summary.State, after.StartedAt));
        (await c.C.KctlAsync("stop", "vm", "db", "--force")).OrThrow();
        string[] both = [.. c.Lan.Nodes.Where(n => n.Name == after.Summary.Node || n.Name == after.Copy!.Node).Select(n => DiskOf(n, "db"))];
        await Command.OutputAsync("qemu-img", "compare", "-f", "raw", "-F", "raw", both[0], both[1]);
        Assert.Equal("data", TextIn(both[0]));
        Assert.Empty(c.Lan.Nodes.SelectMany(KeptOn));

        // Each command may be refused because of another one. Then it is repeated.
        async Task RepeatAsync(Func<int, string[]> command)
        {
            for (int i = 0; i < 3; i++)
            {
                await Until.SeenAsync(WaitTimeout, string.Join(' ', command(i)), async () =>
                    await c.C.KctlAsync(command(i), WaitTimeout) is { ExitCode: not 0 } refused ? refused.Stderr : null);
            }
        }
    });
}
