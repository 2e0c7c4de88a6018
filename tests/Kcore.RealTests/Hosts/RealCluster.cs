using System.Runtime.InteropServices;
using Kcore.TestKit;
using Kcore.TestKit.Vms;
using Xunit.Sdk;

namespace Kcore.RealTests.Hosts;

/// <summary>
/// Three hosts that were installed as the README says, and the overlay <c>private</c>. All tests share them and run one after the other, because a boot takes
/// minutes without nested virtualisation.
/// </summary>
public sealed class RealCluster : IAsyncLifetime
{
    public const string Name = "Real hosts";

    private RealLan? _lan;
    private RealHost[] _hosts = [];

    internal RealLan Lan => _lan ?? throw SkipException.ForSkip(WhyNot ?? "no hosts were booted");

    internal IReadOnlyList<RealHost> Hosts => _lan is null ? throw SkipException.ForSkip(WhyNot ?? "no hosts were booted") : _hosts;

    internal static string? WhyNot =>
        !Environment.IsPrivilegedProcess ? "needs root" : RuntimeInformation.OSArchitecture != Architecture.X64 ? "needs an x86_64 machine" : null;

    public async ValueTask InitializeAsync()
    {
        if (WhyNot is not null)
        {
            return;
        }

        string package = PackageFile.Find();
        RealImage bookworm = await RealImage.PrepareAsync(DebianRelease.Bookworm), trixie = await RealImage.PrepareAsync(DebianRelease.Trixie);
        HostQemu qemu = await HostQemu.ChooseAsync(trixie);
        _lan = await RealLan.CreateAsync();
        _hosts = [new(_lan, qemu, bookworm, 1), new(_lan, qemu.WithOlderProcessor(), trixie, 2), new(_lan, qemu, trixie, 3)];
        await Task.WhenAll(_hosts.Select(host => host.CreateAsync()));
        await _hosts[0].RunAsync("""
            mkfs.btrfs --quiet /dev/vdb
            mkdir /var/lib/kcore-vm
            echo '/dev/vdb /var/lib/kcore-vm btrfs defaults 0 0' >> /etc/fstab
            mount /var/lib/kcore-vm
            """);
        await InstallAsync(_hosts, package);
    }

    public async ValueTask DisposeAsync()
    {
        if (_lan is not null)
        {
            await _lan.DisposeAsync();
        }
    }

    internal Task ThrowIfCrashedAsync() => _lan?.ThrowIfCrashedAsync() ?? Task.CompletedTask;

    /// <summary>Waits until no host reports a problem.</summary>
    internal Task HealthyAsync() => Task.WhenAll(Hosts.Select(host => host.UntilAsync("kctl status")));

    /// <summary>Makes a cluster of three hosts with the overlay <c>private</c>. The first one gets the image <c>tiny</c>.</summary>
    internal static async Task InstallAsync(RealHost[] hosts, string package)
    {
        RealHost first = hosts[0];
        GuestImage tiny = await GuestImages.TinyAsync();
        await first.ReceiveAsync(tiny.Path ?? throw new InvalidOperationException(tiny.MissingBecause), "tiny");
        await first.ReceiveAsync(package, "kcore.deb");
        await first.RunAsync("apt-get install -qq ./kcore.deb");
        await Task.WhenAll(hosts[1..].Select(host => first.RunAsync($"kctl node install --ssh root@{host.Address} --package kcore.deb")));
        await first.UntilAsync("kctl status -o json | jq -e '.consensus.voters | length == 3'");
        await first.RunAsync("kctl pull image /root/tiny; kctl create network private --type vxlan --gateway-ip 10.250.0.1 --wait");
    }
}

[CollectionDefinition(RealCluster.Name)]
public sealed class RealClusterDefinition : ICollectionFixture<RealCluster>;
