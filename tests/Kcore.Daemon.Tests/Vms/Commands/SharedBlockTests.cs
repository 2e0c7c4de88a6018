using Kcore.Contracts;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>Snapshots and clones on XFS, while a guest writes.</summary>
public sealed class SharedBlockTests
{
    private const int Pieces = 24, PieceBytes = 4 << 20;

    [Trait("Category", "long")]
    [Fact]
    public async Task A_copy_shares_its_blocks_and_has_the_disk_of_one_moment()
    {
        await using VmBench bench = await VmBench.StartAsync(storage: "xfs");
        string root = bench.PathOf("xfs"), drive = bench.PathOf("drive");
        await Command.OutputAsync("truncate", "--size", "8G", drive);
        await Command.OutputAsync("mkfs.xfs", "-q", drive);
        Assert.SkipWhen((await Command.RunAsync("mount", ["-o", "loop", drive, root])).ExitCode != 0, "needs loop devices and XFS");
        try
        {
            await bench.CreateAsync("db");
            await bench.RunAsync($"attach disk db --size {Pieces * PieceBytes >> 20}M --name data --storage xfs");
            await bench.InGuestAsync("db", "data", $"write -P 1 0 {Pieces * PieceBytes}");
            long free = new DriveInfo(root).AvailableFreeSpace;
            using var stop = new CancellationTokenSource();
            Task writing = WriteInOrderAsync(bench, stop.Token);

            await bench.RunAsync("snapshot vm db --name one");
            await bench.RunAsync("clone vm db twin --stopped");
            await bench.RunAsync("clone vm db/one old --stopped");
            await stop.CancelAsync();
            await writing;

            foreach (string vm in (string[])["twin", "old"])
            {
                AssertOneMoment((await bench.DisksAsync(vm))[0]);
            }

            Assert.InRange(free - new DriveInfo(root).AvailableFreeSpace, long.MinValue, Pieces * PieceBytes / 2);
        }
        finally
        {
            await Command.OutputAsync("umount", "--lazy", root);
        }
    }

    /// <summary>Writes numbered rounds over all pieces. A copy of several moments has a later round behind an earlier one.</summary>
    private static async Task WriteInOrderAsync(VmBench bench, CancellationToken token)
    {
        using QmpConnection qemu = await QmpConnection.OpenAsync(Path.Combine(bench.Directories.Of("db").Sockets, "power"));
        for (int write = 0; !token.IsCancellationRequested; write++)
        {
            await GuestWrites.RunAsync(qemu, "data", $"write -P {(2 + (write / Pieces)) % 256} {write % Pieces * PieceBytes} 4k");
        }
    }

    private static void AssertOneMoment(DiskInfo disk)
    {
        byte[] content = File.ReadAllBytes(disk.Path);
        int[] behind = [.. Enumerable.Range(0, Pieces).Select(piece => (byte)(content[0] - content[piece * PieceBytes]))];
        Assert.Equal(behind.Order(), behind);
        Assert.InRange(behind[^1], 0, 1);
        Assert.All(Enumerable.Range(0, Pieces), piece => Assert.Equal(1, content[((piece + 1) * PieceBytes) - 1]));
    }
}
