using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Faults;

/// <summary>The thirty faults, in the order of the table.</summary>
internal static class FaultList
{
    private const string Way = "ip route add default via 10.77.0.254";

    public static IReadOnlyList<Fault> All { get; } =
    [
        new("network cable unplugged", "eth0.*(carrier|cable|down)", l => l.SwitchAsync("ip link set p2 down"), l => l.SwitchAsync("ip link set p2 up")),
        new("card switched off on the host", "eth0.*(off|down)", l => l.HostAsync("ip link set eth0 down"), l => l.HostAsync("ip link set eth0 up", Way)),
        new("address taken from the host", "no .*address|waits for an address", l => l.HostAsync("ip addr flush dev eth0 scope global"), l => l.HostAsync("ip addr add 10.77.0.2/24 dev eth0", Way)),
        new("address of the host used by another one", @"(?=.*10\.77\.0\.2\b)(?=.*(same|twice|duplicate|another))", l => FaultLab.RunAsync(l.Lan.Nodes[2].Namespace, ["ip addr add 10.77.0.2/24 dev eth0"]), l => FaultLab.RunAsync(l.Lan.Nodes[2].Namespace, ["ip addr del 10.77.0.2/24 dev eth0"])),
        new("missing default route", "(no|missing|without).*route", l => l.HostAsync("ip route del default"), l => l.HostAsync(Way)),
        new("default gateway dead", @"10\.77\.0\.254|gateway.*(answer|dead)", l => l.SwitchAsync("ip addr del 10.77.0.254/24 dev lan"), l => l.SwitchAsync("ip addr add 10.77.0.254/24 dev lan")),
        new("wrong MTU of the card", @"\bmtu\b", l => l.HostAsync("ip link set eth0 mtu 1300"), l => l.HostAsync("ip link set eth0 mtu 1500")),
        new("UDP 4789 blocked on the way", "4789", l => l.BlockAsync("udp dport 4789"), l => l.Lan.HealAsync()),
        new("UDP 4789 limited in size on the way", @"path.*at most \d+ bytes", l => l.BlockAsync("udp dport 4789 meta length > 1200"), l => l.Lan.HealAsync()),
        new("a third of all frames lost", @"(packet|frame)s? loss|\d+ ?%", l => l.BlockAsync("numgen random mod 100 < 33"), l => l.Lan.HealAsync()),
        new("frames to the host are lost", "no other member answers|receives nothing", l => l.Lan.DeafenAsync(l.Affected), l => l.Lan.HealAsync()),
        new("UDP 51820 (WireGuard) blocked on the way", "51820", l => l.BlockAsync("udp dport 51820"), l => l.Lan.HealAsync()),
        new("host's firewall drops UDP 4789", "(?=.*site)(?=.*4789)", l => l.FirewallAsync("input", "udp dport 4789 drop;"), l => l.NoFirewallAsync()),
        new("host's firewall drops what it forwards", "(?=.*site)(?=.*forward)", l => l.FirewallAsync("forward", "", "drop"), l => l.NoFirewallAsync()),
        new("host's firewall drops gossip", "(?=.*site)(?=.*7946)", l => l.FirewallAsync("input", "udp dport 7946 drop; tcp dport 7946 drop;"), l => l.NoFirewallAsync()),
        new("host's firewall drops the log's streams", "(?=.*site)(?=.*7947)", l => l.FirewallAsync("input", "tcp dport 7947 drop;"), l => l.NoFirewallAsync()),
        new("DHCP server does not answer", "(?=.*inside)(?=.*(dhcp|dnsmasq))", l => l.SignalAsync("/dhcp/inside.", Signal.Stop), l => l.SignalAsync("/dhcp/inside.", Signal.Continue)),
        new("DHCP port occupied", "(?=.*socat)(?=.*67)", l => l.OccupyAsync("/dhcp/inside.", "67"), l => l.EndProgramsAsync()),
        new("DNS port occupied", "(?=.*socat)(?=.*53)", l => l.OccupyAsync("/dns/", "53,bind=10.92.0.1"), l => l.EndProgramsAsync()),
        new("VXLAN port occupied", "4789 is taken", OccupyTunnelPortAsync, l => l.EndProgramsAsync()),
        new("WireGuard process hangs", "wireguard|mesh|kwg0", l => l.SignalAsync("wireguard-go", Signal.Stop), l => l.SignalAsync("wireguard-go", Signal.Continue)),
        new("full disk", "disk.*full|no space", l => Now(l.Disk.Fill), l => Now(l.Disk.Free)),
        new("lost quorum", "no quorum", OthersEndAsync, OthersStartAsync),
        new("wrong cluster key", @"\bkey\b", l => ChangeKeyAsync(l, new string('5', 64)), l => ChangeKeyAsync(l, null)),
        new("daemon stands still", "node-b", l => Now(l.Affected.Pause), l => Now(l.Affected.Resume)) { AsksNeighbour = true },
        new("duplicate MAC of a guest", @"(?=.*plain-b)(?=.*\bmac\b)", l => FaultLab.RunAsync(l.Guest.Namespace, [$"ip link set eth0 address {l.Peer.Nic.Mac}"]), l => FaultLab.RunAsync(l.Guest.Namespace, [$"ip link set eth0 address {l.Guest.Nic.Mac}"])),
        new("duplicate address of a guest", "(?=.*plain-b)(?=.*(address|arp))", TakeAddressAsync, l => FaultLab.RunAsync(l.Guest.Namespace, [$"ip addr del {l.Peer.Address}/32 dev eth0"])),
        new("another device has the name of a bridge", "(?=.*kbr-plain)(?=.*foreign)", TakeNameAsync, l => l.HostAsync("ip link del kbr-plain")),
        new("host uses the subnet of a network", @"(?=.*10\.90\.0)(?=.*office0)", l => l.HostAsync("ip link add office0 type bridge", "ip addr add 10.90.0.77/24 dev office0", "ip link set office0 up"), l => l.HostAsync("ip link del office0")),
        new("a program switches forwarding off again and again", "ip_forward", StopForwardingAsync, l => l.EndProgramsAsync()),
    ];

