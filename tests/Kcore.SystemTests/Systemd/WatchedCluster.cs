using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Systemd;

/// <summary>A cluster that records the state of its first host before the package is installed.</summary>
public class WatchedCluster : InstalledCluster
{
    internal string Before { get; private set; } = "";

    internal static async Task<string> LookAsync(SystemdHost host)
    {
        // udev starts programs for a new device. Wait for them, because they are in the list of processes and may still change the host.
        await host.RunAsync("udevadm", "settle");

        // Without the files of this test, dpkg, needrestart, man-db, udev and systemd.
        string[] others =
        [
            await host.RunAsync("systemctl", "list-units", "--all", "--plain", "--no-legend", "--type=service"),
            await host.RunAsync("ps", "-N", "-C", "(udev-worker)", "-o", "args"),
            await host.RunAsync("find", "/", "-xdev", "-not", "-path", "/root/*", "-not", "-path", "/var/log/*", "-not", "-path", "/var/cache/man/*"),
            await host.RunAsync("find", "/run", "-not", "-path", "/run/netns*", "-not", "-path", "/run/udev/*", "-not", "-path", "/run/systemd/*", "-not", "-path", "/run/needrestart*"),
        ];
        return await HostDump.TakeAsync(command => host.TryAsync(command))
            + string.Join('\n', others.SelectMany(o => o.Split('\n')).Order(StringComparer.Ordinal));
    }

    private protected override async Task LookBeforeAsync(SystemdHost host)
    {
        if (host.Name != "h1")
        {
            return;
        }

        // A second network card, and foreign objects of the kinds that purge removes.
        foreach (string command in (string[])[
            "ip link add eth1 type veth peer name far1", "ip link set far1 up", "ip link set eth1 up", "ip link set eth1 down",
            "ip link add br-foreign type bridge", "nft add table inet foreign"])
        {
            await host.RunAsync(command.Split(' '));
        }

        // This service of Debian 13 starts with the host, and would end by itself during the test.
        await host.TryAsync("systemctl", "stop", "netavark-dhcp-proxy.service");
        await HostDump.SettledAsync(command => host.TryAsync(command));
        Before = await LookAsync(host);
    }
}
