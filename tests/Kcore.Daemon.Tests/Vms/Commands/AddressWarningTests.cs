using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>A VM without cloud-init gets no address on an overlay without DHCP.</summary>
[Trait("Category", "long")]
public sealed class AddressWarningTests
{
    [Fact]
    public async Task Windows_gets_a_warning_whose_command_ends_it_and_a_cloud_image_gets_none()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.RunAsync("create network lan --type vxlan --gateway-ip 10.213.78.1 --wait");
        string manifest = bench.PathOf("win.yaml");
        Assert.Empty(Advice(await bench.RunAsync($"{VmBench.CreateWords("web", bench.Image)} --disk 16M --stopped")));

        string create = $"{VmBench.CreateWords("win", bench.Image)} --disk 16M --os windows";
        Assert.Equal(["set network private --dhcp"], Advice(await bench.RunAsync($"{create} --stopped")));
        Assert.Equal(["set network lan --dhcp"], Advice(await bench.RunAsync("attach nic --vm win --network lan")));
        await File.WriteAllTextAsync(manifest, (await bench.RunAsync("get vm win -o yaml")).Stdout);
        await bench.RunAsync("detach nic --vm win --network lan");

        await bench.RunAsync(Assert.Single(Advice(await bench.RunAsync($"apply -f {manifest} --dry-run"))));
        Assert.Empty(Advice(await bench.RunAsync($"apply -f {manifest}")));

        await bench.RunAsync("delete vm win");
        Assert.Equal(["set network private --dhcp"], Advice(await bench.RunAsync($"apply -f {manifest} --dry-run")));
    }

    /// <summary>Returns the commands in the warnings about addresses, without <c>kctl</c>.</summary>
    internal static string[] Advice(KctlResult result) =>
        [.. result.Stderr.Split('\n').Where(line => line.Contains("gets no address", StringComparison.Ordinal)).Select(line => line.Split("kctl ")[^1])];
}
