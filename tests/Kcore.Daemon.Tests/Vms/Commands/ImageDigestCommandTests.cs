using System.Security.Cryptography;

namespace Kcore.Daemon.Tests.Vms.Commands;

public sealed class ImageDigestCommandTests
{
    [Fact]
    public async Task A_VM_keeps_the_SHA_512_of_its_URL_so_its_manifest_still_fits_after_a_restart_and_a_restore()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string digest = Convert.ToHexStringLower(SHA512.HashData(await File.ReadAllBytesAsync(bench.Image)));
        string file = bench.PathOf("vm.yaml"), backups = Directory.CreateDirectory(bench.PathOf("backups")).FullName;

        // The cache learns the second digest of its image, so the URL needs no server.
        await bench.RunAsync($"pull image {bench.Image}");
        await bench.RunAsync($"pull image {bench.Image} --image-digest sha512:{digest}");
        await bench.RunAsync($"{VmBench.CreateWords("web", "https://127.0.0.1:1/a.raw")} --disk 16M --stopped --image-digest {digest}");
        await bench.RestartAsync();
        string manifest = (await bench.RunAsync("get vm web -o yaml")).Stdout;
        await File.WriteAllTextAsync(file, manifest);
        await bench.RunAsync($"backup vm web --to {backups} --new");
        await bench.RunAsync("delete vm web");
        await bench.RunAsync($"restore vm web --from {backups}");

        await bench.RunAsync($"apply -f {file}");
        await File.WriteAllTextAsync(file, manifest.Replace(digest, new string('a', 128), StringComparison.Ordinal));
        Assert.Contains("disks", (await bench.TryAsync($"apply -f {file}")).Stderr, StringComparison.Ordinal);
    }
}
