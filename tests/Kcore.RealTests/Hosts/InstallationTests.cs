namespace Kcore.RealTests.Hosts;

public sealed class InstallationTests(RealCluster cluster, ITestOutputHelper output) : RealTest(cluster, output)
{
    [Fact]
    public async Task Hosts_with_Debian_12_and_13_form_a_cluster_without_problems()
    {
        Assert.StartsWith("6.1.", await H1.RunAsync("uname -r"), StringComparison.Ordinal);
        Assert.StartsWith("6.12.", await H2.RunAsync("uname -r"), StringComparison.Ordinal);
        await Cluster.HealthyAsync();
        foreach (RealHost host in Cluster.Hosts)
        {
            Assert.Equal("3", await host.RunAsync("kctl status -o json | jq '[.members[] | select(.status == \"alive\")] | length'"));
            await host.UntilAsync("kctl doctor");
        }
    }
}
