using System.Collections.Immutable;
using System.Globalization;
using Kcore.TestKit.Processes;

namespace Kcore.TestKit.Lan;

/// <summary>
/// A VXLAN tunnel between the bridges of two hosts without Kcore, as an expert would create it by hand: unicast and flood entries, no learning, and
/// the MTU of Kcore's overlays. Measurements compare overlays with it.
/// </summary>
public sealed class HandMadeTunnel
{
    public const int Mtu = 1450;

    private readonly int _number;

    private HandMadeTunnel(int number, ImmutableArray<string> hosts) => (_number, Hosts) = (number, hosts);

    /// <summary>Namespaces of the two hosts.</summary>
    public ImmutableArray<string> Hosts { get; }

    /// <param name="number">Number of the first host on the LAN, and of the tunnel. The second host has the next number.</param>
    /// <param name="letsOut">Subnets with outbound NAT, as an overlay has them. None for a network without access to other networks.</param>
    public static async Task<HandMadeTunnel> CreateAsync(NodeLan lan, int number, params string[] letsOut)
    {
        HandMadeTunnel tunnel = new(number, [await lan.AddHostAsync($"hand-{number}", number), await lan.AddHostAsync($"hand-{number + 1}", number + 1)]);
        for (int i = 0; i < 2; i++)
        {
            string host = tunnel.Hosts[i];
            await IpAsync(host, "link add br0 type bridge stp_state 0 forward_delay 0 mcast_snooping 0");
            await IpAsync(host, string.Create(CultureInfo.InvariantCulture, $"link add vx0 type vxlan id {number} dstport 4789 local {tunnel.AddressOf(i)} nolearning"));
            await IpAsync(host, $"link set vx0 mtu {Mtu} master br0 up");
            await IpAsync(host, $"link set br0 mtu {Mtu} up");
            await Command.OutputAsync("bridge", "-n", host, "fdb", "append", "00:00:00:00:00:00", "dev", "vx0", "dst", tunnel.AddressOf(1 - i));
            foreach (string subnet in letsOut)
            {
                string family = subnet.Contains(':', StringComparison.Ordinal) ? "ip6" : "ip";
                await NftAsync(host, $"add table {family} way_out");
                await NftAsync(host, $"add chain {family} way_out post {{ type nat hook postrouting priority srcnat ; }}");
                await NftAsync(host, $"add rule {family} way_out post {family} saddr {subnet} {family} daddr != {subnet} masquerade");
            }
        }

        return tunnel;
    }

    /// <summary>Connects a guest: adds its device to the bridge of its host, and a tunnel entry for it on the other host.</summary>
    /// <param name="side">The host of the guest, 0 or 1.</param>
    public async Task ConnectAsync(int side, string device, string mac)
    {
        await IpAsync(Hosts[side], $"link set {device} mtu {Mtu} master br0 up");
        await Command.OutputAsync("bridge", "-n", Hosts[1 - side], "fdb", "replace", mac, "dev", "vx0", "dst", AddressOf(side), "self", "master", "static");
    }

    /// <summary>Address of a host on the LAN.</summary>
    /// <param name="side">0 or 1.</param>
    public string AddressOf(int side) => string.Create(CultureInfo.InvariantCulture, $"10.77.0.{_number + side}");

    private static Task NftAsync(string ns, string command) => Command.OutputAsync("ip", ["netns", "exec", ns, "nft", command]);

    private static Task IpAsync(string ns, string arguments) => Command.OutputAsync("ip", ["-n", ns, .. arguments.Split(' ')]);
}
