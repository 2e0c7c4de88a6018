using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;

namespace Kcore.Daemon.Vms.Records;

/// <summary>Carries the machine type and PCI ports of a VM through a backup. Guests name NICs and disks by their ports. Pure.</summary>
internal static class VmLayouts
{
    public static VmLayout Of(VmRecord vm) => new(
        [
            .. vm.Disks.Where(disk => !disk.IsLeaving).Select(disk => new DevicePort(NameOf(disk), disk.Port)).OrderBy(disk => disk.Port),
            .. vm.Nics.Where(nic => nic.Stage != VmNicStage.Leaving).Select((nic, index) => new DevicePort(NameOfNic(index), nic.Port)),
        ],
        vm.Machine);

    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static VmLayout? Read(string? json)
    {
        try
        {
            VmLayout? layout = json is null ? null : JsonSerializer.Deserialize(json, ApiJson.Default.VmLayout);
            return layout is { Ports.IsDefault: true } ? throw new JsonException("it has no ports") : layout;
        }
        catch (JsonException e)
        {
            throw Errors.Invalid($"the layout of the VM is damaged: {e.Message}");
        }
    }

    /// <summary>Gives the devices of a new VM their former ports. Changes nothing if two would share a port, or one is invalid.</summary>
    public static VmRecord WithPorts(VmRecord vm, VmLayout layout)
    {
        int? PortOf(string device, int? usual) =>
            usual is not null && layout.Ports.FirstOrDefault(p => p?.Device == device) is { } former ? former.Port : usual;
        VmRecord placed = vm with
        {
            Disks = [.. vm.Disks.Select(disk => disk with { Port = PortOf(NameOf(disk), disk.Port) ?? disk.Port })],
            Nics = [.. vm.Nics.Select((nic, index) => nic with { Port = PortOf(NameOfNic(index), nic.Port) })],
        };
        return placed.Disks.Length + placed.OtherPorts.Length + placed.FreePorts.Length == VmRecord.Ports ? placed : vm;
    }

    private static string NameOf(VmDisk disk) => $"disk/{disk.Name}";

    private static string NameOfNic(int index) => $"nic/{index}";
}
