using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Ui;

/// <summary>A drill in the browser: the host that serves the web UI loses its power.</summary>
public sealed class PowerCutPageTests(ITestOutputHelper output)
{
    [Trait("Category", "slow")]
    [Fact]
    public Task The_user_continues_on_another_node_reads_one_card_and_restores_the_VM_that_is_down() => ProtectedCluster.RunAsync(output, async cluster =>
    {
        Chromium.Require();
        (LanNode a, LanNode b) = (cluster.A, cluster.B);
        await cluster.CreateAsync("db");
        await TestVm.CreateAsync(a, "wiki", ProtectedCluster.Network, cluster.Image, "--firmware", "bios");
        string share = Directory.CreateDirectory(Path.Combine(cluster.Lan.Directory, "share")).FullName;
        (await b.KctlAsync("create", "schedule", "nightly", "--to", share, "--new", "--node", b.Name)).OrThrow();
        (await b.KctlAsync(["backup", "vm", "wiki", "--schedule", "nightly", "--wait"], ProtectedCluster.WaitTimeout)).OrThrow();
        await using Browser page = await WebCluster.EnterAsync(cluster.Lan);
        await page.SeesAsync("2 of 2", "#counts");

        // Another node must know the login before its node dies.
        string token = (string)page.Run("return localStorage.getItem('kcore-token')")!;
        await Until.SeenAsync("the second node knows the login", async () =>
            await Netns.ExecAsync(b.Namespace, "curl", "-fsSk", "--noproxy", "*", "--oauth2-bearer", token, $"{WebCluster.AddressOf(b)}v1/whoami")
                is { ExitCode: not 0 } refused ? refused.Stderr : null);
        await ProtectedCluster.ProtectedAsync(a, "db");
        await cluster.PowerOffAsync(a, "db", "wiki");

        await page.SeesAsync("Old data", "[role=alert]");
        Appearance.Desktop.Show(page, "drill lost");
        await page.PressAsync($"Continue on {b.Name}");
        await page.SeesAsync($"admin via {b.Name}", ".sidebar");
        await ProtectedCluster.IsAsync(b, "db", "Running");
        await page.SeesAsync("1 VM failed over. 1 VM is still down.", ".incident.bad");
        await page.FindsAsync(".incident li .primary");
        string card = Assert.Single(page.Text(".incident.bad").Split('\n'), text => text.Contains("wiki", StringComparison.Ordinal));
        Assert.Contains("db Running", card, StringComparison.Ordinal);
        Assert.Empty(await Appearance.Desktop.FaultsAsync(page, "drill card"));

        await page.PressAsync("Restore");
        await page.FillAsync(("ownerIsOff", "on"));
        await page.FinishAsync("Restore");
        await page.SeesAsync("wiki Running", ".page-head");
        await page.GoAsync("overview");
        await page.SeesAsync("2 of 2", "#counts");
        await page.MissesAsync("still down");
    });
}
