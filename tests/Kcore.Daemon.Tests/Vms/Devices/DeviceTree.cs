using Kcore.Daemon.Vms.Devices;

namespace Kcore.Daemon.Tests.Vms.Devices;

/// <summary>The files by which Linux describes the devices of a host, in a directory. The layout is that of Linux 6.1 with udev.</summary>
internal sealed class DeviceTree(string root)
{
    private int _numbers;

    public KernelFiles Files { get; } = new(root);

    /// <param name="code">Class and subclass.</param>
    /// <param name="group">Null if the IOMMU is off.</param>
    /// <returns>The directory of the device, as do the other methods.</returns>
    public string Card(string address, string code, string model, int? group)
    {
        string directory = $"/sys/devices/pci0000:00/{address}";
        Put(directory, ("class", $"0x{code}00"), ("vendor", $"0x{model[..4]}"), ("device", $"0x{model[5..]}"), ("driver_override", "(null)"));
        Link($"/sys/bus/pci/devices/{address}", directory);
        if (group is not null)
        {
            Put($"/sys/kernel/iommu_groups/{group}", ("type", "DMA"));
            Link($"{directory}/iommu_group", $"/sys/kernel/iommu_groups/{group}");
        }

        return directory;
    }

    /// <summary>Plugs in a USB device. Each call gives it another number, as the kernel does.</summary>
    public string Usb(string port, string model, string? serial, string controller = "/sys/devices/platform/usb")
    {
        string directory = $"{controller}/usb1/{port}";
        Put(directory, ("bDeviceClass", "00"), ("idVendor", model[..4]), ("idProduct", model[5..]), ("product", "Stick"), ("serial", serial ?? ""));
        Put(directory, ("busnum", "1"), ("devnum", $"{++_numbers}"));
        Link($"/sys/bus/usb/devices/{port}", directory);
        return directory;
    }

    public void Unplug(string port) => File.Delete(Files.PathOf($"/sys/bus/usb/devices/{port}"));

    /// <summary>Adds a disk with one partition.</summary>
    /// <param name="links">Its names in <c>/dev/disk/by-id</c>.</param>
    public string Disk(string name, string parent, string serial, params string[] links)
    {
        string directory = $"{parent}/{name}";
        int major = 100 + ++_numbers;
        Put(directory, ("size", "2048"), ("dev", $"{major}:0"), ("device/model", "Disk 1"));
        Put(directory, ("queue/logical_block_size", "512"), ("queue/physical_block_size", "4096"));
        Put(directory, ($"{name}1/partition", "1"), ($"{name}1/dev", $"{major}:1"));
        Put("/run/udev/data", ($"b{major}:0", $"E:ID_SERIAL_SHORT={serial}"));
        Put("/dev", (name, ""));
        Link($"/sys/block/{name}", directory);
        Array.ForEach(links, link => Link($"/dev/disk/by-id/{link}", $"/dev/{name}"));
        return directory;
    }

    public string Interface(string name, string card, string mac = "02:00:00:00:00:01")
    {
        Put($"{card}/net/{name}", ("address", mac), ("addr_assign_type", "0"));
        Link($"/sys/class/net/{name}", $"{card}/net/{name}");
        return $"{card}/net/{name}";
    }

    public void Put(string directory, params (string Name, string Text)[] files)
    {
        foreach ((string name, string text) in files)
        {
            string path = Files.PathOf($"{directory}/{name}");
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, text + "\n");
        }
    }

    public void Link(string link, string target)
    {
        string path = Files.PathOf(link);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.Delete(path);
        File.CreateSymbolicLink(path, Path.GetRelativePath(Path.GetDirectoryName(link)!, target));
    }
}
