using System.Globalization;
using System.Text.RegularExpressions;
using Kcore.SystemTests.Lab;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>A file system on a thin volume accepts writes, and reports only at the flush that some blocks have no place.</summary>
public sealed partial class FailingDiskTests(ITestOutputHelper output)
{
    [Fact]
    public async Task A_VM_stays_on_its_node_if_the_target_cannot_flush_its_disk()
    {
        RequiresVms.Hypervisor();
        await OwnLan.OnAsync(2, output, async lan =>
        {
            (LanNode from, LanNode to) = (lan.Nodes[0], lan.Nodes[1]);
            string pool = Path.Combine(lan.Directory, "pool"), image = Path.Combine(lan.Directory, "data.img");
            try
            {
                await MountThinAsync(pool, to.VmDirectory);
                from.Start(VmNodes.BiosSettings);
                to.Start(VmNodes.BiosSettings);
                await NodeLan.OneClusterAsync(lan.Nodes, ProtectedCluster.WaitTimeout);
                (await from.KctlAsync("create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.93.0.1", "--wait")).OrThrow();
                await File.WriteAllTextAsync(image, new string('x', 160 << 20));
                await TestVm.CreateAsync(from, "db", "private", image, "--stopped");

                KctlResult move = await from.KctlAsync(["move", "vm", "db", "--to", to.Name], ProtectedCluster.WaitTimeout);

                Assert.Contains($"VM 'db' is still on node {from.Name}", move.Stderr, StringComparison.Ordinal);
                await Command.OutputAsync("cmp", "--bytes=160M", image, ProtectedCluster.DiskOf(from, "db"));
            }
            finally
            {
                await Command.RunAsync("umount", ["--lazy", to.VmDirectory, pool]);
            }
        });
    }

    /// <summary>Mounts a file system of 512 MiB in which 4 MiB of each large free area cannot be written.</summary>
    private static async Task MountThinAsync(string pool, string directory)
    {
        string volume = Path.Combine(pool, "volume");
        Directory.CreateDirectory(directory);
        await Command.OutputAsync("mount", "-t", "tmpfs", "-o", "size=520M", "pool", Directory.CreateDirectory(pool).FullName);
        await Command.OutputAsync("mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0", volume, "512M");
        await Command.OutputAsync("fallocate", "-l", "512M", volume);
        foreach (Match free in FreeBlocks().Matches(await Command.OutputAsync("dumpe2fs", volume)))
        {
            long first = long.Parse(free.Groups["first"].Value, CultureInfo.InvariantCulture);
            long last = long.Parse(free.Groups["last"].Value, CultureInfo.InvariantCulture);
            if (last - first > 16384)
            {
                await Command.OutputAsync(
                    "fallocate", "--punch-hole", "-o", ((first + last) / 2 * 4096).ToString(CultureInfo.InvariantCulture), "-l", "4M", volume);
            }
        }

        // This ends with an error when the pool is full.
        await Command.RunAsync("dd", ["if=/dev/zero", $"of={pool}/other", "bs=4k"]);
        await Command.OutputAsync("mount", "-o", "loop", volume, directory);
    }

    [GeneratedRegex(@"Free blocks: (?<first>\d+)-(?<last>\d+)", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex FreeBlocks();
}
