using System.Net.Sockets;
using System.Text;
using Kcore.Contracts;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The commands that attach, enlarge, detach and delete disks.</summary>
public sealed class DiskCommandTests
{
    [Theory]
    [InlineData("")]
    [InlineData("--stopped")]
    public async Task Disks_are_attached_and_enlarged_but_never_shrunk(string state)
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", state);

        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.RunAsync("set disk db data --size 12M");
        await bench.RunAsync("set vm db --disk 24M");

        Assert.NotEqual(0, (await bench.TryAsync("set disk db data --size 8M")).ExitCode);
        Assert.NotEqual(0, (await bench.TryAsync("set vm db --disk 16M")).ExitCode);
        Assert.Equal((12 << 20, 24 << 20), await SizesAsync(bench));
    }

    [Fact]
    public async Task New_sizes_are_rounded_up_and_their_manifest_is_no_change()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string manifest = bench.PathOf("db.yaml");
        foreach (int kibibytes in (int[])[8193, 9001])
        {
            await File.WriteAllTextAsync(manifest, $$"""
                kind: VM
                metadata: {name: db}
                spec:
                  cpu: 1
                  memoryBytes: 160M
                  firmware: bios
                  storageSizeBytes: {{kibibytes}}K
                  nics: [{network: {{VmBench.Network}}}]
                  disks: [{image: {{bench.Image}}}, {name: data, sizeBytes: {{kibibytes}}K}]
                """);
            await bench.RunAsync($"apply -f {manifest}");

            await bench.IsAsync("db", "Running");
            Assert.Equal(((kibibytes + 3) << 10, (kibibytes + 3) << 10), await SizesAsync(bench));
            Assert.Contains("unchanged", (await bench.RunAsync($"apply -f {manifest} --dry-run")).Stdout, StringComparison.Ordinal);
            Assert.Contains("unchanged", (await bench.RunAsync($"apply -f {manifest}")).Stdout, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task An_existing_disk_that_ends_within_a_sector_keeps_its_size_and_works()
    {
        const int Odd = (8 << 20) + 512;
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db");
        byte[] content = new byte[Odd];
        new Random(1).NextBytes(content.AsSpan(^100_000));
        await File.WriteAllBytesAsync(Path.Combine(bench.Directories.Kept, "odd.raw"), content);

        await bench.RunAsync("attach disk db --from odd --name data");
        Assert.Equal("Attached", (await bench.DisksAsync("db"))[0].State);
        await bench.RunAsync("restart vm db --force");
        Assert.Equal((Odd, 16 << 20), await SizesAsync(bench));

        await bench.RunAsync("snapshot vm db --name odd");
        await bench.RunAsync("set disk db data --size 8193K");
        Assert.Equal((8196 << 10, 16 << 20), await SizesAsync(bench));
        await bench.RunAsync("snapshot vm db --name rounded");

        await bench.RunAsync("stop vm db --force");
        await bench.RunAsync("rollback vm db/odd");
        await bench.RunAsync("start vm db");
        Assert.Equal(content, await File.ReadAllBytesAsync((await bench.DisksAsync("db"))[0].Path));
    }

    [Fact]
    public async Task A_data_disk_outlives_its_VM_and_serves_another_one_until_it_is_deleted_by_name()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.WriteAsync("db", "precious");
        await bench.RunAsync("start vm db");

        Assert.Contains("db-data", (await bench.RunAsync("delete vm db --force")).Stdout, StringComparison.Ordinal);
        Assert.Equal(["data precious"], await bench.TextsAsync(null));

        await bench.CreateAsync("heir", "--stopped");
        await bench.RunAsync("attach disk heir --from db-data --name data");
        Assert.Equal(["data precious", ""], await bench.TextsAsync("heir"));
        Assert.Empty(await bench.DisksAsync(null));

        await bench.RunAsync("detach disk heir data");
        DiskInfo kept = Assert.Single(await bench.DisksAsync(null));
        Assert.Equal(("heir-data", "data precious"), (kept.Name, DiskText.In(kept.Path)));
        await bench.RunAsync("delete disk heir-data");
        Assert.False(File.Exists(kept.Path));
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task No_disk_is_enlarged_while_a_backup_reads_it()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db");
        await bench.RunAsync("attach disk db --size 8M --name data");
        string[] resizes = ["set vm db --disk 32M", "set disk db data --size 32M"];

        // The open connection holds the moment of the disks, as a slow backup does.
        using (Socket backup = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified))
        {
            await backup.ConnectAsync(new UnixDomainSocketEndPoint(bench.Socket));
            await backup.SendAsync(
                "GET /v1/vms/db/disk?moment=0123abcd&disks=data HTTP/1.1\r\nHost: kcored\r\nConnection: Upgrade\r\nUpgrade: nbd\r\n\r\n"u8.ToArray());
            byte[] answer = new byte[4096];
            Assert.StartsWith("HTTP/1.1 101", Encoding.ASCII.GetString(answer, 0, await backup.ReceiveAsync(answer)), StringComparison.Ordinal);

            Assert.All(
                await Task.WhenAll(resizes.Select(bench.TryAsync)),
                refused => Assert.Contains("cannot be resized while they are read", refused.Stderr, StringComparison.Ordinal));
            Assert.Equal((8 << 20, VmBench.DiskBytes), await SizesAsync(bench));
        }

        foreach (string resize in resizes)
        {
            await Until.SeenAsync(resize, async () => await bench.TryAsync(resize) is { ExitCode: not 0 } refused ? refused.ToString() : null);
        }

        Assert.Equal((32 << 20, 32 << 20), await SizesAsync(bench));
    }

    private static async Task<(long Data, long Boot)> SizesAsync(VmBench bench)
    {
        long[] sizes = [.. (await bench.DisksAsync("db")).Select(d => new FileInfo(d.Path).Length)];
        return (sizes[0], sizes[1]);
    }
}
