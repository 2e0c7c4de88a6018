using System.Globalization;
using System.Text;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary><c>kctl move disk</c> under a real guest.</summary>
public sealed class MovingDiskTests(ITestOutputHelper output)
{
    /// <summary>The stride spreads the records over the disk, so that they land before and behind the position of the move.</summary>
    private const int DiskMiB = 16, BlockBytes = 4096, Blocks = (DiskMiB << 20) / BlockBytes, Stride = 1021;

    private static readonly TimeSpan Timeout = ProtectedCluster.WaitTimeout;

    /// <summary>Adds a line to <c>count</c> for each flushed record. After a failed write, <c>done</c> never appears.</summary>
    private static readonly string Writer = $"""
        disk=/dev/$(basename $(dirname $(grep -lx data /sys/block/*/serial)))
        test -b $disk
        yes | head -c {1 << 20} > /run/filler
        for at in $(seq 0 {DiskMiB - 1}); do dd if=/run/filler of=$disk bs=1M seek=$at conv=fsync; done
        : > /run/count
        (
          i=0
          while [ ! -e /run/stop ]; do
            echo "record $i." | dd of=$disk bs={BlockBytes} seek=$((i * {Stride} % {Blocks})) conv=sync,fsync
            echo >> /run/count
            i=$((i + 1))
            usleep 20000
          done
          : > /run/done
        ) > /dev/null 2>&1 &
        """;

    [Fact]
    public async Task A_writing_guest_loses_nothing_and_keeps_its_replica()
    {
        string tiny = await RequiresVms.TinyAsync();
        await OwnLan.OnAsync(3, output, async lan =>
        {
            (LanNode owner, LanNode holder) = (lan.Nodes[0], lan.Nodes[1]);
            TestVm vm = await CreateVmAsync(lan, tiny);
            await RunInAsync(vm, Writer);
            await WritesAsync(vm);

            (await owner.KctlAsync("move", "disk", vm.Name, "data", "--storage", "fast")).OrThrow();

            await ProtectedCluster.ProtectedAsync(owner, vm.Name);
            await WritesAsync(vm);
            await RunInAsync(vm, ": > /run/stop; until [ -e /run/done ]; do usleep 20000; done");
            int count = await CountAsync(vm);
            string moved = Assert.Single(FilesOfData(lan, owner));
            Assert.StartsWith(FastOf(lan, owner), moved, StringComparison.Ordinal);
            Assert.Empty(LostRecords(moved, count));
            Assert.Empty(LostRecords(Assert.Single(FilesOfData(lan, holder)), count));
            DiskReport all = (await holder.KctlAsync("get", "disks", "-o", "json")).OrThrow().Read(ApiJson.Default.DiskReport);
            Assert.Equal(["data Attached", "disk0 Attached"], all.Disks.Select(d => $"{d.Name} {d.State}").Order(StringComparer.Ordinal));
            output.WriteLine($"{count} records");

            (await owner.KctlAsync("attach", "disk", vm.Name, "--name", "thin", "--size", "64M")).OrThrow();
            await ProtectedCluster.ProtectedAsync(owner, vm.Name);
            (await owner.KctlAsync("move", "disk", vm.Name, "thin", "--storage", "fast")).OrThrow();
            string thin = Path.Combine(Path.GetDirectoryName(moved)!, "attached-thin.raw");
            Assert.InRange(int.Parse(await Command.OutputAsync("stat", "--format=%b", thin), CultureInfo.InvariantCulture), 0, 2048);
        });
    }

    private static string FastOf(NodeLan lan, LanNode node) => Path.Combine(lan.Directory, $"fast-{node.Name}");

    private static string[] FilesOfData(NodeLan lan, LanNode node) =>
    [
        .. Directory.GetFiles(node.VmDirectory, "*data*.raw*", SearchOption.AllDirectories),
        .. Directory.GetFiles(FastOf(lan, node), "*data*.raw*", SearchOption.AllDirectories),
    ];

    /// <summary>A later round over the disk overwrites the records of the one before.</summary>
    private static int[] LostRecords(string file, int count)
    {
        using var disk = new FileStream(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        byte[] content = new byte[Blocks * BlockBytes];
        disk.ReadExactly(content);
        bool IsLost(int i) => !content.AsSpan(i * Stride % Blocks * BlockBytes).StartsWith(Encoding.ASCII.GetBytes($"record {i}."));
        return [.. Enumerable.Range(0, count).TakeLast(Blocks).Where(IsLost)];
    }

    private static async Task<TestVm> CreateVmAsync(NodeLan lan, string image)
    {
        foreach (LanNode node in lan.Nodes)
        {
            string fast = Directory.CreateDirectory(FastOf(lan, node)).FullName;

            // With the limit, the guest writes many records during the move.
            node.Start(VmNodes.BiosSettings with
            {
                Variables = VmNodes.BiosSettings.Variables.Add("KCORE_STORAGE__FAST", fast).Add("KCORE_VMS__COPYLIMIT", "8M"),
            });
        }

        LanNode owner = lan.Nodes[0];
        await FaultCourse.VotersAsync(lan, 3);
        (await owner.KctlAsync("create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.92.0.1", "--wait")).OrThrow();
        TestVm vm = await TestVm.CreateAsync(owner, "db", "private", image, "--firmware", "bios", "--copy-on", lan.Nodes[1].Name);
        await vm.BootedAsync();
        (await owner.KctlAsync("attach", "disk", vm.Name, "--name", "data", "--size", $"{DiskMiB}M")).OrThrow();
        await RunInAsync(vm, "until grep -qx data /sys/block/*/serial; do usleep 20000; done");
        await ProtectedCluster.ProtectedAsync(owner, vm.Name);
        return vm;
    }

    private static async Task WritesAsync(TestVm vm)
    {
        int wanted = await CountAsync(vm) + 10;
        await Until.SeenAsync(Timeout, "the guest writes", async () => await CountAsync(vm) >= wanted ? null : "too few records");
    }

    private static async Task<int> CountAsync(TestVm vm) =>
        int.Parse(await RunInAsync(vm, "wc -l < /run/count"), CultureInfo.InvariantCulture);

    private static async Task<string> RunInAsync(TestVm vm, string script) => (await Netns.ExecAsync(
        vm.Node.Namespace, "curl", "--silent", "--fail-with-body", "--noproxy", "*", "--max-time", "60",
        "--data-binary", script, $"http://{vm.Address}/cgi-bin/run")).OrThrow().Stdout;
}
