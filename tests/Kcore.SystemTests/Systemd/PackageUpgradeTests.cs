using Kcore.TestKit;

namespace Kcore.SystemTests.Systemd;

/// <summary>apt upgrades an older package, also one that had its units below /lib.</summary>
public sealed class PackageUpgradeTests
{
    // Makes a package as version 0.1.0 was built: Debian 12 has a link from /lib to /usr/lib, and packages could use both paths.
    private const string MakeOld = """
        dpkg-deb --raw-extract /root/kcore.deb /root/old
        mkdir /root/old/lib
        mv /root/old/usr/lib/systemd /root/old/lib/
        rm /root/old/usr/share/kcore/version
        sed -i 's/^Version: .*/Version: 0.1.0/' /root/old/DEBIAN/control
        dpkg-deb --build -Znone /root/old /root/old.deb
        """;

    [Fact]
    public Task An_upgrade_moves_the_units_and_restarts_the_service() => UpgradeAsync(DebianRelease.Bookworm);

    [Trait("Category", "slow")]
    [Fact]
    public Task An_upgrade_on_Debian_13_does_the_same() => UpgradeAsync(DebianRelease.Trixie);

    private static async Task UpgradeAsync(DebianRelease release)
    {
        Skip.For(SystemdLan.WhyNot());
        await using SystemdLan lan = await SystemdLan.BootAsync(1, release);
        SystemdHost host = lan.Hosts[0];
        File.Copy(PackageFile.Find(), host.PathOf("/root/kcore.deb"));
        await host.RunAsync("sh", "-euc", MakeOld);
        await InstallAsync(host, "/root/old.deb");
        Assert.Equal("0.4.0\n", await host.RunAsync("kcored", "--version"));

        await InstallAsync(host, "/root/kcore.deb");

        string version = await host.RunAsync("dpkg-query", "--show", "--showformat=${Version}", "kcore");
        Assert.Contains($"kcored {version} on node", await host.RunAsync("kctl", "version"), StringComparison.Ordinal);
        Assert.Equal("active\n", await host.RunAsync("systemctl", "is-active", "kcored.service"));
        Assert.Equal("enabled\n", await host.RunAsync("systemctl", "is-enabled", "kcored.service"));
        string units = await host.RunAsync("find", "/usr", "/etc/systemd", "-name", "kcored.service", "-type", "f");
        Assert.Equal("/usr/lib/systemd/system/kcored.service\n", units);
        Assert.DoesNotContain("\n/lib/", await host.RunAsync("dpkg", "--listfiles", "kcore"), StringComparison.Ordinal);
        Assert.Equal("", await host.RunAsync("dpkg", "--verify", "kcore"));
    }

    private static async Task InstallAsync(SystemdHost host, string package) =>
        (await host.TryAsync(["apt-get", "install", "--yes", package], TimeSpan.FromMinutes(2))).OrThrow();
}
