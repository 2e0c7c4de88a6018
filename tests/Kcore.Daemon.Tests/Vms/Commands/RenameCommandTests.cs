using Kcore.Contracts;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Commands;

public sealed class RenameCommandTests
{
    [SkippableFact]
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

    [SkippableFact]
    public async Task A_rename_refuses_what_is_in_use_and_warns_with_commands_that_work()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db");
        await bench.CreateAsync("web", "--stopped");
        await bench.RunAsync("create group stores --member db --allow none");
        await bench.RunAsync("publish 8443:db:443");
        Directory.CreateDirectory(bench.Directories.Of("lost").Directory);
        await File.WriteAllTextAsync(bench.Directories.Of("lost").Disk, "data");

        await RefusedAsync("shop", "Next: kctl stop vm db");
        await bench.RunAsync("stop vm db --force");
        await RefusedAsync("web", "VM 'web' exists");
        await RefusedAsync("lost", "has files of an earlier VM 'lost'");
        await RefusedAsync("../x", "InvalidArgument");
        KctlResult renamed = await bench.RunAsync("rename vm db shop");
        foreach (string command in renamed.Stderr.Split('\n').SelectMany(line => line.Split("kctl ").Skip(1)))
        {
            await bench.RunAsync(command.Split(',')[0]);
        }

        VmDetail shop = await bench.DescribeAsync("shop");
        Assert.Equal(("stores", "8443:shop:443/tcp"), (Assert.Single(shop.Groups!.Value).Name, Assert.Single(shop.Published!.Value).Rule));

        async Task RefusedAsync(string name, string cause) =>
            Assert.Contains(cause, (await bench.TryAsync($"rename vm db {name}")).Stderr, StringComparison.Ordinal);
    }

    [SkippableFact]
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
