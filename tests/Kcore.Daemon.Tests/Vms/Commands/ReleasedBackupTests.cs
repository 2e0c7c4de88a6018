using System.Security.Cryptography;
using System.Text;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The directories of backups that released versions have written (<c>Storage/Released/README.md</c>).</summary>
[Trait("Category", "long")]
public sealed class ReleasedBackupTests
{
    private const string Vm = "off-1";
    private const int DiskBytes = 4 << 20;

    [Theory]
    [InlineData("d4ee113", 2)]
    [InlineData("18e2f6a", 2)]
    [InlineData("b4e8cc8", 3)]
    [InlineData("d423c01", 3)]
    [InlineData("8febbfe", 3)]
    public async Task A_new_cluster_checks_restores_and_continues_the_backups(string version, int count)
    {
        await using VmBench bench = await VmBench.StartAsync();
        string archive = Path.Combine(Repository.Root, $"tests/Kcore.Daemon.Tests/Persistence/Released/{version}.tar.xz"), share = bench.PathOf("backup");
        await Command.OutputAsync("tar", "-xJf", archive, "-C", bench.PathOf(""), "backup");

        // The backups bring their own network of this name.
        await bench.RunAsync($"delete network {VmBench.Network}");
        SingleBackup[] released = await ReadAsync(bench, $"list --from {share}");
        Assert.Equal(count, released.Length);
        Assert.All(await ReadAsync(bench, $"check --from {share}"), backup => Assert.Null(backup.Damage));

        await bench.RunAsync($"restore vm --all --from {share}");
        Assert.Equal("10.250.0.11", (await bench.DescribeAsync(Vm)).Summary.Address);
        Assert.Equal([DiskWith(), DiskWith("FIRST", "SECOND")], await ContentAsync(bench, Vm));

        foreach (string word in (string[])["merged", "kept"])
        {
            await bench.WriteAsync(Vm, word);
            string made = (await bench.RunAsync($"backup vm {Vm} --to {share} --keep-last 1 -o json")).Stdout;
            Assert.Matches("\"basedOn\": ?\"", made);
        }

        // The released backups belong to no series, so only the first new one is merged.
        SingleBackup[] all = await ReadAsync(bench, $"check --from {share}");
        Assert.Equal(released.Select(backup => backup.Name), all.SkipLast(1).Select(backup => backup.Name));
        await bench.RunAsync($"restore vm {Vm} --from {share} --as latest");
        Assert.Equal(await ContentAsync(bench, Vm), await ContentAsync(bench, "latest"));
        await bench.RunAsync($"restore vm {Vm} --from {share} --backup {released[0].Name} --as oldest");
        Assert.Equal([DiskWith(), DiskWith("FIRST")], await ContentAsync(bench, "oldest"));
    }

    [Fact]
    public async Task A_new_cluster_restores_and_continues_the_offsite_copy()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string archive = Path.Combine(Repository.Root, "tests/Kcore.Daemon.Tests/Persistence/Released/b4e8cc8.tar.xz");
        await Command.OutputAsync("tar", "-xJf", archive, "-C", bench.PathOf(""), "offsite", "offsite.password");
        string offsite = $"local:{bench.PathOf("offsite")} --password-file {bench.PathOf("offsite.password")}";
        await bench.RunAsync($"delete network {VmBench.Network}");

        await bench.RunAsync($"restore vm --all --from {offsite}");
        Assert.Equal([DiskWith(), DiskWith("FIRST", "SECOND")], await ContentAsync(bench, Vm));

        // The series of the released snapshot is not known, so it stays.
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.WriteAsync(Vm, "continued");
        await bench.RunAsync($"backup vm {Vm} --to {share} --new --copy-to {offsite} --copy-keep-days 1");
        Assert.Equal(2, Directory.GetFiles(bench.PathOf("offsite/snapshots")).Length);

        SingleBackup[] all = await ReadAsync(bench, $"list --from {offsite}");
        Assert.Equal(4, all.Length);
        await bench.RunAsync($"restore vm {Vm} --from {offsite} --as latest");
        Assert.Equal(await ContentAsync(bench, Vm), await ContentAsync(bench, "latest"));
        await bench.RunAsync($"restore vm {Vm} --from {offsite} --backup {all[0].Name} --as oldest");
        Assert.Equal([DiskWith(), DiskWith("FIRST")], await ContentAsync(bench, "oldest"));
    }

    /// <summary>Returns the checksum of a disk that has each word in the block with the number of its length.</summary>
    private static string DiskWith(params string[] words)
    {
        byte[] disk = new byte[DiskBytes];
        Array.ForEach(words, word => Encoding.ASCII.GetBytes(word).CopyTo(disk, word.Length << 16));
        return SumOf(disk);
    }

    /// <summary>Returns the checksums of the data disk and the boot disk.</summary>
    private static async Task<string[]> ContentAsync(VmBench bench, string vm) =>
        [.. (await bench.DisksAsync(vm)).Select(disk => SumOf(File.ReadAllBytes(disk.Path)))];

    private static string SumOf(byte[] disk) => Convert.ToHexString(SHA256.HashData(disk));

    private static async Task<SingleBackup[]> ReadAsync(VmBench bench, string command) =>
        [.. (await bench.RunAsync($"backup {command} -o json")).Read(ApiJson.Default.ImmutableArraySingleBackup)];
}
