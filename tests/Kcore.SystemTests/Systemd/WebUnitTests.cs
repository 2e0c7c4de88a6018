using System.Text.Json;
using Kcore.Contracts;
using Kcore.TestKit;

namespace Kcore.SystemTests.Systemd;

/// <summary>The web process as a unit, on a host with the package.</summary>
public sealed class WebUnitTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    [Trait("Category", "slow")]
    [Fact]
    public async Task The_unit_has_no_privileges_is_replaced_by_an_upgrade_and_ends_with_the_package()
    {
        Skip.For(SystemdLan.WhyNot());
        await using SystemdLan lan = await SystemdLan.BootAsync(1);
        SystemdHost host = lan.Hosts[0];
        File.Copy(PackageFile.Find(), host.PathOf(InstalledCluster.PackageInHost));
        (await host.TryAsync(["dpkg", "--install", InstalledCluster.PackageInHost], Timeout)).OrThrow();
        Assert.Equal("0", await ProcessAsync());

        await SucceedsAsync("kctl", "set", "cluster", "--https", "8443");
        string cluster = await host.RunAsync("kctl", "set", "cluster", "--https", "8443");
        string pin = cluster[cluster.IndexOf(CertificatePin.Prefix, StringComparison.Ordinal)..].Trim();
        string created = await host.RunAsync("kctl", "create", "token", "ci", "--role", "viewer", "-o", "json");
        string token = JsonSerializer.Deserialize(created, ApiJson.Default.AccountReceipt)!.Token!;
        await ServesAsync(8443);

        string first = await ProcessAsync(), status = await host.RunAsync("cat", $"/proc/{first}/status");
        Assert.Contains($"Uid:\t{(await host.RunAsync("id", "-u", "kcore-web")).Trim()}\t", status, StringComparison.Ordinal);
        Assert.Contains("CapBnd:\t0000000000000000", status, StringComparison.Ordinal);
        await host.RunAsync(
            "setpriv", "--reuid=kcore-web", "--regid=kcore-web", "--init-groups", "sh", "-c",
            "test -w /run/kcore/kcored.web/api && ! test -w /run/kcore/kcored.sock && ! test -r /etc/kcore/cluster.key && ! test -x /var/lib/kcore");

        (await host.TryAsync(["dpkg", "--install", InstalledCluster.PackageInHost], Timeout)).OrThrow();
        await ServesAsync(8443);
        Assert.NotEqual(first, await ProcessAsync());

        await SucceedsAsync("kctl", "set", "cluster", "--https", "443");
        await ServesAsync(443);
        (await host.TryAsync(["dpkg", "--remove", "kcore"], Timeout)).OrThrow();
        Assert.Equal("0", await ProcessAsync());

        async Task<string> ProcessAsync() => (await host.RunAsync("systemctl", "show", "--property=MainPID", "--value", "kcore-web.service")).Trim();

        Task ServesAsync(int port) =>
            SucceedsAsync("env", $"KCORE_HOST=https://{host.Address}:{port}", $"KCORE_TOKEN={token}", $"KCORE_PIN={pin}", "kctl", "get", "nodes");

        Task SucceedsAsync(params string[] command) => Until.SeenAsync("the command succeeds", async () =>
            await host.TryAsync(command) is { ExitCode: not 0 } failed ? $"{failed}\n{await host.JournalAsync("kcore-web.service")}" : null);
    }
}
