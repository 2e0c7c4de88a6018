using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using Microsoft.Win32.SafeHandles;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

[Trait("Category", "slow")]
[Collection(Alone.Name)]
public sealed class FirstReplicaTests(ITestOutputHelper output)
{
    /// <summary>The part of the disk in which the guest overwrites random blocks (<c>tests/guests/tiny/probe.c</c>).</summary>
    private const long LoadAt = 192 << 20, LoadBytes = 64 << 20;

    private const int BlockBytes = 4096;

    [Fact]
    public async Task The_first_replica_of_a_guest_that_writes_scattered_blocks_without_pause_completes()
    {
        string image = await RequiresVms.TinyAsync();
        await RunAsync(output, async c =>
        {
            Guest observer = await c.Lan.AttachAsync(c.C, Network, "observer");
            TestVm vm = await TestVm.CreateAsync(c.A, "db", Network, image, "--firmware", "bios", "--disk", "256M", "--stopped");
            Fragment(DiskOf(c.A, "db"));
            (await c.A.KctlAsync("start", "vm", "db")).OrThrow();
            await vm.ServesAsync(observer, WaitTimeout);
            using GuestWatch watch = await GuestWatch.StartAsync(observer.Namespace, vm.Address);
            long before = watch.Record;

            (await c.A.KctlAsync("set", "vm", "db", "--copy-on", c.B.Name)).OrThrow();
            TimeSpan took = await Until.SeenAsync(TimeSpan.FromMinutes(10), "db is protected", async () =>
            {
                VmCopyInfo? replica = (await c.A.VmAsync("db")).Copy;
                return replica is { IsComplete: true } ? null : $"{replica}";
            });

            long flushed = watch.Record;
            output.WriteLine($"the first replica took {took.TotalSeconds:0.0} s, and the guest flushed {flushed - before} records");
            Assert.True(flushed > before);
            Assert.Equal(0, watch.FailedWrites);
            await watch.ReportsAsync(WaitTimeout);
            await c.PowerOffAsync(c.A, "db");
            int differing = ReplicaFiles.Compare(FolderOn(c.A), FolderOn(c.B), watch.Record);
            Assert.InRange(differing, 0, ReplicaFiles.WritesInFlight);
        });
    }

    private static string FolderOn(LanNode node) => Path.GetDirectoryName(DiskOf(node, "db"))!;

    /// <summary>Writes every second block. This is the worst case, because each extent and each hole needs requests of its own.</summary>
    private static void Fragment(string disk)
    {
        byte[] block = new byte[BlockBytes];
        block[^1] = 1;
        using SafeFileHandle file = File.OpenHandle(disk, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        for (long at = LoadAt; at < LoadAt + LoadBytes; at += 2 * BlockBytes)
        {
            RandomAccess.Write(file, block, at);
        }
    }
}
