using System.Collections.Immutable;
using System.Diagnostics;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.RealTests.Hosts;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.RealTests.Vms;

/// <summary>On one host with Debian 12 and an emulated IOMMU, the VM <c>owner</c> gets a USB stick, a PCI card and a whole disk.</summary>
[Collection(OwnHosts.Name)]
public sealed class DeviceTests(ITestOutputHelper output)
{
    private const string Stick = $"usb-46f4:0001-{HostDevices.StickSerial}", Card = $"pci-{HostDevices.CardAddress}", Disk = $"disk-virtio-{DiskSerial}";
    private const string DiskSerial = "h1-data", DiskPath = $"/dev/disk/by-id/virtio-{DiskSerial}";
    private const string CardPath = $"/sys/bus/pci/devices/{HostDevices.CardAddress}";
    private const string CardDriver = $"basename $(readlink {CardPath}/driver)";

    /// <summary>The last sector of 20 GiB.</summary>
    private const string LastSector = "41943039";

    /// <summary>The address of the guest in the LAN.</summary>
    private const string InLan = "10.69.0.50";

    private const string HostState = $"""
        set +e -x
        exec 2>&1
        kctl status
        kctl get devices
        kctl describe vm owner
        kctl console vm owner --log | tail -n 40
        ls -l /dev/vfio /dev/bus/usb/* {CardPath}/driver $(readlink -f {DiskPath})
        journalctl --quiet --lines 80 --unit 'kcore*'
        dmesg | tail -n 25
        """;

    private static readonly TimeSpan Boot = TimeSpan.FromMinutes(4), Change = TimeSpan.FromSeconds(90);

    private readonly long _begun = Stopwatch.GetTimestamp();
    private readonly List<string> _failures = [];
    private RealHost _host = null!;
    private string _log = "", _address = "";

    [Fact]
    public async Task A_guest_uses_a_USB_stick_a_PCI_card_and_a_whole_disk_which_no_other_hypervisor_can_open()
    {
        Skip.For(RealCluster.WhyNot);
        string package = PackageFile.Find();
        GuestImage guest = await GuestImages.GenericAsync();
        Skip.For(guest.MissingBecause);
        RealImage bookworm = await RealImage.PrepareAsync(DebianRelease.Bookworm);
        HostQemu qemu = await HostQemu.ChooseAsync(await RealImage.PrepareAsync(DebianRelease.Trixie));
        await using RealLan lan = await RealLan.CreateAsync();
        HostDevices devices = new(lan);
        _log = Path.Combine(lan.Directory, "steps.log");
        _host = new(lan, await devices.CreateAsync(qemu, "first text"), bookworm, 1);
        await _host.CreateAsync();
        Say("the host has booted");

        // A run takes long, so it goes on after a failure if later steps can still succeed.
        if (await StepAsync("Kcore is installed", () => InstallAsync(package, guest.Path!, lan)))
        {
            await StepAsync("only the spare devices are free", CheckListAsync);
            if (await StepAsync("the VM boots with the card and the disk", StartAsync))
            {
                await UseAsync(devices);
            }
        }

        Assert.True(_failures.Count == 0, string.Join("\n\n", _failures));
    }

    private async Task UseAsync(HostDevices devices)
    {
        await StepAsync("the guest reaches the LAN through the card", ReachLanAsync);
        await StepAsync("the guest writes to the disk", () => WriteDiskAsync(sector: "0"));
        if (await StepAsync("the running guest gets the stick", AttachStickAsync))
        {
            await StepAsync("the stick returns after it was unplugged", () => ReplugAsync(devices));
        }

        await StepAsync("another hypervisor can open none of the devices", CheckOtherAsync);
        if (await StepAsync("the VM returns after a reboot of the host", RebootAsync))
        {
            await StepAsync("the guest has the stick again", () => ReadStickAsync("second text"));
            await StepAsync("the guest has the card again", ReachLanAsync);
            await StepAsync("the guest has the disk again", () => WriteDiskAsync(LastSector));
        }

        await StepAsync("the host has the stick, the card and the written disk after a stop", StopAsync);
    }

