using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class DeviceText
{
    /// <summary>The names of PCI devices can be longer than a terminal is wide.</summary>
    private const int NameMax = 44;

    public static void WriteList(TextWriter output, ImmutableArray<DeviceInfo> devices)
    {
        if (devices.IsEmpty)
        {
            output.WriteLine("There are no devices.");
            return;
        }

        Table.Write(
            output,
            [new("NODE"), new("ID"), new("NAME"), new("STATE"), new("VM"), new("NOTE")],
            devices.Select(d => ImmutableArray.Create(
                d.Node, d.Id, NameOf(d) is { Length: > NameMax } name ? $"{name[..(NameMax - 3)]}..." : NameOf(d), d.State, d.Vm ?? "", NoteOf(d) ?? "")));
    }

    public static void WriteChanged(TextWriter output, DeviceInfo device)
    {
        string title = $"device {device.Id} ({NameOf(device)})", vm = $"VM '{device.Vm}' on node {device.Node}";
        output.WriteLine(Printable.Of(device.State switch
        {
            DeviceInfo.Detached => $"detached {title} from {vm}",
            DeviceInfo.Detaching => $"{title} will be detached from {vm}",
            _ => $"attached {title} to {vm}",
        }));
        bool isAttached = device.State is not (DeviceInfo.Detached or DeviceInfo.Detaching);
        string?[] notes =
        [
            device.Group is { IsDefaultOrEmpty: false } group ? $"with the rest of its IOMMU group: {string.Join(", ", group)}" : null,
            isAttached && device.HasData == true ? "backups and snapshots of the VM lack the data on this device" : null,
            device.Reason,
        ];
        foreach (string note in notes.OfType<string>())
        {
            output.WriteLine(Printable.Of($"  {note}"));
        }
    }

    /// <summary>Returns the line of a device in the description of its VM.</summary>
    public static string Line(DeviceInfo device) => string.Concat(
        $"{device.Id}  {NameOf(device)}",
        device.HasData == true ? ", not in backups" : "",
        device.State == DeviceInfo.Attached ? "" : $", {device.State}",
        device.Reason is null ? "" : $": {device.Reason}");

    private static string NameOf(DeviceInfo device) => device.SizeBytes is { } bytes ? $"{device.Name}, {ByteSize.Text(bytes)}" : device.Name;

    private static string? NoteOf(DeviceInfo device) =>
        device.Reason ?? (device.Group is { IsDefaultOrEmpty: false } group ? $"only together with {string.Join(", ", group)}"
            : device.KernelName is { } name ? $"the host calls it {name}"
            : null);
}
