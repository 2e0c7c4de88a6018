namespace Kcore.RealTests.Hosts;

public sealed class Arm64Tests(RealCluster cluster, ITestOutputHelper output) : RealTest(cluster, output)
{
    /// <summary>Names the package that <c>./dev deb arm64</c> builds.</summary>
    private const string PackageVariable = "KCORE_ARM64_DEB";

    [Fact]
    public async Task An_arm64_host_joins_amd64_hosts_and_shares_their_overlays()
    {
        string? package = Environment.GetEnvironmentVariable(PackageVariable);
        Assert.SkipWhen(string.IsNullOrEmpty(package), $"needs {PackageVariable}; see docs/internals/testing.md");
        RealHost arm = new(Cluster.Lan, HostQemu.Arm64, await RealImage.PrepareArm64Async(), 4);
        await arm.CreateAsync();
        Assert.Equal("aarch64", await arm.RunAsync("uname -m"));
        await H1.ReceiveAsync(package, "arm64.deb");
        await ChangeAsync(arm, "true", "kctl node leave --force; systemctl stop kcored");

        await H1.RunAsync($"kctl node install --ssh root@{arm.Address} --package arm64.deb");

        await CreateNetworkAsync(arm, "secret", "--type vxlan --gateway-ip 10.251.0.1 --encryption wireguard");
        foreach (string network in (string[])["private", "secret"])
        {
            string other = await CreateGuestAsync(H1, $"amd-{network}", network);
            await CreateGuestAsync(arm, $"arm-{network}", network);
            await arm.UntilAsync($"ip netns exec arm-{network} ping -c 3 -W 5 -s 1300 {other}");
        }

        await arm.UntilAsync("kctl status");
        await Cluster.HealthyAsync();
    }
}