    private async Task InstallAsync(string package, string guest, RealLan lan)
    {
        string sector = Path.Combine(lan.Directory, "sector");
        BootSector.WriteImage(sector);
        await _host.ReceiveAsync(sector, "sector");
        await _host.ReceiveAsync(guest, "generic");
        await _host.ReceiveAsync(package, "kcore.deb");
        await _host.RunAsync($"modprobe {HostDevices.CardDriver}; dpkg --install kcore.deb");
        await _host.UntilAsync("kctl wait network default", Boot);
        _address = await _host.RunAsync($"{Create("owner", "generic")} --memory 256 --stopped -o json | jq -r .vm.address");
    }

    private static string Create(string vm, string image) => $"kctl create vm {vm} --image /root/{image} --firmware bios --cpus 1 --cpu-type host --disk 1G";

    private async Task CheckListAsync()
    {
        Assert.Equal(HostDevices.CardDriver, await _host.RunAsync(CardDriver));
        string ownCard = "pci-" + await _host.RunAsync("basename $(readlink -f /sys/class/net/eth0/device/..)");
        ImmutableArray<DeviceInfo> all = await ListAsync();
        Assert.All([Stick, Card, Disk], id => Assert.Equal(DeviceInfo.Free, StateOf(all, id)));
        foreach (string own in (string[])[ownCard, "disk-virtio-h1-system"])
        {
            Assert.Equal(DeviceInfo.Unavailable, StateOf(all, own));
            CommandResult refused = await _host.TryAsync($"kctl attach device owner {own}");
            Say(refused.Stderr);
            Assert.NotEqual(0, refused.ExitCode);
        }

        Assert.DoesNotContain(await ListAsync(), device => device.Vm is not null);
    }

    private async Task StartAsync()
    {
        Say(await _host.RunAsync($"exec 2>&1; kctl attach device owner {Card}; kctl attach device owner {Disk}; kctl start vm owner"));
        await RunsAsync();
        Assert.Equal("vfio-pci", await _host.RunAsync(CardDriver));
    }

    private async Task RunsAsync()
    {
        await HasKvmAsync("owner");
        await InGuestAsync("true", Boot);
        await InGuestAsync($"modprobe -a xhci_pci usb_storage sd_mod {HostDevices.CardDriver}", Change);
    }

    private Task<string> HasKvmAsync(string vm) =>
        _host.UntilAsync($"ls -l /proc/$(systemctl show --value --property MainPID kcore-vm-{vm})/fd | grep kvm-vcpu", Boot);

    private async Task ReachLanAsync() => Assert.Equal($"lan {InLan}", await InGuestAsync(
        $"""
        card=$(grep -l {HostDevices.CardMac} /sys/class/net/*/address | cut -d / -f 5)
        ip address replace {InLan}/24 dev $card
        ip link set $card up
        sleep 2 | nc -w 5 {RealLan.Router} 7000 | grep lan
        """,
        Change));

    private Task<string> WriteDiskAsync(string sector) => InGuestAsync(
        $"""
        disk=$(grep -lx {DiskSerial} /sys/block/*/serial | cut -d / -f 4)
        test -b /dev/$disk
        echo written to {sector} | dd of=/dev/$disk bs=512 seek={sector} conv=notrunc,fsync
        """,
        Change);

    private async Task AttachStickAsync()
    {
        Say(await _host.RunAsync($"kctl attach device owner {Stick} 2>&1"));
        await ReadStickAsync("first text");
    }

    private async Task ReadStickAsync(string text)
    {
        await InGuestAsync($"for disk in /dev/sd?; do head -c 512 $disk | head -n 1; done | grep -x \"{text}\"", Change);
        await HasStateAsync(DeviceInfo.Attached, Stick, Card, Disk);
    }

    private async Task ReplugAsync(HostDevices devices)
    {
        const string Status = "status=$(kctl status 2>&1 || true); echo \"$status\"";
        await devices.UnplugStickAsync();
        await StepAsync("the unplugged stick is reported", async () =>
        {
            await HasStateAsync(DeviceInfo.Missing, Stick);
            Say(await _host.UntilAsync($"{Status}; [[ $status == *{Stick}* ]]", Change));
        });

        await devices.PlugStickAsync("second text");
        await ReadStickAsync("second text");
        await _host.UntilAsync($"{Status}; [[ $status != *{Stick}* ]]", Change);
    }

