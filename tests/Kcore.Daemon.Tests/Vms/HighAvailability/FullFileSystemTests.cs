using System.Net.Sockets;
using System.Text;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Seed;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>The files of protected VMs on a small file system.</summary>
public sealed class FullFileSystemTests : IAsyncLifetime
{
    private const int Size = 20 << 20;

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-full-").FullName;
    private bool _isMounted;

    public async ValueTask InitializeAsync() =>
        _isMounted = (await Command.RunAsync("mount", ["-t", "tmpfs", "-o", $"size={Size}", "tmpfs", _directory])).ExitCode == 0;

    public async ValueTask DisposeAsync()
    {
        await (_isMounted ? Command.OutputAsync("umount", "--lazy", _directory) : Task.CompletedTask);
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public void The_files_for_the_first_start_after_a_failover_need_no_further_space()
    {
        Assert.SkipUnless(_isMounted, "mounting a small file system needs root");
        var files = new VmFiles(_directory, _directory);
        var seed = SeedText.For("db", "test", [], [], null);
        SeedImage.Reserve(files.Seed);
        VmStart.Reserve(files.Start);

        Fill();
        SeedImage.Write(files.Seed, seed);
        SparedFile.Write(files.Start, "{}"u8.ToArray());

        Assert.Equal(SeedImage.Encode(seed), File.ReadAllBytes(files.Seed));
        Assert.Equal("{}", File.ReadAllText(files.Start));
    }

    [Fact]
    public void A_file_with_a_spare_can_be_replaced_again_and_again()
    {
        Assert.SkipUnless(_isMounted, "mounting a small file system needs root");
        string path = Path.Combine(_directory, "start.json"), plain = Path.Combine(_directory, "disks.json");
        SparedFile.Write(path, "{}"u8.ToArray());
        File.WriteAllText(plain, "{}");

        foreach (int length in (int[])[900, 3, 500, 1])
        {
            Fill();
            string content = new('7', length);
            SparedFile.Write(path, Encoding.UTF8.GetBytes(content));
            Assert.Equal(content, Encoding.UTF8.GetString(SparedFile.Read(path)));
        }

        Assert.Throws<IOException>(() => SparedFile.Write(plain, "[]"u8.ToArray()));
        Assert.Equal("{}", File.ReadAllText(plain));
    }

    [Fact]
    public void A_protected_VM_can_begin_a_new_epoch()
    {
        Assert.SkipUnless(_isMounted, "mounting a small file system needs root");
        VmRecord vm = VmSample.Record with { Protection = new VmProtection(null, 1) };
        var directories = new VmDirectories(_directory, _directory);
        Directory.CreateDirectory(Path.GetDirectoryName(directories.Of(vm.Name).Label)!);
        var labels = new DiskLabels(directories);
        DiskHistory before = labels.Own(vm);
        Fill();

        DiskHistory after = labels.Own(vm, history => history.NextEpoch());

        Assert.NotEqual(before.Last, after.Last);
        Assert.Equal(after.Last, labels.Of(vm)?.History?.Last);
    }

    [Fact]
    public async Task A_replica_stops_growing_before_it_takes_the_space_of_guests()
    {
        Assert.SkipUnless(_isMounted, "mounting a small file system needs root");
        var disk = new Disk(VmDisk.ForBoot(2 * Size), Path.Combine(_directory, "disk0.raw"));
        await using (FileStream file = File.Create(disk.Path))
        {
            file.SetLength(disk.Spec.Bytes);
        }

        (Socket near, Socket far) = await SocketPair.OpenAsync(_directory, default);
        await using NetworkStream stream = new(near, ownsSocket: true);
        Task serving = ServeAsync();
        ReplicationClient client = await ReplicationClient.ConnectAsync(stream, default);
        await Assert.ThrowsAnyAsync<IOException>(async () =>
        {
            for (long at = 0; at < client.Bytes; at += 1 << 20)
            {
                await client.WriteAsync(at, new byte[1 << 20], default);
            }
        });

        Assert.True(DiskSpace.IsFull(await Assert.ThrowsAsync<IOException>(() => serving)));
        Assert.InRange(new DriveInfo(_directory).AvailableFreeSpace, DiskSpace.ForGuests(_directory) / 2, DiskSpace.ForGuests(_directory));

        async Task ServeAsync()
        {
            await using NetworkStream server = new(far, ownsSocket: true);
            await new ReplicaFile(disk, change => change(DiskLabel.Of(VmSample.Record))) { LeavesSpace = true }.ServeAsync(server, default);
        }
    }

    private void Fill()
    {
        using var ballast = new FileStream(Path.Combine(_directory, "ballast"), FileMode.Append, FileAccess.Write, FileShare.None, bufferSize: 0);
        Assert.Throws<IOException>(() => ballast.Write(new byte[Size]));
    }
}
