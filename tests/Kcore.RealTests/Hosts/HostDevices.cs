using Kcore.TestKit.Processes;

namespace Kcore.RealTests.Hosts;

/// <summary>Emulated hardware for one host: an IOMMU, a PCIe card with a cable to the LAN, and a USB stick.</summary>
internal sealed class HostDevices(RealLan lan)
{
    public const string CardAddress = "0000:01:00.0", CardMac = "52:54:00:69:ff:01", StickSerial = "STICK1";

    /// <summary>The host does not load this driver by itself, because the card could then get the name <c>eth0</c>.</summary>
    public const string CardDriver = "e1000e";

    private const string Stick = $$"""{"driver":"usb-storage","id":"stick","drive":"stick","port":"1","serial":"{{StickSerial}}"}""";

    private string StickFile => Path.Combine(lan.Directory, "stick");

    private string Socket => Path.Combine(lan.Directory, "qmp");

    /// <summary>Creates the stick and the cable.</summary>
    /// <param name="text">The first line on the stick.</param>
    /// <returns>A QEMU that has the hardware.</returns>
    public async Task<HostQemu> CreateAsync(HostQemu qemu, string text)
    {
        await WriteStickAsync(text);
        await lan.RunAsync("ip tuntap add card mode tap; ip link set card master switch up");
        return qemu with
        {
            Words =
            [
                .. qemu.Words, "-machine", "q35,kernel-irqchip=split", "-qmp", $"unix:{Socket},server=on,wait=off",

                // VFIO needs the caching mode, in which the host tells the IOMMU of each new mapping.
                "-device", "intel-iommu,intremap=on,caching-mode=on",
                "-device", "pcie-root-port,id=port1,chassis=1,addr=10", "-netdev", "tap,id=card,ifname=card,script=no,downscript=no",
                "-device", $"e1000e,bus=port1,netdev=card,romfile=,mac={CardMac}",
                "-device", "qemu-xhci,addr=11", "-blockdev", $"driver=file,node-name=stick,filename={StickFile}", "-device", Stick,
            ],
            KernelOptions = $"intel_iommu=on iommu=pt modprobe.blacklist={CardDriver}",
        };
    }

    public Task UnplugStickAsync() => ExecuteAsync("device_del", """{"id":"stick"}""");

    /// <param name="text">The new first line on the stick.</param>
    public async Task PlugStickAsync(string text)
    {
        await WriteStickAsync(text);
        await ExecuteAsync("device_add", Stick);
    }

    private async Task WriteStickAsync(string text) =>
        await Command.OutputAsync("sh", "-ec", "echo \"$1\" > \"$0\"; truncate --size=8M \"$0\"", StickFile, text);

    private async Task ExecuteAsync(string command, string arguments)
    {
        // QEMU drops the commands of a client that has closed its side.
        CommandResult result = await Command.RunAsync(
            "socat",
            ["-t", "3", "-", $"UNIX-CONNECT:{Socket},shut-none"],
            input: $$"""{"execute":"qmp_capabilities"} {"execute":"{{command}}","arguments":{{arguments}},"id":"last"}""");
        Assert.Contains("""{"return": {}, "id": "last"}""", result.OrThrow().Stdout, StringComparison.Ordinal);
    }
}
