using System.Globalization;
using Kcore.TestKit.Imports;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Vms;

/// <summary>Compares the peak memory of a small and a large import. The backup has two disks without holes, and comes through standard input.</summary>
internal static class Import
{
    public static async Task RunAsync(int gibibytes)
    {
        await using NodeLan lan = await NodeLan.CreateAsync(1);
        LanNode node = lan.Nodes[0];
        node.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromMinutes(2));
        (await node.KctlAsync("create", "network", "br0", "--type", "vxlan", "--gateway-ip", "10.90.0.1", "--wait")).OrThrow();
        string pipe = Path.Combine(lan.Directory, "backup");
        await Command.OutputAsync("mkfifo", [pipe]);
        Console.WriteLine($"{"MiB of data",12} {"seconds",8} {"kctl",7} {"kcored",7} (peak MiB)");
        foreach (long mebibytes in (long[])[100, gibibytes * 1024L])
        {
            Task<CommandResult> import = Command.RunAsync(
                "sh",
                ["-c", """/usr/bin/time -f '%e %M' "$0" import vm - -o name <"$1" """, Binaries.Ctl, pipe],
                new Dictionary<string, string>(StringComparer.Ordinal) { ["KCORE_SOCKET"] = node.Socket },
                limit: TimeSpan.FromHours(1));
            Write(pipe, mebibytes << 19);
            string[] used = (await import).OrThrow().Stderr.Trim().Split(' ', '\n');
            string daemon = (await File.ReadAllLinesAsync($"/proc/{node.Pid}/status")).First(line => line.StartsWith("VmHWM", StringComparison.Ordinal));
            Console.WriteLine($"{mebibytes,12} {used[^2],8} {Mebibytes(used[^1]),7:0.0} {Mebibytes(daemon),7:0.0}");
            (await node.KctlAsync("delete", "vm", "db")).OrThrow();
        }
    }

    public static double Mebibytes(string kibibytes) => long.Parse(string.Concat(kibibytes.Where(char.IsAsciiDigit)), CultureInfo.InvariantCulture) / 1024.0;

    private static void Write(string pipe, long diskBytes)
    {
        byte[] cluster = new byte[VmaWriter.ClusterBytes];
        new Random(1).NextBytes(cluster);
        using var archive = new FileStream(pipe, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, cluster.Length);
        VmaWriter.Write(
            archive,
            Descriptions.Proxmox,
            [("drive-scsi1", diskBytes), ("drive-sata1", diskBytes)],
            from device in Enumerable.Range(0, 2) from number in Enumerable.Range(0, (int)(diskBytes / cluster.Length)) select (device, number, cluster));
    }
}
