using System.Net;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>An address that guests move between them, as VRRP does, on real daemons.</summary>
public sealed class FloatingAddressTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    private const int Port = 443, Closed = 22;
    private const ushort Arp = 0x0806;
    private const string VirtualMac = "00:00:5e:00:01:33";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [Fact]
    public Task A_floating_address_is_reached_from_everywhere_after_each_failover() => FailOverAsync();

    [Fact]
    [Trait("Category", "slow")]
    public Task A_floating_address_of_an_encrypted_network_is_reached_from_everywhere() => FailOverAsync("--encryption", "wireguard");

    private async Task FailOverAsync(params string[] flags)
    {
        await ReadyAsync();
        string subnet = Three.NextSubnet(), vip = $"{subnet}.200";
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "vrrp", subnet, ["--public-access", .. flags]);
        await using TestNetwork other = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "clients", Three.NextSubnet());
        Guest first = await network.AttachAsync(A, "lb-1", "--allow-spoofing"), second = await network.AttachAsync(B, "lb-2", "--allow-spoofing");
        Guest near = await network.AttachAsync(C, "near"), far = await other.AttachAsync(A, "far");
        await using Echo one = Echo.Tcp(first, Port, Lan.Directory), two = Echo.Tcp(second, Port, Lan.Directory);
        await using Echo ssh = Echo.Tcp(second, Closed, Lan.Directory);
        (await A.KctlAsync("reserve", "nic", "vip", "--network", network.Name, "--ip", vip)).OrThrow();
        (await A.KctlAsync("publish", $"{Port}:{vip}:{Port}")).OrThrow();
        (await A.KctlAsync("create", "group", "lb", "--member", "lb-*", "--allow", "none")).OrThrow();
        await Command.OutputAsync("ip", "-n", Lan.Switch, "route", "add", $"{subnet}.0/24", "via", A.Address);
        try
        {
            await TakeAsync(first, vip);
            await ReachedAsync(first);

            await ReleaseAsync(first);
            await TakeAsync(second, vip);
            Output.Took("failover of a floating address", await PingsAsync(far.Namespace, vip));
            await ReachedAsync(second);
            Assert.Contains($"{vip} at lb-2 on {B.Name}", (await C.KctlAsync("describe", "network", network.Name)).Stdout, StringComparison.Ordinal);
            Assert.NotNull(await Echo.AskAsync(far.Namespace, $"TCP:{vip}:{Closed}"));

            // The daemon misses this announcement.
            await A.KillAsync();
            await ReleaseAsync(second);
            await TakeAsync(first, vip);
            await PingsAsync(near.Namespace, vip);
            A.Start(A.Settings);
            await A.AnswersAsync();
            await ReachedAsync(first);

            await network.DetachAsync(first);
            await Until.SeenAsync(Timeout, "the address has ended with its NIC", async () =>
                (await B.DescribeNetworkAsync(network.Name)).FloatingAddresses is [var left, ..] ? left.ToString() : null);
        }
        finally
        {
            await Command.OutputAsync("ip", "-n", Lan.Switch, "route", "delete", $"{subnet}.0/24");
            await B.KctlAsync("delete", "group", "lb");
            await B.KctlAsync("unreserve", "nic", "vip", "--network", network.Name);
        }

        async Task ReachedAsync(Guest holder)
        {
            var expected = new FloatingAddressInfo(vip, holder.Name, holder.Node.Name, "alive");
            await Until.SeenAsync(Timeout, $"{holder.Name} has the address", async () =>
                (await C.DescribeNetworkAsync(network.Name)).FloatingAddresses is var seen && seen.Contains(expected) ? null : $"[{string.Join(' ', seen)}]");
            await Task.WhenAll(
            [
                .. Lan.Nodes.Select(n => n.Namespace).Concat([near.Namespace, far.Namespace, Lan.Switch]).Select(from => PingsAsync(from, vip)),
                .. Lan.Nodes.Select(n => Until.SeenAsync(Timeout, $"{n.Name} forwards", () => Echo.AskAsync(Lan.Switch, $"TCP:{n.Address}:{Port}"))),
            ]);
        }
    }

    private static Task<TimeSpan> PingsAsync(string from, string address) => Until.SeenAsync(Timeout, $"{address} answers {from}", async () =>
        await Netns.ExecAsync(from, "ping", "-n", "-c", "1", "-W", "0.2", address) is { ExitCode: not 0 } result ? result.ToString() : null);

    /// <summary>Does what keepalived does with <c>use_vmac</c>: the address is on a device with the virtual MAC of VRRP, and is announced once.</summary>
    private static async Task TakeAsync(Guest guest, string address)
    {
        Netns.Sysctl(guest.Namespace, "net/ipv4/conf/all/arp_ignore", "1");
        Netns.Sysctl(guest.Namespace, "net/ipv4/conf/all/rp_filter", "2");
        await Command.OutputAsync("ip", "-n", guest.Namespace, "link", "add", "vrrp", "link", "eth0", "address", VirtualMac, "up", "type", "macvlan");
        await Command.OutputAsync("ip", "-n", guest.Namespace, "addr", "add", $"{address}/32", "dev", "vrrp");
        byte[] mac = PacketSocket.ParseMac(VirtualMac), ip = IPAddress.Parse(address).GetAddressBytes(), all = PacketSocket.ParseMac("ff:ff:ff:ff:ff:ff");
        using PacketSocket socket = guest.OpenPacket(Arp);
        socket.Send(PacketSocket.Frame(all, mac, Arp, [0, 1, 8, 0, 6, 4, 0, 1, .. mac, .. ip, .. all, .. ip]));
    }

    private static Task<string> ReleaseAsync(Guest guest) => Command.OutputAsync("ip", "-n", guest.Namespace, "link", "delete", "vrrp");
}
