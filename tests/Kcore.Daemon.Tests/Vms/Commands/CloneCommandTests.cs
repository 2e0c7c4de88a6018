using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Records;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Tap;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>A clone does not take the address of its original in a LAN.</summary>
public sealed class CloneCommandTests
{
    [Fact]
    public async Task Each_kind_of_clone_of_a_guest_with_a_static_address_is_disconnected_until_the_suggested_command_runs()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await CreateAsync(bench, "--ip 10.213.79.30 --stopped");
        string from = await BackUpAsync(bench, "db");

        foreach ((string vm, string command) in ((string, string)[])
        [
            ("one", "clone vm db one"),
            ("two", $"restore vm db {from} --as two"),
            ("one", $"restore vm db {from} --as one --replace --force"),
        ])
        {
            KctlResult result = await bench.RunAsync(command);
            Assert.Equal("down", (await bench.DescribeAsync(vm)).Nics[0].Link);
            string warning = Assert.Single(result.Stderr.Split('\n'), line => line.Contains("is disconnected", StringComparison.Ordinal));
            await bench.RunAsync(warning.Split("kctl ")[^1]);
            Assert.Null((await bench.DescribeAsync(vm)).Nics[0].Link);
        }

        Assert.Contains("10.213.79.30", bench.InNamespace("nft list set bridge kcore lan_ips"), StringComparison.Ordinal);
        await bench.RunAsync($"restore vm db {from} --replace");
        Assert.Null((await bench.DescribeAsync("db")).Nics[0].Link);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_clone_is_disconnected_unless_its_original_has_asked_for_its_address_by_DHCP_since_its_start()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await CreateAsync(bench, "--stopped");
        VmNicInfo nic = (await bench.DescribeAsync("db")).Nics[0];
        (PhysicalAddress mac, IPAddress address) = (PhysicalAddress.Parse(nic.Mac), IPAddress.Parse("10.213.79.30"));
        Assert.Null(await LinkAsync("unused", "clone vm db unused --stopped"));

        await SendAsync(ArpFrame.Gratuitous(mac, address), seen => seen.LearntAddress is not null);
        string from = await BackUpAsync(bench, "db");
        Assert.Equal("down", await LinkAsync("static", "clone vm db static --stopped --ip 10.213.79.31"));

        // A client that renews its lease names its address in the field ciaddr.
        byte[] header = [0x45, .. new byte[8], 17, .. new byte[10], 0, 68, 0, 67];
        byte[] renewal = [.. header, .. new byte[16], .. address.GetAddressBytes(), .. new byte[224]];
        await SendAsync(AddressFrames.Enclose(renewal, mac, mac), seen => seen.LearntByDhcp == true);
        await bench.RestartAsync();
        Assert.Null(await LinkAsync("leased", "clone vm db leased --stopped"));
        Assert.Equal("down", await LinkAsync("restored", $"restore vm db {from} --as restored"));
        Assert.Equal("down", await LinkAsync("unused", $"restore vm db {from} --as unused --replace"));

        // The user may have made the leased address a static one.
        await bench.RunAsync("start vm db");
        Assert.Equal("down", await LinkAsync("pinned", "clone vm db pinned --stopped"));

        async Task<string?> LinkAsync(string vm, string command)
        {
            await bench.RunAsync(command);
            return (await bench.DescribeAsync(vm)).Nics[0].Link;
        }

        async Task SendAsync(byte[] frame, Func<VmNicInfo, bool> isNoted)
        {
            const int OffloadHeaderBytes = 10;
            using SafeFileHandle tap = bench.Services.GetRequiredService<HomeNamespace>().Run(() => TapDevice.Attach(nic.Device));
            await using var guest = new FileStream(tap, FileAccess.Write, bufferSize: 0);
            await Until.SeenAsync("the node has noted the frame", async () =>
            {
                await guest.WriteAsync((byte[])[.. new byte[OffloadHeaderBytes], .. frame]);
                VmNicInfo seen = (await bench.DescribeAsync("db")).Nics[0];
                return isNoted(seen) ? null : seen.ToString();
            });
        }
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task The_data_disks_of_a_clone_keep_their_ports()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await CreateAsync(bench, "--stopped");
        await bench.RunAsync("attach disk db --size 16M --name zz --backup=false");
        await bench.RunAsync("attach disk db --size 16M --name mm");

