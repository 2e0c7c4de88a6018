using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Commands;

public sealed class RestoredHardwareTests
{
    [Fact]
    public async Task A_restored_VM_has_its_machine_type_and_its_PCI_ports()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("set vm db --machine pc-q35-6.2");
        foreach (string disk in (string[])["gone", "logs", "data"])
        {
            await bench.RunAsync($"attach disk db --size 8M --name {disk}");
        }

        await bench.RunAsync("detach disk db gone");
        await bench.RunAsync("create network second --type vxlan --gateway-ip 10.213.78.1 --wait");
        await bench.RunAsync("attach nic --vm db --network second");
        await bench.RunAsync($"detach nic --vm db --network {VmBench.Network}");
        VmLayout before = (await bench.DescribeAsync("db")).Layout!;
        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        await bench.RunAsync($"backup vm db --to {folder} --new");
        await bench.RunAsync("delete vm db");

        await bench.RunAsync($"restore vm db --from {folder}");

        await bench.RunAsync("start vm db");
        VmLayout after = (await bench.DescribeAsync("db")).Layout!;
        Assert.Equal("pc-q35-6.2", after.Machine);
        Assert.Equal<DevicePort>([new("disk/logs", 1), new("disk/data", 2), before.Ports[2]], after.Ports);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(1)]
    [InlineData(VmRecord.Ports)]
    public void A_port_that_is_taken_or_does_not_exist_is_not_restored(int port)
    {
        VmRecord vm = VmSample.Record with { Disks = [new VmDisk("data", 1, 0), new VmDisk("logs", 1, 1)] };

        Assert.Same(vm, VmLayouts.WithPorts(vm, new VmLayout([new("disk/data", port)])));
    }

    [Theory]
    [InlineData("{")]
    [InlineData("{}")]
    [InlineData("""{"ports":null}""")]
    public void A_damaged_layout_is_refused(string json) => Assert.Throws<RefusedException>(() => VmLayouts.Read(json));
}