    private async Task CheckOtherAsync()
    {
        await _host.RunAsync($"{Create("other", "sector")} --memory 160");
        await HasKvmAsync("other");
        string permitted = await _host.RunAsync($"""
            stick=/dev/$(udevadm info --query=name $(dirname $(grep -lx {HostDevices.StickSerial} /sys/bus/usb/devices/*/serial)))
            card=/dev/vfio/$(basename $(readlink {CardPath}/iommu_group))
            {Confinement.DeviceScript("other", "kvm=/dev/kvm", "stick=$stick", "card=$card", $"disk={DiskPath}")}
            kctl delete vm other --force > /dev/null
            """);

        static IEnumerable<string> May(string who, params string[] nodes) =>
            nodes.SelectMany(node => (string[])[$"{who} may read {node}", $"{who} may write {node}"]);
        Assert.Equal([.. May("root", "kvm", "stick", "card", "disk"), .. May("hypervisor", "kvm")], permitted.Split('\n'));
    }

    private async Task RebootAsync()
    {
        await _host.RebootAsync();
        await _host.RunAsync($"modprobe {HostDevices.CardDriver}");
        Say("the host has booted");
        await RunsAsync();
    }

    private async Task StopAsync()
    {
        // A hypervisor that is killed returns nothing itself. On a slow host, the command gives up before the unit has ended.
        await _host.TryAsync("kctl stop vm owner --force");
        await _host.UntilAsync("ls /dev/disk/by-id/usb-*", Change);
        Assert.Equal("vfio-pci", await _host.RunAsync(CardDriver));
        await _host.RunAsync($"kctl detach device owner {Card}");
        await _host.UntilAsync($"{CardDriver} | grep -x {HostDevices.CardDriver}", Change);
        foreach (string sector in (string[])["0", LastSector])
        {
            Assert.Equal($"written to {sector}", await _host.RunAsync($"dd if={DiskPath} iflag=direct bs=512 skip={sector} count=1 | tr -d '\\0'"));
        }
    }

    private static string StateOf(ImmutableArray<DeviceInfo> devices, string id) =>
        devices.SingleOrDefault(device => device.Id == id)?.State ?? $"no {id} among {string.Join(", ", devices.Select(device => device.Id))}";

    private async Task<ImmutableArray<DeviceInfo>> ListAsync() =>
        JsonSerializer.Deserialize(await _host.UntilAsync("kctl get devices -o json", Change), ApiJson.Default.DeviceReport)!.Devices;

    private Task<TimeSpan> HasStateAsync(string state, params string[] ids) =>
        Until.SeenAsync(Change, $"{string.Join(", ", ids)}: {state}", async () =>
        {
            ImmutableArray<DeviceInfo> all = await ListAsync();
            string[] states = [.. ids.Select(id => StateOf(all, id))];
            return states.All(found => found == state) ? null : string.Join(", ", states);
        });

    /// <summary>Repeats a script without single quotes in the guest until it succeeds.</summary>
    private Task<string> InGuestAsync(string script, TimeSpan within) => _host.UntilAsync(Post(script), within);

    private string Post(string script) =>
        $"curl --silent --show-error --fail-with-body --connect-timeout 5 --max-time 60 --data-binary '{script}' http://{_address}/cgi-bin/run";

    /// <returns>Whether the step has succeeded.</returns>
    private async Task<bool> StepAsync(string claim, Func<Task> step)
    {
        try
        {
            await step();
            Say(claim);
            return true;
        }
        catch (Exception e) when (e is Xunit.Sdk.XunitException or CommandFailedException or NotInTimeException or TimeoutException or JsonException)
        {
            _failures.Add($"Not true: {claim}. {e.Message}");
            Say(_failures[^1]);
            Say((await _host.TryAsync($"{HostState}\n{Post("dmesg | tail -n 40; ip address; cat /proc/partitions /proc/interrupts")}")).Stdout);
            return false;
        }
    }

    private void Say(string text)
    {
        string line = $"{Stopwatch.GetElapsedTime(_begun).TotalSeconds:0} s: {text}";
        output.WriteLine(line);
        File.AppendAllLines(_log, [line]);
    }
}
