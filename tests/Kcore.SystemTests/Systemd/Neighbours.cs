namespace Kcore.SystemTests.Systemd;

/// <summary>Programs that a host runs beside Kcore, each with its own network: Docker, libvirt, a WireGuard server, dnsmasq and a VXLAN tunnel.</summary>
internal static class Neighbours
{
    /// <summary>The port that <c>wg-quick</c> configurations usually name, and Kcore's default.</summary>
    public const int WireguardPort = 51820;

    /// <summary>Arguments: own and other address, own and other number, own and other UDP port of WireGuard.</summary>
    private const string Tunnels = """
        set -eu
        systemd-run --quiet --unit=vpn wireguard-go -f wg0
        until [ -S /run/wireguard/wg0.sock ]; do sleep 0.05; done
        # The keys protect nothing: both hosts exist for this test only.
        key() { printf '%032d' "$1" | base64; }
        key "$3" > /run/own.key
        wg set wg0 listen-port "$5" private-key /run/own.key peer "$(key "$4" | wg pubkey)" allowed-ips "10.98.0.$4/32" endpoint "$2:$6"
        ip address add "10.98.0.$3/24" dev wg0
        ip link set wg0 up
        ip link add vx42 type vxlan id 42 dstport 4789 local "$1" remote "$2"
        ip address add "10.97.0.$3/24" dev vx42
        ip link set vx42 up
        """;

    private const string Services = """
        set -eu
        # Masked in the image.
        (cd /etc/systemd/system && rm libvirt* virtl*)
        systemctl daemon-reload
        systemctl start libvirtd.service
        docker run --detach --name web --publish 8081:80 web /bin/busybox httpd -f -h /www > /dev/null

        guest() {
          ip netns add "$1"
          ip link add "port-$1" type veth peer name eth0 netns "$1"
          ip link set "port-$1" master "$2" up
          ip -n "$1" link set eth0 up
          ip -n "$1" address add "$3.200/24" dev eth0
          ip -n "$1" route add default via "$3.1"
        }
        virsh --quiet --connect network:///system net-start default
        guest libvirt virbr0 192.168.122

        ip link add br-lab type bridge
        ip address add 10.99.0.1/24 dev br-lab
        ip link set br-lab up
        guest lab br-lab 10.99.0
        systemd-run --quiet --unit=lab-dns dnsmasq --keep-in-foreground --conf-file=/dev/null --interface=br-lab --except-interface=lo --bind-interfaces \
          --dhcp-range=10.99.0.50,10.99.0.99 --no-ping --dhcp-leasefile=/run/lab.leases --pid-file= --no-resolv --no-hosts --address=/printer.lab/10.99.0.77

        # The spanning tree of libvirt's bridge keeps a new port closed for some seconds.
        until ip netns exec libvirt ping -q -c 1 -W 1 192.168.122.1 > /dev/null; do :; done
        """;

    /// <summary>Starts the programs on <paramref name="host"/>, and the other ends of the two tunnels on <paramref name="peer"/>.</summary>
    public static async Task StartAsync(SystemdHost host, SystemdHost peer)
    {
        string own = host.Address.ToString(), other = peer.Address.ToString();
        await peer.RunAsync("sh", "-c", Tunnels, "sh", other, own, "2", "1", "51999", $"{WireguardPort}");
        await host.RunAsync("sh", "-c", Tunnels, "sh", own, other, "1", "2", $"{WireguardPort}", "51999");
        await DockerOnHost.StartAsync(host);
        (await host.TryAsync(["sh", "-c", Services], TimeSpan.FromMinutes(2))).OrThrow();
    }

    /// <summary>The services that must keep working. Each is checked by a repeated command or by a continuous ping.</summary>
    public static ServiceWatch Watch(SystemdHost host, SystemdHost peer)
    {
        string lease = "busybox udhcpc -f -n -q -t 5 -T 1 -i eth0 -s /bin/true";
        return ServiceWatch.Start(
        [
            new("a container's published port", peer, $"bash -c 'exec 3<>/dev/tcp/{host.Address}/8081; printf \"GET / HTTP/1.0\\r\\n\\r\\n\" >&3; grep container <&3'"),
            new("a container's way to the outside", host, $"nsenter --net=/proc/$(docker inspect --format '{{{{.State.Pid}}}}' web)/ns/net {Ping(peer.Address.ToString())}") { IsPing = true },
            new("a libvirt guest's way to the outside", host, $"ip netns exec libvirt {Ping(peer.Address.ToString())}") { IsPing = true },
            new("libvirt's DHCP", host, $"ip netns exec libvirt {lease}"),
            new("dnsmasq's DHCP", host, $"ip netns exec lab {lease}"),
            new("dnsmasq's DNS", host, "ip netns exec lab busybox nslookup printer.lab 10.99.0.1 | grep -q 10.99.0.77"),
            new("WireGuard", host, Ping("10.98.0.2")) { IsPing = true },
            new("VXLAN", host, Ping("10.97.0.2")) { IsPing = true },
        ]);
    }

    private static string Ping(string address) => $"ping -n -D -i 0.05 {address}";
}
