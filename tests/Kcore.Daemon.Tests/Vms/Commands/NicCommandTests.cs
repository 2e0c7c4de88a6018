using Kcore.Contracts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The addresses with which the NICs of a VM may send.</summary>
public sealed class NicCommandTests
{
    [Trait("Category", "long")]
    [Fact]
    public async Task Spoofing_is_allowed_for_single_NICs_and_changes_while_the_VM_runs()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.RunAsync("create network lan --type vxlan --gateway-ip 10.213.78.1 --wait");
        string device = (await bench.CreateAsync("gw", "--allow-spoofing")).Nics[0].Device, number = NumberOf(device);
        await bench.RunAsync("attach nic --vm gw --network lan --allow-spoofing");
        await AllowedAsync(VmBench.Network, "lan");

        // The exported manifest is also the description in a backup.
        string manifest = bench.PathOf("gw.yaml");
        await File.WriteAllTextAsync(manifest, (await bench.RunAsync("get vm gw -o yaml")).Stdout);
        await bench.RunAsync("set vm gw --allow-spoofing false");
        await AllowedAsync();
        await bench.RunAsync("set vm gw --allow-spoofing --network lan");
        await bench.RestartAsync();
        await AllowedAsync("lan");
        Assert.Contains("unchanged", (await bench.RunAsync("set vm gw --allow-spoofing --network lan")).Stdout, StringComparison.Ordinal);
        Assert.Contains("no NIC on network 'wan'", (await bench.TryAsync("set vm gw --allow-spoofing --network wan")).Stderr, StringComparison.Ordinal);
        Assert.Contains("only selects the NIC", (await bench.TryAsync("set vm gw --network lan")).Stderr, StringComparison.Ordinal);
        await bench.RunAsync($"apply -f {manifest}");
        await AllowedAsync(VmBench.Network, "lan");

        // The hypervisor would lose a device that is replaced.
        Assert.Equal(number, NumberOf(device));

        string NumberOf(string name) => bench.InNamespace($"ip -o link show {name}").Split(':')[0];

        async Task AllowedAsync(params string[] networks)
        {
            VmDetail vm = await bench.DescribeAsync("gw");
            Assert.Equal(networks, vm.Nics.Where(n => n.AllowSpoofing == true).Select(n => n.Network));
            await Until.SeenAsync("the kernel checks the addresses of the other NICs only", () =>
            {
                string guarded = bench.InNamespace("nft list set bridge kcore guest_ips");
                bool IsRight(VmNicInfo nic) => guarded.Contains(nic.Device, StringComparison.Ordinal) != networks.Contains(nic.Network)
                    && bench.InNamespace($"bridge -d link show dev {nic.Device}").Contains("locked on", StringComparison.Ordinal)
                        != networks.Contains(nic.Network);
                return Task.FromResult(vm.Nics.All(IsRight) ? null : guarded);
            });
        }
    }

    [Fact]
    public async Task On_a_bridge_network_the_MAC_of_a_name_stays_in_its_cluster_and_differs_in_another_one()
    {
        List<string> macs = [];
        for (int cluster = 0; cluster < 2; cluster++)
        {
            await using VmBench bench = await VmBench.StartAsync();
            await bench.RunAsync("create network office --type bridge --uplink none --gateway-ip 10.213.79.1 --wait");
            macs.Add(await MacAsync(bench, "office"));
            Assert.Equal(macs[^1], await MacAsync(bench, "office"));
            Assert.Equal(DerivedNames.MacText(DerivedNames.Mac("web")), await MacAsync(bench, VmBench.Network));
        }

        Assert.NotEqual(macs[0], macs[1]);

        static async Task<string> MacAsync(VmBench bench, string network)
        {
            NicInfo nic = (await bench.RunAsync($"attach nic web --network {network} -o json")).Read(ApiJson.Default.NicInfo);
            await bench.RunAsync($"detach nic web --network {network}");
            return nic.Mac;
        }
    }
}
