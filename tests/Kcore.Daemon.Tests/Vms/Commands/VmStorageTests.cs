using Kcore.Contracts;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary><c>--storage</c> for the VM itself.</summary>
public sealed class VmStorageTests
{
    [Fact]
    public async Task A_VM_lives_in_its_storage_from_its_creation_to_its_kept_disk()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        await bench.CreateAsync("db", "--stopped --storage Fast");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.WriteAsync("db", "first");
        await bench.RunAsync("start vm db");
        await bench.RunAsync("snapshot vm db --name one");
        await bench.RunAsync("attach disk db --size 8M --name logs --storage default");
        await bench.RestartAsync();
        await bench.IsAsync("db", "Running");
        await bench.RunAsync("stop vm db --force");
        await bench.WriteAsync("db", "second");
        await bench.RunAsync("rollback vm db/one");
        await bench.RunAsync("rename vm db shop");

        Assert.Equal(["data fast", "disk0 fast", "logs default"], await PlacesAsync(bench, "shop"));
        Assert.Equal(["data first", "disk0 first", "logs second"], await bench.TextsAsync("shop"));
        Assert.Matches("Storage: +fast", (await bench.RunAsync("describe vm shop")).Stdout);
        await bench.RunAsync("delete vm shop --keep-disk");
        DiskInfo[] kept = [.. await bench.DisksAsync(null)];
        Assert.Contains(kept, disk => disk.StorageName == "fast" && DiskText.In(disk.Path) == "disk0 first");
        Assert.All([bench.Directories.Data, bench.PathOf("fast")], root => Assert.Empty(Directory.GetDirectories($"{root}/vms")));
    }

    [Fact]
    public async Task Clones_and_restores_keep_the_storage_or_get_the_named_one()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.WriteAsync("db", "first");
        await bench.RunAsync("clone vm db twin --stopped --storage fast");
        await bench.RunAsync($"backup vm twin --to {share} --new");
        await bench.RunAsync("clone vm twin third --stopped");
        await bench.RunAsync($"restore vm twin --from {share} --as same --stopped");
        await bench.RunAsync($"restore vm twin --from {share} --as usual --stopped --storage default");

        foreach ((string vm, string storage) in ((string, string)[])
            [("twin", "fast"), ("third", "fast"), ("same", "fast"), ("usual", "default")])
        {
            Assert.Equal([$"data {storage}", $"disk0 {storage}"], await PlacesAsync(bench, vm));
            Assert.Equal(["data first", "disk0 first"], await bench.TextsAsync(vm));
        }

        foreach (string words in (string[])["clone vm db lost", $"restore vm twin --from {share} --as lost"])
        {
            Assert.Contains("no storage 'slow'", (await bench.TryAsync($"{words} --storage slow")).Stderr, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("disk0", "data fast", "disk0 default")]
    [InlineData("data", "data default", "disk0 fast")]
    public async Task A_restore_replaces_only_the_storage_that_is_missing(string lost, params string[] expected)
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.RestartWithStorageAsync("slow");
        await bench.CreateAsync("db", $"--stopped --storage {(lost == "disk0" ? "slow" : "fast")}");
        await bench.RunAsync($"attach disk db --size 8M --name data --storage {(lost == "data" ? "slow" : "fast")}");
        await bench.WriteAsync("db", "first");
        await bench.RunAsync($"backup vm db --to {share} --new");
        await bench.RunAsync("delete vm db");
        await bench.RestartWithoutStoragesAsync();
        await bench.RestartWithStorageAsync("fast");

        string warnings = (await bench.RunAsync($"restore vm db --from {share}")).Stderr;

        Assert.Contains($"disk '{lost}' of VM 'db' is in storage 'default', because its node has no storage 'slow'", warnings);
        Assert.Equal(expected, await PlacesAsync(bench, "db"));
        Assert.Equal(["data first", "disk0 first"], await bench.TextsAsync("db"));
    }

    [Fact]
    public async Task A_stopped_VM_moves_there_and_back_with_its_snapshots_and_its_chain_of_backups()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db");
        await bench.RunAsync("attach disk db --size 8M --name data");
        Assert.Contains("must be stopped", (await bench.TryAsync("move vm db --storage fast")).Stderr, StringComparison.Ordinal);
        await bench.RunAsync("stop vm db --force");
        await bench.WriteAsync("db", "first");
        await bench.RunAsync("snapshot vm db --name one");
        await bench.WriteAsync("db", "second");
        await bench.RunAsync($"backup vm db --to {share} --new");
        string snapshots = (await bench.RunAsync("get snapshots -o json")).Stdout;

        foreach (string storage in (string[])["fast", "default", "fast"])
        {
            await bench.RunAsync($"move vm db --storage {storage}");
            Assert.Equal([$"data {storage}", $"disk0 {storage}"], await PlacesAsync(bench, "db"));
            Assert.Equal(["data second", "disk0 second"], await bench.TextsAsync("db"));
        }

        IEnumerable<string?> left = Directory.GetFiles($"{bench.Directories.Data}/vms/db", "*.raw*").Select(Path.GetFileName);
        Assert.Equal(["snapshot-one.data.raw"], left);
        Assert.Equal(snapshots, (await bench.RunAsync("get snapshots -o json")).Stdout);
        Assert.Contains("based on", (await bench.RunAsync($"backup vm db --to {share}")).Stdout, StringComparison.Ordinal);
        await bench.RunAsync("rollback vm db/one");
        Assert.Equal(["data first", "disk0 first"], await bench.TextsAsync("db"));
        await bench.RunAsync("start vm db");
        await bench.IsAsync("db", "Running");
    }

    [Fact]
    public async Task Nothing_is_written_in_place_of_a_storage_that_is_not_mounted_or_not_configured()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        (string share, string fast) = (Directory.CreateDirectory(bench.PathOf("share")).FullName, bench.PathOf("fast"));
        await bench.CreateAsync("db", "--stopped --storage fast");
        await bench.RunAsync($"backup vm db --to {share} --new");
        Directory.Move(fast, fast + "-drive");
        Directory.CreateDirectory(fast);
        Assert.Contains("not mounted", (await bench.TryAsync($"set vm db --iso {bench.Image}")).Stderr, StringComparison.Ordinal);

        await bench.RestartWithoutStoragesAsync();
        foreach (string command in (string[])
            [$"set vm db --iso {bench.Image}", $"backup vm db --to {share}", $"restore vm db --from {share} --replace --force"])
        {
            Assert.Contains("no storage 'fast'", (await bench.TryAsync(command)).Stderr, StringComparison.Ordinal);
        }

        Assert.False(Directory.Exists(bench.Directories.In("fast", "db").Directory));
        Assert.Contains("stay in storage 'fast'", (await bench.RunAsync("delete vm db --keep-disk")).ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_status_names_a_VM_in_a_storage_whose_record_is_lost()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        VmFiles lost = bench.Directories.In("fast", "lost");
        Directory.CreateDirectory(lost.Directory);
        File.Copy(bench.Image, lost.Disk);
        new DiskLabel(new string('1', 32), DateTimeOffset.UnixEpoch).Write(lost.Label);

        await Until.SeenAsync("the status names the directory", async () =>
            (await bench.TryAsync("status -o wide")).Stdout is var text && text.Contains(lost.Directory, StringComparison.Ordinal)
                ? null
                : text);
    }

    [Fact]
    public async Task A_restored_disk_gets_the_storage_of_its_VM_and_the_clone_of_a_snapshot_keeps_the_usual_directory()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db", "--stopped --storage fast");
        await bench.RunAsync("attach disk db --size 8M --name logs --storage default");
        await bench.RunAsync("snapshot vm db --name one");
        await bench.RunAsync($"backup vm db --to {share} --new");

        await bench.RunAsync("clone vm db/one twin --stopped");
        await bench.RunAsync($"restore disk db --from {share}");

        Assert.Equal(["disk0 fast", "logs default"], await PlacesAsync(bench, "twin"));
        Assert.Equal(["fast", "fast"], (await bench.DisksAsync("db")).Where(d => d.Name != "logs").Select(d => d.StorageName));
    }

    [Fact]
    public async Task A_move_checks_the_space_for_the_data_disks_first_and_names_those_that_stay()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        await using SmallDrive drive = await SmallDrive.MountAsync(bench.PathOf("fast"));
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 32M --name data");
        await bench.RunAsync("snapshot vm db --name one");
        string data = (await bench.DisksAsync("db"))[0].Path;
        Assert.Contains("to storage fast", (await bench.RunAsync("move vm db --storage fast --dry-run")).Stdout, StringComparison.Ordinal);
        await File.WriteAllBytesAsync(data, [.. Enumerable.Repeat((byte)1, 32 << 20)]);

        Assert.Contains("not enough disk space", (await bench.TryAsync("move vm db --storage fast")).Stderr, StringComparison.Ordinal);
        Assert.Equal(["data default", "disk0 default"], await PlacesAsync(bench, "db"));

        await bench.RunAsync("rollback vm db/one");
        Assert.Contains("'db/one' keeps its data", (await bench.RunAsync("move vm db --storage fast")).Stderr, StringComparison.Ordinal);
        await bench.RunAsync("move disk db data --storage default");
        string repeated = (await bench.RunAsync("move vm db --storage fast")).Stderr;
        Assert.Contains("kctl move disk db data --storage fast", repeated, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_rollback_names_the_storage_in_which_a_failover_has_left_its_snapshot()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        await using SmallDrive drive = await SmallDrive.MountAsync(bench.PathOf("fast"));
        await bench.CreateAsync("db", "--stopped");
        VmRecord vm = bench.Services.GetRequiredService<VmTable>().Current.Current.Find("db")!;
        VmFiles left = LeftFolder.Of(vm with { Storage = "fast" }, bench.Directories).Files;
        Directory.CreateDirectory(left.Directory);
        File.Copy(bench.Image, new SnapshotFiles(left, "old").Disk);
        Directory.CreateDirectory(bench.Directories.In(storage: null, left.Name).Directory);

        string refusal = (await bench.TryAsync("rollback vm db/old")).Stderr;
        Assert.Contains("Next: kctl move vm db --storage fast", refusal, StringComparison.Ordinal);
        await bench.RunAsync("move vm db --storage fast");
        await bench.RunAsync("rollback vm db/old");
    }

    [Fact]
    public async Task A_deletion_names_no_detached_disk_for_one_that_was_read_in_a_backup()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db", "--stopped --storage fast");
        await bench.RunAsync($"backup vm db --to {share} --new");
        await bench.RunAsync($"restore disk db --from {share} --read-only");

        Assert.DoesNotContain("Detached disk", (await bench.RunAsync("delete vm db")).Stdout, StringComparison.Ordinal);
        Assert.Empty(await bench.DisksAsync(null));
    }

    private static async Task<IEnumerable<string>> PlacesAsync(VmBench bench, string vm)
    {
        DiskInfo[] disks = [.. await bench.DisksAsync(vm)];
        Assert.All(disks, d => Assert.StartsWith(d.StorageName is null ? bench.Directories.Data : bench.PathOf("fast"), d.Path));
        return disks.Select(disk => $"{disk.Name} {disk.StorageName ?? "default"}");
    }

    /// <summary>A file system of its own, with 16 MiB.</summary>
    private sealed class SmallDrive(string directory) : IAsyncDisposable
    {
        public static async Task<SmallDrive> MountAsync(string directory)
        {
            await Command.OutputAsync("mount", "-t", "tmpfs", "-o", "size=16m", "kcore-test", directory);
            return new SmallDrive(directory);
        }

        public async ValueTask DisposeAsync() => await Command.OutputAsync("umount", "--lazy", directory);
    }
}
