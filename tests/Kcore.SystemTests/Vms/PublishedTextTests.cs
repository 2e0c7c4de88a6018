using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Vms;

/// <summary>
/// The commands, manifests and tables with which Kcore was announced, as they are printed there. <c>kctl node install</c> has a test with real hosts.
/// </summary>
public sealed class PublishedTextTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private const string Private = """
        kind: Network
        metadata:
          name: private
        spec:
          type: vxlan
          externalIp: 192.168.40.105
          gatewayIp: 10.250.0.1
          internalNetmask: "255.255.255.0"
        """;

    private const string Vlan = """
        kind: Network
        metadata:
          name: vlan-net
        spec:
          type: nat
          vlanId: 100
          externalIp: 192.168.100.10
          gatewayIp: 10.100.0.1
          internalNetmask: "255.255.255.0"
        """;

    /// <summary>The text abbreviates the address and the digest of the image.</summary>
    private const string Vm = """
        kind: VM
        metadata:
          name: web-01
        spec:
          cpu: 2
          memoryBytes: "4G"
          storageBackend: filesystem
          storageSizeBytes: "40G"
          nics:
            - network: private
          disks:
            - image: https://images.example.org/ubuntu.img
              sha256: "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
              format: qcow2
        """;

    [Fact]
    public async Task Networks_are_listed_and_removed_from_one_node_as_printed()
    {
        await ReadyAsync();
        Assert.Equal("created Network 'prod' on node node-a", await KctlAsync("create network prod --type overlay --gateway-ip 10.100.0.1"));
        await ListedAsync("prod vxlan 10.100.0.1 255.255.255.0 - yes kbr-prod 3");
        Assert.Equal("NAME TYPE GATEWAY NETMASK VLAN OVERLAY BRIDGE NODES", Words((await KctlAsync("get networks")).Split('\n')[0]));
        string described = await KctlAsync("describe network prod");
        Assert.All([.. Nodes.Nodes.Select(n => $"{n.Name} (vtep: {n.Address})"), "kbr-prod"], shown => Assert.Contains(shown, described, StringComparison.Ordinal));
        NetworkDetail network = await Nodes.A.DescribeNetworkAsync("prod");
        Assert.InRange(network.Vni!.Value, 10_000, 15_999);
        await Until.SeenAsync("the tunnel leads to both other nodes", async () =>
        {
            CommandResult shown = await Command.RunAsync("ip", ["-n", Nodes.A.Namespace, "link", "show", $"vxlan{network.Vni}"]);
            return shown.ExitCode != 0 ? shown.Stderr
                : Nodes.Nodes.Skip(1).Select(n => new FdbEntry("00:00:00:00:00:00", n.Address)).Except(await FdbEntry.OfAsync(Nodes.A.Namespace, $"vxlan{network.Vni}"))
                    .FirstOrDefault()?.ToString();
        });

        Assert.Equal("deleted Network 'prod' on node node-b", await KctlAsync("delete network prod --target-node node-b"));
        await ListedAsync("prod vxlan 10.100.0.1 255.255.255.0 - yes kbr-prod 2");
        Assert.Equal("deleted Network 'prod' on node node-a", await KctlAsync("delete network prod"));

        Assert.StartsWith(
            "created Network 'vlan-net' on node node-a\nNote: guests reach the outside by the default route of the host, not through VLAN 100.",
            await KctlAsync(
                "create network vlan-net --type nat --vlan-id 100 --external-ip 192.168.100.10 --gateway-ip 10.100.0.1 --internal-netmask 255.255.255.0"),
            StringComparison.Ordinal);
        Assert.Equal("unchanged Network 'vlan-net' on node node-a", await ApplyAsync(Vlan));
        await ListedAsync("vlan-net nat 10.100.0.1 255.255.255.0 100 no kbr-vlan-net 1");
        await KctlAsync("delete network vlan-net");

        Assert.Equal("created Network 'inside' on node node-a", await KctlAsync("create network inside --type bridge --uplink none --enable-outbound-nat --gateway-ip 10.101.0.1"));
        await KctlAsync("delete network inside");
    }

    [Fact]
    public async Task The_first_virtual_machine_is_created_as_printed()
    {
        await ReadyAsync();

        // The guest is a small one, under the name of the printed image.
        string image = Path.Combine(Nodes.A.Directory, "ubuntu-24.04");
        File.Copy(Nodes.Sector, image, overwrite: true);
        await KctlAsync($"pull image {image}");
        Assert.Equal(
            "created Network 'private' on node node-a",
            await KctlAsync("create network private --external-ip 192.168.40.105 --gateway-ip 10.250.0.1 --internal-netmask 255.255.255.0 --type vxlan"));
        Assert.Equal("unchanged Network 'private' on node node-a", await ApplyAsync(Private));

        string created = await KctlAsync("create vm web-01 --network private --image ubuntu-24.04 --cpus 2 --memory 4096");
        Assert.StartsWith("created VM 'web-01' on node node-a", created, StringComparison.Ordinal);
        Assert.Contains("10.250.0.2", created, StringComparison.Ordinal);
        Assert.Equal("Running", (await Nodes.A.VmAsync("web-01")).Summary.State);
        await KctlAsync("delete vm web-01 --force");
        Assert.Equal("would create VM 'web-01' on node node-a", await ApplyAsync(Vm, "--dry-run"));
        await KctlAsync("delete network private");
        await KctlAsync("delete image ubuntu-24.04");
    }

    private async Task<string> KctlAsync(string command) => (await Nodes.A.KctlAsync(command.Split(' '))).OrThrow().Stdout.Trim();

    private async Task<string> ApplyAsync(string manifest, params string[] flags)
    {
        string file = Path.Combine(Nodes.A.Directory, "manifest.yaml");
        await File.WriteAllTextAsync(file, manifest);
        return (await Nodes.A.KctlAsync(["apply", "-f", file, .. flags])).OrThrow().Stdout.Trim();
    }

    private Task ListedAsync(string row) => Until.SeenAsync(row, async () =>
        await KctlAsync("get networks") is var table && table.Split('\n').Select(Words).Contains(row) ? null : table);

    private static string Words(string line) => string.Join(' ', line.Split(' ', StringSplitOptions.RemoveEmptyEntries));
}
