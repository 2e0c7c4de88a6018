using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>A VM with several NICs on one network, and their links.</summary>
public sealed class SharedNetworkTests
{
    private const string Mac = "02:00:00:00:00:07";

    [Fact]
    public async Task A_VM_keeps_several_NICs_on_one_network_through_all_commands()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("gw", "--network private");
        await bench.RunAsync($"attach nic --vm gw --network private --mac {Mac}");
        await bench.RunAsync($"attach nic --vm gw --network private --mac {Mac}");
        await bench.RunAsync("attach nic --vm gw --network private");
        await bench.RunAsync($"set vm gw --allow-spoofing --network {Mac}");
        VmDetail vm = await bench.DescribeAsync("gw");
        Assert.Equal([(null, null), ("gw--nic2", null), ("gw--nic3", true)], vm.Nics.Select(n => (n.Name, n.AllowSpoofing)));
        Assert.All(vm.Nics, nic => Assert.Equal("Ready", nic.State));
        Assert.Contains("has 3 NICs", (await bench.TryAsync("detach nic --vm gw private")).Stderr, StringComparison.Ordinal);
        Assert.Contains("belongs to VM 'gw'", (await bench.TryAsync("detach nic gw--nic2 --network private")).Stderr, StringComparison.Ordinal);

        await bench.RunAsync("stop vm gw --force");
        await bench.RunAsync($"detach nic --vm gw {vm.Nics[0].Mac}");
        await bench.RunAsync("rename vm gw router");
        await File.WriteAllTextAsync(bench.PathOf("vm.yaml"), (await bench.RunAsync("get vm router -o yaml")).Stdout);
        Assert.Contains("unchanged", (await bench.RunAsync($"apply -f {bench.PathOf("vm.yaml")}")).Stdout, StringComparison.Ordinal);
        Assert.Equal(["router--nic2", "router--nic3"], (await bench.DescribeAsync("router")).Nics.Select(n => n.Name));

        await bench.RunAsync($"backup vm router --new --to {Directory.CreateDirectory(bench.PathOf("backups")).FullName}");
        await bench.RunAsync("delete vm router");
        await bench.RunAsync($"restore vm router --from {bench.PathOf("backups")}");
        Assert.Equal(vm.Nics.Skip(1).Select(n => (n.Mac, n.AllowSpoofing)), (await bench.DescribeAsync("router")).Nics.Select(n => (n.Mac, n.AllowSpoofing)));
    }

    [Fact]
    public async Task A_link_changes_while_the_VM_runs_and_is_down_after_a_start()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("gw");
        await bench.RunAsync($"attach nic --vm gw --network private --mac {Mac}");
        await bench.RunAsync($"set vm gw --link down --network {Mac}");
        Assert.Equal([null, "down"], (await bench.DescribeAsync("gw")).Spec!.Nics!.Value.Select(n => n.Link));
        Assert.Contains("link down", (await bench.RunAsync("describe vm gw")).Stdout, StringComparison.Ordinal);
        await bench.RunAsync("restart vm gw --force");

        Assert.Equal((true, false), (await HasCarrierAsync("nic-private"), await HasCarrierAsync("nic-private.2")));

        await bench.RunAsync("set vm gw --link up");
        Assert.True(await HasCarrierAsync("nic-private.2"));

        // Reads the status that the driver of the guest would read: bit 0 of the word at offset 6 in the configuration of a virtio NIC.
        async Task<bool> HasCarrierAsync(string id)
        {
            await using var guest = (QmpMonitor)await VmMonitors.ConnectAsync(
                HypervisorKind.QemuTcg, bench.Directories.Of("gw").PowerOf(HypervisorKind.QemuTcg), TimeProvider.System, CancellationToken.None);
            long address = -1;
            await Until.SeenAsync("the firmware has configured the NIC", async () =>
            {
                JsonElement buses = await guest.ExecuteAsync("query-pci", null, CancellationToken.None);
                address = buses[0].GetProperty("devices").EnumerateArray()
                    .SelectMany(d => d.TryGetProperty("pci_bridge", out JsonElement bridge) && bridge.TryGetProperty("devices", out JsonElement behind)
                        ? behind.EnumerateArray().ToArray()
                        : [])
                    .Where(d => d.GetProperty("qdev_id").GetString() == id)
                    .SelectMany(d => d.GetProperty("regions").EnumerateArray())
                    .Where(region => region.GetProperty("bar").GetInt32() == 4)
                    .Select(region => region.GetProperty("address").GetInt64())
                    .FirstOrDefault(-1);
                return address > 0 ? null : "it has no address";
            });
            JsonElement said = await guest.ExecuteAsync(
                "human-monitor-command", new JsonObject { ["command-line"] = $"xp /1bx {address + 0x2006}" }, CancellationToken.None);
            return (Convert.ToInt32(said.GetString()!.Split(' ')[^1].Trim(), 16) & 1) == 1;
        }
    }

    [Fact]
    public async Task The_dry_run_of_an_import_checks_the_addresses()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string taken = (await bench.CreateAsync("trial")).Nics[0].Mac;
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        void Check(VmNicRequest nic, bool plansAddresses = true) => client.CreateVm(
            new CreateVmRequest { Name = "db", Os = "linux", MemoryBytes = 160 << 20, Nics = [nic with { Network = VmBench.Network }] },
            new DryRun { PlannedDisk = true, PlannedAddresses = plansAddresses });

        Check(new VmNicRequest { MacAddress = Mac });
        Check(new VmNicRequest { MacAddress = taken }, plansAddresses: false);
        Assert.Equal(ErrorCode.AlreadyExists, Assert.Throws<ProblemException>(() => Check(new VmNicRequest { MacAddress = taken })).Problem.Code);
        Assert.Equal(ErrorCode.InvalidArgument, Assert.Throws<ProblemException>(() => Check(new VmNicRequest { Ip = "192.0.2.5" })).Problem.Code);
    }
}