    private static Task Now(Action act)
    {
        act();
        return Task.CompletedTask;
    }

    private static Task OccupyTunnelPortAsync(FaultLab lab) => lab.BehindItsBackAsync(async () =>
    {
        foreach (string line in (await Command.OutputAsync("ip", "-n", lab.Affected.Namespace, "-o", "link", "show", "type", "vxlan")).Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            await lab.HostAsync($"ip link del {line.Split(':', '@')[1].Trim()}");
        }

        lab.Start("socat", "-u", "UDP4-RECVFROM:4789", "OPEN:/dev/null");
        await Until.SeenAsync("socat has the port", async () =>
            (await Netns.ExecAsync(lab.Affected.Namespace, ["ss", "-Hlnup"])).Stdout.Contains("socat", StringComparison.Ordinal) ? null : "not yet");
    });

    private static async Task OthersEndAsync(FaultLab lab)
    {
        await lab.Lan.Nodes[0].KillAsync();
        await lab.Lan.Nodes[2].KillAsync();
    }

    private static Task OthersStartAsync(FaultLab lab)
    {
        lab.Lan.Nodes[0].Start();
        lab.Lan.Nodes[2].Start();
        return Task.CompletedTask;
    }

    /// <param name="key">The new key, or null to restore the old one.</param>
    private static async Task ChangeKeyAsync(FaultLab lab, string? key)
    {
        await lab.Affected.TerminateAsync();
        string kept = lab.Affected.KeyPath + ".kept";
        if (key is null)
        {
            File.Move(kept, lab.Affected.KeyPath, overwrite: true);
        }
        else
        {
            File.Copy(lab.Affected.KeyPath, kept);
            await File.WriteAllTextAsync(lab.Affected.KeyPath, key + "\n");
        }

        lab.Affected.Start();
        await Until.SeenAsync("the daemon answers", async () =>
        {
            await lab.Affected.StatusAsync();
            return null;
        });
    }

    private static async Task TakeAddressAsync(FaultLab lab)
    {
        await FaultLab.RunAsync(lab.Guest.Namespace, [$"ip addr add {lab.Peer.Address}/32 dev eth0"]);

        // Ping the gateway from that address, because a duplicate address that is not used causes no problem.
        await lab.Guest.ExecAsync("ping", "-n", "-c", "3", "-i", "0.2", "-W", "1", "-I", lab.Peer.Address, "10.90.0.1");
    }

    private static Task TakeNameAsync(FaultLab lab) => lab.BehindItsBackAsync(() => lab.HostAsync("ip link del kbr-plain", "ip link add kbr-plain type bridge"));

    private static Task StopForwardingAsync(FaultLab lab)
    {
        lab.Start("sh", "-c", "while :; do echo 0 > /proc/sys/net/ipv4/ip_forward; sleep 0.3; done");
        return Task.CompletedTask;
    }
}
