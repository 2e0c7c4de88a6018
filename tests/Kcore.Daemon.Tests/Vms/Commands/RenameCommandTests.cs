using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

public sealed class RenameCommandTests
{
    [Fact]
    public void One_refusal_names_both_obstacles_and_suggests_the_outage_last()
    {
        Problem refusal = Assert.Throws<RefusedException>(
            () => VmRename.CheckState("db", "shop", isRunning: true, isProtected: true)).Problem;

        Assert.Equal("VM 'db' must be stopped and without high availability to be renamed", refusal.Message);
        Assert.Equal(Remedy.Unprotect("db"), refusal.Remedy);
        Assert.Contains("the rename also needs kctl stop vm db", refusal.Details);
    }

    [Fact]
    public async Task A_renamed_VM_keeps_its_disks_snapshots_and_identity_and_its_old_name_is_free()
    {
        await using VmBench bench = await VmBench.StartAsync();
        VmDetail before = await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.WriteAsync("db", "first");
        await bench.RunAsync("snapshot vm db --name one");
        await bench.WriteAsync("db", "second");

        await bench.RunAsync("rename vm db shop");
        await bench.RestartAsync();

        Assert.Equal("shop\n", (await bench.RunAsync("get vms -o name")).Stdout);
        Assert.Equal(IdentityOf(before), IdentityOf(await bench.DescribeAsync("shop")));
        Assert.Equal(["data second", "disk0 second"], await bench.TextsAsync("shop"));
        await bench.RunAsync("rollback vm shop/one --force");
        await bench.RunAsync("start vm shop");
        await bench.SaidAsync("shop", TestVm.ReadyLine, 1);
        Assert.NotEqual(before.Nics[0].Mac, (await bench.CreateAsync("db")).Nics[0].Mac);
        await bench.RunAsync("delete vm db --force");
        Assert.Equal(["data first", "disk0 first"], await bench.TextsAsync("shop"));

        // A restore needs this: the log gives a released address only to the name that had it last.
        await bench.RunAsync("delete vm shop --force");
        Assert.Equal(before.Summary.Address, (await bench.CreateAsync("shop", $"--stopped --ip {before.Summary.Address}")).Summary.Address);

        static string IdentityOf(VmDetail vm) => $"{vm.Summary.Id} {vm.Uuid} {vm.InstanceId} {vm.Nics[0].Mac} {vm.Summary.Address}";
    }

    [Fact]
    public async Task A_rename_waits_for_the_reader_of_a_backup_that_has_just_ended()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");

        Task<KctlResult> rename;
        using (bench.Services.GetRequiredService<VmJobs>().Begin("db", Job.Read, default))
        {
            rename = bench.RunAsync("rename vm db shop");
            await Task.WhenAny(rename, Task.Delay(TimeSpan.FromMilliseconds(300)));
            Assert.False(rename.IsCompleted);
        }

