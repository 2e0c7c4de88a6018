using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>VMs that cannot be created or changed.</summary>
public sealed class RefusedCommandTests
{
    [Fact]
    public async Task A_path_without_an_image_is_refused_with_the_path_and_nothing_of_the_VM_remains()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string missing = bench.PathOf("missing.img");

        KctlResult refused = await bench.TryAsync(VmBench.CreateWords("lost", missing));

        Assert.True(refused.ExitCode == 3, refused.ToString());
        Assert.All(["Error: NotFound: ", missing, "Next: "], text => Assert.Contains(text, refused.Stderr, StringComparison.Ordinal));
        Assert.Equal("", (await bench.RunAsync("get vms -o name")).Stdout + (await bench.RunAsync("get nics -o name")).Stdout);
        Assert.False(Directory.Exists(bench.Directories.Of("lost").Directory) || Directory.Exists(bench.Directories.Of("lost").Sockets));
    }

    [Fact]
    public async Task A_refused_VM_leaves_the_disk_of_an_earlier_one_in_its_place()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("survivor", "--stopped");
        await bench.WriteAsync("survivor", "precious");
        string files = bench.Directories.Of("survivor").Directory, disk = bench.Directories.Of("survivor").Disk, saved = bench.PathOf("saved");
        await Until.SeenAsync("the first start is prepared", () => Task.FromResult(File.Exists(bench.Directories.Of("survivor").Start) ? null : "not yet"));

        // Only the files are left, as after a new installation of the host.
        await bench.RestartAsync(() => Dataplane.KernelLab.Run("cp", $"--archive --sparse=always {files} {saved}"));
        await bench.RunAsync("delete vm survivor");
        Directory.CreateDirectory(Path.GetDirectoryName(files)!);
        Directory.Move(saved, files);

        await SameRefusalAsync(bench, Manifest("survivor", "debain-12"));
        Assert.Equal("disk0 precious", DiskText.In(disk));

        // Some file systems support this size, and the VM then continues with the disk.
        await bench.TryAsync($"{VmBench.CreateWords("survivor", bench.Image)} --disk 20000 --stopped");
        Assert.Equal("disk0 precious", DiskText.In(disk));
    }

    [Fact]
    public async Task A_dry_run_refuses_what_the_real_run_refuses()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string address = (await bench.CreateAsync("web")).Summary.Address!;
        string yaml = (await bench.RunAsync("get vm web -o yaml")).Stdout;
        string[] manifests =
        [
            Manifest("outside", bench.Image, "192.0.2.7"),
            Manifest("second", bench.Image, address),
            Manifest("WEB", bench.Image),
            yaml.Replace($"network: {VmBench.Network}", "network: nowhere", StringComparison.Ordinal),
            yaml.Replace("  disks:\n", "  isos:\n    - image: /no/such.iso\n  disks:\n", StringComparison.Ordinal),
            yaml.Replace("  disks:\n", "  protect: true\n  copyOn: nobody\n  disks:\n", StringComparison.Ordinal),
        ];
        foreach (string manifest in manifests)
        {
            await SameRefusalAsync(bench, manifest);
        }
    }

    private static string Manifest(string name, string image, string ip = "null") => $$"""
        kind: VM
        metadata: {name: {{name}}}
        spec: {cpu: 1, memoryBytes: 192M, storageSizeBytes: 1G, nics: [{network: {{VmBench.Network}}, ip: {{ip}}}], disks: [{image: {{image}}}]}
        """;

    /// <summary>Checks that the daemon refuses a manifest in a dry run, and in the same way in a real one.</summary>
    private static async Task SameRefusalAsync(VmBench bench, string manifest)
    {
        string file = bench.PathOf("refused.yaml");
        await File.WriteAllTextAsync(file, manifest);
        KctlResult dry = await bench.TryAsync($"apply -f {file} --dry-run"), real = await bench.TryAsync($"apply -f {file}");
        Assert.True(dry.ExitCode != 0 && dry.ExitCode == real.ExitCode, $"{dry}\n{real}");
    }
}
