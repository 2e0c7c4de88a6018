using System.Diagnostics;
using Kcore.RealTests.Hosts;
using Kcore.TestKit;

namespace Kcore.RealTests.Networks;

/// <summary>
/// A trunk and a VLAN network on the card <c>eth1</c> of two hosts with Debian 13. All guests are namespaces. h1 has <c>router</c> on the trunk, <c>near</c>
/// in VLAN 20, and <c>plain</c> in the untagged LAN. h2 has <c>far</c> in VLAN 20.
/// </summary>
[Collection(OwnHosts.Name)]
public sealed class TrunkTests(ITestOutputHelper output)
{
    // The addresses in VLAN 20.
    private const string Router = "192.168.20.1", Near = "192.168.20.11", Far = "192.168.20.12", Plain = "192.168.20.13";

    private const string State = """
        set +e -x
        exec 2>&1
        kctl status
        kctl describe network lan
        kctl describe network office
        kctl get nics -o wide
        ip -details -statistics link
        bridge -details link
        bridge fdb | grep -v '^\(33:33\|01:00:5e\)'
        nft list table bridge kcore
        ip -all netns exec sh -c 'ip -statistics address; ip neighbour'
        journalctl --quiet --lines 80 --unit 'kcore*' --unit witness
        """;

    /// <summary>A frame needs milliseconds. The rest is for the ports of bridges, which forward only some time after they have a carrier.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    private readonly long _begun = Stopwatch.GetTimestamp();

    [Fact]
    public async Task A_router_on_a_trunk_serves_its_VLAN_on_both_hosts_and_a_guest_without_VLANs_reaches_none()
    {
        Skip.For(RealCluster.WhyNot);
        string package = PackageFile.Find();
        RealImage trixie = await RealImage.PrepareAsync(DebianRelease.Trixie);
        HostQemu qemu = await HostQemu.ChooseAsync(trixie);
        await using RealLan lan = await RealLan.CreateAsync();
        RealHost[] hosts = [new(lan, qemu, trixie, 1), new(lan, qemu, trixie, 2)];
        await Task.WhenAll(hosts.Select(host => host.CreateAsync()));
        Say("the hosts have booted");
        try
        {
            await InstallAsync(hosts[0], hosts[1], package);
            await CreateGuestsAsync(hosts[0], hosts[1]);
            await CheckAsync(hosts[0], hosts[1]);
        }
        catch
        {
            foreach (RealHost host in hosts)
            {
                Say($"state of {host.Name}\n{(await host.TryAsync(State)).Stdout}");
            }

            throw;
        }
    }

    private static string Attach(string guest, string options) => $"ip netns add {guest}; kctl attach nic {guest} --netns {guest} {options}";

    private static string EnterVlan(string guest, string address) =>
        $"ip -n {guest} link add link eth0 name eth0.20 up type vlan id 20; ip -n {guest} address add {address}/24 dev eth0.20";

    private static string Ping(string guest, string address) => $"ip netns exec {guest} ping -c 1 -W 5 {address}";

    private async Task InstallAsync(RealHost h1, RealHost h2, string package)
    {
        await h1.ReceiveAsync(package, "kcore.deb");
        await h1.RunAsync("apt-get install -qq ./kcore.deb");
        await h1.RunAsync($"kctl node install --ssh root@{h2.Address} --package kcore.deb");
        await h1.UntilAsync($"kctl wait node {h2.Name}");
        Say("the cluster is installed");
        Say(await h1.RunAsync($"""
            exec 2>&1
            kctl create network lan --type bridge --all-nodes --uplink eth1 --gateway-ip {RealLan.Router}
            kctl create network office --type bridge --all-nodes --uplink eth1 --vlan-id 20 --gateway-ip {Router}
            """));
        foreach (RealHost host in (RealHost[])[h1, h2])
        {
            await host.UntilAsync("kctl wait network lan && kctl wait network office", Timeout);
        }
    }

    private async Task CreateGuestsAsync(RealHost h1, RealHost h2)
    {
        Say(await h1.RunAsync($"""
            {Attach("router", "--network lan --vlans 20,30-39")}
            {Attach("plain", "--network lan")}
            {Attach("near", "--network office")}
            {EnterVlan("router", Router)}
            {EnterVlan("plain", Plain)}
            ip -n plain address add 10.69.0.113/24 dev eth0
            ip -n near address add {Near}/24 dev eth0
            cat > /run/witness <<'SCRIPT'
            {RealLan.Witness("router")}
            SCRIPT
            systemd-run --quiet --unit witness --property NetworkNamespacePath=/run/netns/router sh /run/witness
            """));
        Say(await h2.RunAsync($"{Attach("far", "--network office")}; ip -n far address add {Far}/24 dev eth0"));
    }

    private async Task CheckAsync(RealHost h1, RealHost h2)
    {
        Assert.Equal($"router {Near}", await h1.UntilAsync($"ip netns exec near {RealLan.Ask(Router)} | grep .", Timeout));
        Say("the router serves the guest on its own host");
        Assert.Equal($"router {Far}", await h2.UntilAsync($"ip netns exec far {RealLan.Ask(Router)} | grep .", Timeout));
        Say("the router serves the guest on the other host");

        // A frame of the full size has four more bytes on the trunk.
        await h1.UntilAsync($"for guest in {Near} {Far}; do {Ping("router", "-M do -s 1472 $guest")}; done", Timeout);
        await h1.UntilAsync(Ping("plain", RealLan.Router), Timeout);
        Say("full frames pass, and the guest without VLANs reaches the untagged LAN");

        // The others have asked for addresses by broadcast, and would have noted the requests of this guest.
        await h1.RunAsync($"""
            for address in {Router} {Near} {Far}; do if {Ping("plain", "$address")}; then exit 1; fi; done
            """);
        Assert.Equal("0", await h1.RunAsync("ip netns exec plain cat /sys/class/net/eth0.20/statistics/rx_packets"));
        Assert.Equal("", await h1.RunAsync($"ip -n router neighbour show {Plain}"));
        Say("the guest without VLANs has neither sent nor received a tagged frame");

        // The same guest reaches all of them with the VLAN, so only the filter has stopped it.
        await h1.RunAsync("kctl set nic plain --vlans 20");
        await h1.UntilAsync($"for address in {Router} {Near} {Far}; do {Ping("plain", "$address")}; done", Timeout);
    }

    private void Say(string text) => output.WriteLine($"{Stopwatch.GetElapsedTime(_begun).TotalSeconds:0} s: {text}");
}