        await bench.RunAsync("clone vm db twin --stopped");

        Assert.Equal<DevicePort>((await bench.DescribeAsync("db")).Layout!.Ports, (await bench.DescribeAsync("twin")).Layout!.Ports);
    }

    [Fact]
    public async Task A_renamed_VM_is_no_clone_of_itself_but_the_heir_of_its_name_is_one_while_it_exists()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await CreateAsync(bench, "--allow-spoofing --stopped");
        string from = await BackUpAsync(bench, "db");
        await bench.RunAsync("rename vm db shop");

        await bench.RunAsync($"restore vm db {from} --as shop --replace");
        Assert.Null((await bench.DescribeAsync("shop")).Nics[0].Link);

        await bench.RunAsync($"create vm db --network lan --image {bench.Image} --firmware bios --memory 160M --disk 16M --stopped");
        KctlResult result = await bench.RunAsync($"restore vm db {from} --replace --other-machine");
        Assert.Contains("a static address of VM 'shop'", result.Stderr, StringComparison.Ordinal);
        Assert.Equal("down", (await bench.DescribeAsync("db")).Nics[0].Link);

        await bench.RunAsync("clone vm db again --network lan --stopped");
        Assert.Equal("down", (await bench.DescribeAsync("again")).Nics[0].Link);

        await bench.RunAsync("set vm db --link up");
        await bench.RunAsync("delete vm shop --force");
        await bench.RunAsync($"restore vm db {from} --replace --other-machine");
        Assert.Null((await bench.DescribeAsync("db")).Nics[0].Link);
    }

    [Trait("Category", "long")]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_VM_keeps_its_DHCP_identity_for_life_and_its_clone_uses_the_MAC(bool isNew)
    {
        await using VmBench bench = await VmBench.StartAsync();
        await CreateAsync(bench, "--stopped");
        if (!isNew)
        {
            VmTable table = bench.Services.GetRequiredService<VmTable>();
            table.Change(table.Current.Current.Find("db")!, vm => vm with { InstanceId = null });
        }

        await bench.RunAsync("set vm db --memory 192M");
        await bench.RunAsync("rename vm db shop");
        await bench.RestartAsync();
        await bench.RunAsync("start vm shop");
        Assert.Equal(isNew, await UsesMacAsync(bench, "shop"));

        string from = await BackUpAsync(bench, "shop");
        await bench.RunAsync("delete vm shop --force");
        await bench.RunAsync($"restore vm shop {from}");
        Assert.Equal(isNew, await UsesMacAsync(bench, "shop"));

        await bench.RunAsync($"restore vm shop {from} --as trial");
        Assert.True(await UsesMacAsync(bench, "trial"));
        Assert.Null((await bench.DescribeAsync("trial")).Nics[0].Link);
    }

    private static async Task CreateAsync(VmBench bench, string flags)
    {
        await bench.RunAsync("create network lan --type bridge --uplink none --gateway-ip 10.213.79.1 --wait");
        await bench.RunAsync(
            $"create vm db --network lan --image {bench.Image} --firmware bios --cpus 1 --memory 160M --disk 16M {flags}");
    }

    /// <returns>The option that restores from the backup.</returns>
    private static async Task<string> BackUpAsync(VmBench bench, string vm)
    {
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.RunAsync($"backup vm {vm} --to {share} --new");
        return $"--from {share}";
    }

    private static async Task<bool> UsesMacAsync(VmBench bench, string vm)
    {
        await bench.IsAsync(vm, "Running");
        return (await File.ReadAllTextAsync(bench.Directories.Of(vm).Seed)).Contains("dhcp-identifier: mac", StringComparison.Ordinal);
    }
}
