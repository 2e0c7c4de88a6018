using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>A USB device, a PCI device or a whole disk that the old host has passed through. Pure.</summary>
/// <param name="Kind">As <see cref="DeviceInfo.Kind"/>.</param>
/// <param name="Address">Where the device was, for people.</param>
/// <param name="Names">
/// What identifies the device on another host: <c>VENDOR:PRODUCT</c>, a path in <c>/dev/disk/by-id</c>, or PCI addresses with their domain. An address
/// without a function stands for all functions. Empty if the description has none of these.
/// </param>
internal sealed partial record ForeignDevice(string Key, string Kind, string Address, ImmutableArray<string> Names)
{
    private const RegexOptions Options = RegexOptions.ExplicitCapture | RegexOptions.IgnoreCase | RegexOptions.CultureInvariant;
    private const int Timeout = 10_000;

    public string Title => $"{Key} ({Kind switch { DeviceInfo.Usb => "USB device", DeviceInfo.Pci => "PCI device", _ => "whole disk" }} {Address})";

    /// <param name="address">A port identifies nothing, because another host has other ports.</param>
    public static ForeignDevice Usb(string key, string address) => UsbId().Match(address) is { Success: true } id
        ? new(key, DeviceInfo.Usb, address, [$"{id.Groups["vendor"].Value}:{id.Groups["product"].Value}"])
        : new(key, DeviceInfo.Usb, address, []);

    /// <param name="address">Several addresses are separated by semicolons.</param>
    public static ForeignDevice Pci(string key, string address)
    {
        string[] parts = address.Split(';', StringSplitOptions.TrimEntries);
        return parts.All(part => PciId().IsMatch(part))
            ? new(key, DeviceInfo.Pci, address, [.. parts.Select(part => part.Count(c => c == ':') == 1 ? $"0000:{part}" : part)])
            : new(key, DeviceInfo.Pci, address, []);
    }

    /// <returns>Null for a file, a partition or a volume.</returns>
    public static ForeignDevice? Disk(ForeignFile file) => file.Location is { } path && WholeDisk().IsMatch(path)
        ? new(file.Key, DeviceInfo.Disk, path, IsUnstable(path) ? [] : [path])
        : null;

    /// <summary>Whether the path leads to another disk on another host, or even after a reboot.</summary>
    public static bool IsUnstable(string path) => UnstablePath().IsMatch(path);

    [GeneratedRegex("^(0x)?(?<vendor>[0-9a-f]{4}):(0x)?(?<product>[0-9a-f]{4})$", Options, Timeout)]
    private static partial Regex UsbId();

    [GeneratedRegex(@"^([0-9a-f]{4,8}:)?[0-9a-f]{2}:[0-9a-f]{2}(\.[0-7])?$", Options, Timeout)]
    private static partial Regex PciId();

    [GeneratedRegex("^/dev/((s|v|h|xv)d[a-z]+|nvme[0-9]+n[0-9]+|disk/by-id/(?!dm-|lvm-|md-)(?!.*-part[0-9]+$)[^/]+)$", Options, Timeout)]
    private static partial Regex WholeDisk();

    [GeneratedRegex("^/dev/((s|v|h|xv)d[a-z]+[0-9]*|(nvme[0-9]+n|mmcblk|loop|dm-|md)[0-9]+(p[0-9]+)?|disk/by-path/.+)$", Options, Timeout)]
    private static partial Regex UnstablePath();
}
