namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>Disks that backups and snapshots leave out.</summary>
public sealed class OmittedDiskTests
{
    [Fact]
    public async Task Each_backup_snapshot_restore_and_rollback_names_the_disk_and_none_changes_it()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name films");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.RunAsync("set disk db films --backup=no");
        await bench.WriteAsync("db", "first");
        await bench.RunAsync("start vm db");

        Assert.Contains("without disk films", (await bench.RunAsync("snapshot vm db --name one")).Stdout, StringComparison.Ordinal);
        Assert.Contains("without disk films", (await bench.RunAsync($"backup vm db --to {share} --new")).Stdout, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFileSystemEntries(share, "*films*", SearchOption.AllDirectories));
        await bench.RunAsync($"backup check --from {share}");
        await bench.RunAsync("stop vm db --force");

        foreach (string command in (string[])["rollback vm db/one", $"restore vm db --from {share} --replace"])
        {
            await bench.WriteAsync("db", "later");
            Assert.Contains("disk 'films'", (await bench.RunAsync(command)).Stderr, StringComparison.Ordinal);
            Assert.Equal(["data first", "disk0 first", "films later"], await bench.TextsAsync("db"));
        }

        string restored = (await bench.RunAsync($"restore vm db --from {share} --as new --stopped")).Stderr;
        Assert.Contains("disk 'films' of VM 'new' is empty", restored, StringComparison.Ordinal);
        Assert.Equal(["data first", "disk0 first", ""], await bench.TextsAsync("new"));
        await bench.RunAsync("clone vm db twin --stopped");
        Assert.Equal(["data first", "disk0 first", "films later"], await bench.TextsAsync("twin"));
        foreach (string vm in (string[])["db", "new", "twin"])
        {
            Assert.Equal([null, null, false], (await bench.DisksAsync(vm)).Select(disk => disk.Backup));
        }

        await bench.RunAsync("set disk db films --backup");
        await bench.RunAsync($"backup vm db --to {share}");
        await bench.RunAsync($"restore vm db --from {share} --as whole --stopped");
        Assert.Equal(["data first", "disk0 first", "films later"], await bench.TextsAsync("whole"));
    }

    [Fact]
    public async Task A_snapshot_or_backup_from_before_the_choice_sets_the_disk_back_only_if_it_is_lost()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name films");
        await bench.RunAsync("attach disk db --size 8M --name later");
        await bench.WriteAsync("db", "first");
        await bench.RunAsync("snapshot vm db --name one");
        await bench.RunAsync($"backup vm db --to {share} --new");
        await bench.RunAsync("set disk db films --backup=no");

        foreach (string command in (string[])["rollback vm db/one", $"restore vm db --from {share} --replace"])
        {
            await bench.WriteAsync("db", "second");
            Assert.Contains("disk 'films' has --backup=false", (await bench.RunAsync(command)).Stderr, StringComparison.Ordinal);
            Assert.Equal(["disk0 first", "films second", "later first"], await bench.TextsAsync("db"));
        }

        File.Delete((await bench.DisksAsync("db")).Single(disk => disk.Name == "films").Path!);
        await bench.RunAsync("rollback vm db/one");
        Assert.Equal(["disk0 first", "films first", "later first"], await bench.TextsAsync("db"));
    }

    [Fact]
    public async Task A_manifest_changes_the_choice_only_if_it_names_one()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string manifest = bench.PathOf("db.yaml");
        foreach ((string field, bool? expected) in ((string, bool?)[])[(", backup: false", false), ("", false), (", backup: true", null)])
        {
            await File.WriteAllTextAsync(manifest, $$"""
                kind: VM
                metadata: {name: db}
                spec:
                  memoryBytes: 160M
                  firmware: bios
                  desiredState: stopped
                  storageSizeBytes: 16M
                  nics: [{network: {{VmBench.Network}}}]
                  disks: [{image: {{bench.Image}}}, {name: data, sizeBytes: 8M{{field}}}]
                """);
            await bench.RunAsync($"apply -f {manifest}");

            Assert.Equal(expected, (await bench.DisksAsync("db"))[0].Backup);
            Assert.Contains("unchanged", (await bench.RunAsync($"apply -f {manifest}")).Stdout, StringComparison.Ordinal);
        }

        Assert.Contains("from which it boots", (await bench.TryAsync("set disk db disk0 --backup=false")).Stderr, StringComparison.Ordinal);
    }
}
