using System.Net;
using System.Net.NetworkInformation;
using System.Text.Json;
using Kcore.Daemon.Vms.Seed;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.Seed;

/// <summary>
/// Translates the network configuration with cloud-init itself, for all distributions of the image catalogue. The test unpacks Debian's package, because an installed
/// cloud-init would configure the host at its next boot.
/// </summary>
[Trait("Category", "long")]
public sealed class RendererTests : IDisposable
{
    /// <summary>For each program, the default route of IPv6, and what makes a guest get an IPv6 address by DHCP.</summary>
    private static readonly (string Name, string Route6, string Dhcp6)[] _programs =
    [
        ("netplan", "to: ::/0\n                via: fd00::afa:1\n", "dhcp6: true"),
        ("networkd", "Destination=::/0\nGateway=fd00::afa:1\n", "DHCP=yes"),
        ("network_manager", "=::/0,fd00::afa:1\n", "[ipv6]\nmethod=auto"),
        ("eni", "route add -A inet6 default gw fd00::afa:1", "iface eth0 inet6 dhcp"),
        ("sysconfig", "IPV6_DEFAULTGW=fd00::afa:1\n", "DHCPV6C=yes"),
    ];

    /// <summary>Reads a network-config, and writes the configuration files for each program, and the warnings of cloud-init.</summary>
    private const string Translate =
        """
        import io, json, logging, os, sys, tempfile, yaml
        sys.path.insert(0, sys.argv[1] + "/usr/lib/python3/dist-packages")
        from cloudinit import version
        from cloudinit.distros.rhel import Distro
        from cloudinit.net import eni, netplan, network_manager, network_state, networkd, sysconfig
        log = io.StringIO()
        logging.basicConfig(stream=log, level=logging.WARNING)
        config, files = yaml.safe_load(sys.stdin), {}
        for renderer in (
            netplan.Renderer({"netplan_path": "netplan.yaml", "postcmds": False}), networkd.Renderer(), network_manager.Renderer(), eni.Renderer({"eni_path": "interfaces"}),
            sysconfig.Renderer(Distro.renderer_configs["sysconfig"]),
        ):
            root = tempfile.mkdtemp(dir=sys.argv[1])
            renderer.render_network_state(network_state.parse_net_config_data(config, renderer=renderer), target=root)
            paths = sorted(os.path.join(folder, name) for folder, _, names in os.walk(root) for name in names)
            files[type(renderer).__module__.split(".")[-1]] = "".join(open(path).read() for path in paths)
        json.dump({**files, "warnings": log.getvalue(), "version": version.version_string()}, sys.stdout)
        """;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-cloud-init-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task Every_distribution_gets_all_addresses_one_default_route_and_one_name_server()
    {
        CommandResult unpacked = await Command.RunAsync("sh", ["-euc", "cd $0; apt-get -qq -o APT::Sandbox::User=root download cloud-init; dpkg-deb -x *.deb .", _directory.FullName]);
        Assert.SkipWhen(unpacked.ExitCode != 0, $"cloud-init cannot be downloaded: {unpacked.Stderr}");
        SeedNic[] nics = [Nic(0), Nic(1), new SeedNic(PhysicalAddress.Parse("52:54:00:00:00:02"), 1500, null)];
        nics[0] = nics[0] with { Address = nics[0].Address! with { Ipv6 = new SeedAddress(IPAddress.Parse("fd00::afa:3"), 64, IPAddress.Parse("fd00::afa:1")) } };

        Dictionary<string, string> files = Run(SeedText.For("web-01", "id", [.. nics], [], null).NetworkConfig);

        Assert.Equal("", files["warnings"]);

        // Before this version, only netplan gets the default route of IPv6 (https://github.com/canonical/cloud-init/pull/1973). The images of the catalogue with an older one use netplan.
        bool isOld = Version.Parse(files["version"].Split('-')[0]) < new Version(23, 1);
        Dictionary<string, string> dhcp = Run(SeedText.For("web-01", "id", [nics[2] with { HasIpv6 = true }], [], null).NetworkConfig);
        foreach ((string program, string route6, string dhcp6) in _programs)
        {
            string text = files[program];
            Assert.Contains("fd00::afa:3/64", text, StringComparison.Ordinal);
            Assert.Contains(isOld && program != "netplan" ? "fd00::afa:1" : route6, text, StringComparison.Ordinal);
            Assert.Contains(dhcp6, dhcp[program], StringComparison.Ordinal);
            Assert.Contains("10.250.0.3", text, StringComparison.Ordinal);
            Assert.Contains("10.251.0.3", text, StringComparison.Ordinal);
            Assert.Contains("10.250.0.1", text, StringComparison.Ordinal);
            Assert.DoesNotContain("10.251.0.1", text, StringComparison.Ordinal);
        }

        Assert.Equal("", dhcp["warnings"]);
        Dictionary<string, string> plain = Run(SeedText.For("web-01", "id", [nics[2]], [], null).NetworkConfig);
        Assert.Equal("", plain["warnings"]);

        Dictionary<string, string> byMac = Run(SeedText.For("web-01", "id-mac", [nics[2]], [], null).NetworkConfig);
        Assert.Contains("dhcp-identifier: mac", byMac["netplan"], StringComparison.Ordinal);
        Assert.Equal(plain.Where(file => file.Key != "netplan"), byMac.Where(file => file.Key != "netplan"));
    }

    private static SeedNic Nic(int number) =>
        new(PhysicalAddress.Parse($"52:54:00:00:00:0{number}"), 1450, new SeedAddress(IPAddress.Parse($"10.25{number}.0.3"), 24, IPAddress.Parse($"10.25{number}.0.1")))
        {
            Domain = $"net{number}.kcore.internal",
        };

    private Dictionary<string, string> Run(string networkConfig)
    {
        CommandResult python = Command.RunAsync("/usr/bin/python3", ["-c", Translate, _directory.FullName], input: networkConfig).Result;
        return JsonSerializer.Deserialize<Dictionary<string, string>>(python.OrThrow().Stdout)!;
    }
}
