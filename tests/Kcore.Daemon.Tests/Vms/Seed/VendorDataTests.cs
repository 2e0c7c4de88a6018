using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.Daemon.Vms.Seed;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.Seed;

public sealed class VendorDataTests
{
    private const string ScriptStart = "- type: text/cloud-boothook\n  content: |\n";

    /// <summary>Gives the guest its own /run, with the state of systemd-networkd for the second NIC. Its nmcli only prints the arguments.</summary>
    private const string Preparation =
        """
        nmcli() { echo "nmcli $*"; }
        mount -t tmpfs tmpfs /run
        mkdir -p /run/systemd/netif/links
        echo NETWORK_FILE=/run/systemd/network/10-back.network > "/run/systemd/netif/links/$(cat /sys/class/net/eth1/ifindex)"

        """;

    [Fact]
    public async Task The_script_sends_answers_by_the_NIC_that_was_asked()
    {
        await using KernelLab lab = new();
        string guest = lab.AddNamespace("guest");
        for (int i = 0; i < 3; i++)
        {
            KernelLab.Ip(guest, $"link add eth{i} type veth peer name p{i}");
            KernelLab.Ip(guest, $"link set eth{i} up");
            KernelLab.Ip(guest, $"link set p{i} up");
            KernelLab.Ip(guest, $"address add 10.25{i}.0.3/24 dev eth{i}{(i == 2 ? " noprefixroute" : "")}");
        }

        // dhcpcd adds the route to the subnet itself.
        KernelLab.Ip(guest, "route add 10.252.0.0/24 dev eth2 proto dhcp");

        // Some distributions also take the default route of a DHCP server, but with another metric.
        KernelLab.Ip(guest, "route add default via 10.250.0.1");
        KernelLab.Ip(guest, "route add default via 10.252.0.1 dev eth2 metric 1002");
        string main = KernelLab.Ip(guest, "route");
        string script = Path.Combine(lab.Folder, "script");
        await File.WriteAllTextAsync(
            script, Preparation + Script(Nic(0), Nic(1), new SeedNic(PhysicalAddress.None, 1500, null)) + "cat /run/systemd/network/10-back.network.d/*\n");

        string lasting = KernelLab.In(guest, $"sh {script}");

        Assert.Contains("From=10.251.0.3\nTable=101\n", lasting, StringComparison.Ordinal);
        Assert.Contains("Gateway=10.251.0.1\nTable=101\n", lasting, StringComparison.Ordinal);
        Assert.Equal(["nmcli device modify eth2 ipv4.never-default yes ipv4.ignore-auto-dns yes"], lasting.Split('\n').Where(l => l.StartsWith("nmcli", StringComparison.Ordinal)));
        Assert.Equal(main, KernelLab.Ip(guest, "route"));
        Assert.Contains("via 10.250.0.1 dev eth0", KernelLab.Ip(guest, "route get 10.77.0.1 from 10.250.0.3"), StringComparison.Ordinal);
        Assert.Contains("via 10.251.0.1 dev eth1", KernelLab.Ip(guest, "route get 10.77.0.1 from 10.251.0.3"), StringComparison.Ordinal);
        Assert.Contains("via 10.251.0.1 dev eth1", KernelLab.Ip(guest, "route get 10.250.0.9 from 10.251.0.3"), StringComparison.Ordinal);
        Assert.Contains("10.251.0.9 from 10.251.0.3 dev eth1", KernelLab.Ip(guest, "route get 10.251.0.9 from 10.251.0.3"), StringComparison.Ordinal);
        Assert.Contains("via 10.252.0.1 dev eth2", KernelLab.Ip(guest, "route get 10.77.0.1 from 10.252.0.3"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("true", "nameserver 10.251.0.1\nsearch back.kcore.internal example.org\n")]
    [InlineData("echo options rotate > resolv.conf", "nameserver 10.251.0.1\nsearch back.kcore.internal example.org\noptions rotate\n")]
    [InlineData("echo nameserver 192.0.2.1 > resolv.conf", "nameserver 192.0.2.1\n")]
    [InlineData("echo search . > stub; ln -s stub resolv.conf", "search .\n")]
    public async Task A_guest_without_name_servers_of_its_own_gets_those_of_its_present_network(string image, string expected)
    {
        SeedNic[] boots = [Nic(0), Nic(1) with { Domain = "back.kcore.internal", Search = ["example.org"] }];
        CommandResult guest = await Command.RunAsync("sh", [
            "-ec",
            """cd "$(mktemp -d)"; for script; do sh -c "$script"; done; grep -v '^#' resolv.conf; rm -f resolv.conf stub; rmdir $PWD""",
            "sh", image, .. boots.Select(nic => Script(nic).Replace("/etc/", "", StringComparison.Ordinal))]);

        Assert.Equal(expected, guest.OrThrow().Stdout);
    }

    [Fact]
    public void A_guest_with_DHCP_gets_no_script() => Assert.Equal(
        "#cloud-config\nupdates:\n  network:\n    when: [boot]\n", VendorData.For([new SeedNic(PhysicalAddress.None, 1500, null)]));

    private static SeedNic Nic(int number) =>
        new(PhysicalAddress.None, 1450, new SeedAddress(IPAddress.Parse($"10.25{number}.0.3"), 24, IPAddress.Parse($"10.25{number}.0.1")));

    /// <summary>Returns the last boot hook.</summary>
    private static string Script(params SeedNic[] nics) =>
        VendorData.For([.. nics]).Split(ScriptStart)[^1].Replace("\n    ", "\n", StringComparison.Ordinal).TrimStart();
}