        await rename;
        await bench.IsAsync("shop", "Stopped");
    }

    [Fact]
    public async Task A_rename_refuses_what_is_in_use_and_its_references_follow()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db");
        await bench.CreateAsync("web", "--stopped --after db --after-timeout 7s");
        await bench.RunAsync("create group stores --member db --allow none");
        await bench.RunAsync("create group shops --member sh*");
        await bench.RunAsync("publish 8443:db:443");
        Directory.CreateDirectory(bench.Directories.Of("lost").Directory);
        await File.WriteAllTextAsync(bench.Directories.Of("lost").Disk, "data");

        await RefusedAsync("shop", "Next: kctl stop vm db");
        await RefusedAsync("web", "VM 'web' exists");
        await RefusedAsync("lost", "has files of an earlier VM 'lost'");
        await RefusedAsync("../x", "InvalidArgument");
        await bench.RunAsync("stop vm db --force");
        KctlResult renamed = await bench.RunAsync("rename vm db shop");

        Assert.Contains("group 'shops' apply to the VM from now on", Assert.Single(renamed.Stderr.Trim().Split('\n')), StringComparison.Ordinal);
        VmDetail shop = await bench.DescribeAsync("shop");
        Assert.Equal(["shops", "stores"], shop.Groups!.Value.Select(group => group.Name));
        Assert.Equal("8443:shop:443/tcp", Assert.Single(shop.Published!.Value).Rule);
        CreateVmRequest web = (await bench.DescribeAsync("web")).Spec!;
        Assert.Equal(("shop", 7), (web.After, web.AfterTimeoutSeconds));

        // A new VM with the old name inherits nothing.
        VmDetail successor = await bench.CreateAsync("db", "--stopped");
        Assert.Empty(successor.Groups!.Value);
        Assert.Empty(successor.Published!.Value);

        async Task RefusedAsync(string name, string cause) =>
            Assert.Contains(cause, (await bench.TryAsync($"rename vm db {name}")).Stderr, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_rule_that_names_the_VM_follows_it()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("create group web --member web-* --allow db:22 --outgoing db:5432 --outgoing any:443");

        await bench.RunAsync("rename vm db shop");

        CreateGroupRequest web = (await bench.RunAsync("describe group web -o json")).Read(ApiJson.Default.GroupDetail).Spec;
        Assert.Equal(["shop:22"], web.Allow!.Value.AsEnumerable());
        Assert.Equal(["any:443", "shop:5432"], web.Outgoing!.Value.Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task The_references_follow_after_a_crash_too()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("create group stores --member db --allow none");
        await bench.RunAsync("publish 8443:db:443");
        string database = Directory.GetFiles(bench.PathOf(""), "state.db", SearchOption.AllDirectories).Single();

        await bench.RestartAsync(() =>
        {
            using var state = StateDatabase.Open(database);
            new VmTable(state).Change(vms => vms.Find("db")! with { Phase = VmPhase.Renaming, NewName = "shop" });
        });

        await Until.SeenAsync("the VM has its new name", async () =>
            (await bench.RunAsync("get vms -o name")).Stdout is not "shop\n" and var vms ? vms : null);
        VmDetail shop = await bench.DescribeAsync("shop");
        Assert.Equal(("stores", "8443:shop:443/tcp"), (Assert.Single(shop.Groups!.Value).Name, Assert.Single(shop.Published!.Value).Rule));
    }

    [Fact]
    public async Task A_refused_change_of_a_reference_is_a_warning()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");

        // The group has no room for a longer name.
        var full = new CreateGroupRequest { Name = "full", Members = ["db"] };
        while (Group.Of(full).Text.Length < SettingFact.ValueBytesMax - 40)
        {
            full = full with { Members = full.Members!.Value.Add($"another-guest-with-number-{full.Members.Value.Length}") };
        }

        await bench.Services.GetRequiredService<GroupService>().CreateAsync(full, updates: false, isDry: false, isAdmin: true, default);
        string name = new('x', 50);

        Assert.Contains($"kctl set group full --member {name}", (await bench.RunAsync($"rename vm db {name}")).Stderr, StringComparison.Ordinal);
        Assert.Equal($"{name}\n", (await bench.RunAsync("get vms -o name")).Stdout);
    }

    [Fact]
    public async Task A_manifest_copies_and_renames_a_VM_once()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.WriteAsync("db", "original");

        Assert.StartsWith("would create VM 'test'", await ApplyAsync("test", "", "--dry-run"), StringComparison.Ordinal);
        Assert.StartsWith("created VM 'test'", await ApplyAsync("test", ""), StringComparison.Ordinal);
        await bench.RunAsync("delete vm db");
        Assert.StartsWith("unchanged", await ApplyAsync("test", ""), StringComparison.Ordinal);
        Assert.Contains("changed: name", await ApplyAsync("shop", "renamedFrom: test", "--dry-run"), StringComparison.Ordinal);
        Assert.Contains("changed: name, cpu", await ApplyAsync("shop", "renamedFrom: test, cpu: 2"), StringComparison.Ordinal);
        Assert.StartsWith("unchanged", await ApplyAsync("shop", "renamedFrom: test"), StringComparison.Ordinal);
        Assert.Equal(["disk0 original"], await bench.TextsAsync("shop"));

        async Task<string> ApplyAsync(string name, string fields, string flags = "")
        {
            string file = bench.PathOf("vm.yaml");
            await File.WriteAllTextAsync(file, $"kind: VM\nmetadata: {{name: {name}}}\nspec: {{from: db, desiredState: stopped, {fields}}}\n");
            return (await bench.RunAsync($"apply -f {file} {flags}")).Stdout;
        }
    }
}
