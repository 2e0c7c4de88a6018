using Kcore.Contracts;
using Kcore.Daemon.Vms.Disks;

namespace Kcore.Daemon.Tests.Vms.Commands;

public sealed class StorageSpaceTests
{
    private const long MiB = ByteSize.MiB;

    [Fact]
    public async Task Each_kind_of_file_counts_in_its_storage_and_the_suggested_command_deletes_the_largest_one()
    {
        await using VmBench bench = await VmBench.StartAsync("node-a", storage: "fast");
        await bench.CreateAsync("db", "--stopped");
        await AttachAsync(bench, "data", 3, "--storage fast");
        await bench.RunAsync("snapshot vm db --name before");
        await AttachAsync(bench, "old", 5, "--storage fast");
        await bench.RunAsync("detach disk db old");

        StorageSpace fast = await SpaceAsync(bench, "fast"), usual = await SpaceAsync(bench, StorageUsage.Default);

        Assert.Equal((3, 3, 5, 0, 0), InMebibytes(fast));
        Assert.Equal((0, 0), (usual.DetachedBytes, usual.ReplicaBytes));
        Assert.All([usual.ImageBytes, usual.DiskBytes, usual.SnapshotBytes], bytes => Assert.InRange(bytes, 1, MiB));
        Assert.InRange(fast.FreeBytes, 1, fast.SizeBytes);
        Assert.Matches(@"node-a +fast .* 3\.0 MiB", (await bench.RunAsync("get storage")).Stdout);

        SpaceAccount account = new(bench.Directories);
        foreach (string expected in (string[])["the detached disk 'db-old'", "snapshot 'before' of VM db"])
        {
            Dispensable largest = account.Largest("fast", "node-a")!;
            Assert.Equal(expected, largest.Text);
            await bench.RunAsync(largest.Next.Command["kctl ".Length..]);
        }

        Assert.Null(account.Largest("fast", "node-a"));
        Assert.Equal((3, 0, 0, 0, 0), InMebibytes(await SpaceAsync(bench, "fast")));
    }

    [Fact]
    public async Task A_new_node_shows_the_space_for_its_first_VM_but_not_that_of_a_missing_storage()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "fast");
        Directory.Delete(bench.PathOf("fast"), recursive: true);
        Assert.False(Directory.Exists(bench.Directories.Data));

        Assert.InRange((await SpaceAsync(bench, StorageUsage.Default)).FreeBytes, 1, long.MaxValue);
        Assert.Null(await SpaceAsync(bench, "fast"));
    }

    private static (long, long, long, long, long) InMebibytes(StorageSpace space) =>
        (space.DiskBytes / MiB, space.SnapshotBytes / MiB, space.DetachedBytes / MiB, space.ReplicaBytes, space.ImageBytes);

    private static async Task AttachAsync(VmBench bench, string name, int mebibytes, string flags)
    {
        await bench.RunAsync($"attach disk db --size {mebibytes}M --name {name} {flags}");
        string path = (await bench.DisksAsync("db")).Single(disk => disk.Name == name).Path;
        await File.WriteAllBytesAsync(path, [.. Enumerable.Repeat<byte>(1, (int)(mebibytes * MiB))]);
    }

    private static async Task<StorageSpace> SpaceAsync(VmBench bench, string storage) =>
        (await bench.RunAsync("get storage -o json")).Read(ApiJson.Default.StorageReport).Storages.Single(s => s.Name == storage).Space!;
}
