using Kcore.Contracts;
using Kcore.Daemon.Vms.Commands;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

[Trait("Category", "long")]
public sealed class NextStartTests
{
    [Fact]
    public async Task No_command_stops_a_guest_that_could_not_start_again()
    {
        await using VmBench bench = await VmBench.StartAsync();
        VmDetail vm = await bench.CreateAsync("db");
        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        await bench.RunAsync("snapshot vm db --name good");
        await bench.RunAsync($"backup vm db --to {folder} --new");
        int[] guest = bench.Processes();

        Assert.Matches("cannot start with this size: it needs 4 TiB", (await bench.RunAsync("set vm db --memory 4096G")).Stderr);
        await RefusedAsync("rollback vm db/good --force", "it needs 4 TiB");
        await RefusedAsync($"restore vm db --from {folder} --replace --force", "it needs 4 TiB");
        await bench.RunAsync((await RefusedAsync("restart vm db", "it needs 4 TiB")).Split("Next: kctl ")[1].Trim());
        await bench.Services.GetRequiredService<VmPower>().RestartAsync("db", new StopVmRequest { Force = true }, default, dryRun: true);
        Assert.Equal(guest, bench.Processes());
        await bench.RunAsync("restart vm db --force");

        guest = bench.Processes();
        File.Delete(vm.Disks[0].Path);
        await RefusedAsync("restart vm db --force", ".*missing");

        async Task<string> RefusedAsync(string command, string cause)
        {
            string error = (await bench.TryAsync(command)).Stderr;
            Assert.Matches($"VM 'db' was not stopped, because it could not start again: {cause}", error);
            Assert.Equal(guest, bench.Processes());
            return error;
        }
    }

    [Fact]
    public async Task Sizes_that_the_host_lacks_or_that_are_final_get_a_warning_and_a_dry_run_changes_nothing()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --name data --size 1M");
        const long Huge = 15L << 40;
        DiskService disks = bench.Services.GetRequiredService<DiskService>();

        VmReceipt boot = await bench.Services.GetRequiredService<VmChanges>()
            .SetAsync("db", new SetVmRequest { StorageSizeBytes = Huge }, null, default, dryRun: true);
        DiskInfo data = await disks.SetAsync("db", "data", new SetDiskRequest { SizeBytes = Huge }, default, dryRun: true);
        DiskInfo added = await disks.AttachAsync("db", new AttachDiskRequest { SizeBytes = Huge }, default, dryRun: true);

        Assert.Matches("to 15 TiB, and cannot shrink again.*has only", string.Concat(boot.Warnings));
        Assert.Matches("to 15 TiB, and cannot shrink again.*has only", string.Concat(data.Warnings ?? []));
        Assert.Matches("has only", Assert.Single(added.Warnings ?? []));
        Assert.Equal([1 << 20, VmBench.DiskBytes], (await bench.DisksAsync("db")).Select(d => d.SizeBytes));
        Assert.Matches("grows from 1 MiB to 2 MiB", (await bench.RunAsync("set disk db data --size 2M")).Stderr);
    }
}
