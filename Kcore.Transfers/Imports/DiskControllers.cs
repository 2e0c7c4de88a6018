using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>Replaces the controllers that Kcore cannot provide, and those from which the firmware would have to boot but cannot. Pure.</summary>
internal static class DiskControllers
{
    private static readonly (int Channel, int Unit)[] IdePlaces = [(0, 0), (0, 1), (1, 0), (1, 1)];

    /// <summary>Nearly every guest has a driver for SATA. An old Windows gets IDE instead, as long as IDE has a free place.</summary>
    /// <returns>The disks of the VM, in the same order.</returns>
    public static List<ForeignDisk> Choose(ForeignVm vm)
    {
        HashSet<string> unbootable =
        [
            .. vm.Disks.Where((disk, index) => !disk.IsUnsupported && (index == 0 || disk.MayBoot))
                .Select(disk => disk.Hardware.Controller).Where(controller => !BootControllers.Boots(vm.Firmware, controller)),
        ];
        IEnumerable<(int Channel, int Unit)> taken =
            vm.Disks.Where(d => d is { IsUnsupported: false, Hardware.Controller: "ide" }).Select(d => (d.Hardware.Target ?? 0, d.Hardware.Unit ?? 0));
        Queue<(int Channel, int Unit)> ide = new(OldWindows.LacksSata(vm) && !vm.IsQ35 ? IdePlaces.Except(taken) : []);
        List<ForeignDisk> disks = [];
        int onSata = 0;
        foreach (ForeignDisk disk in vm.Disks)
        {
            DiskHardware was = disk.Hardware, now = new(was.Name, "ahci") { Serial = was.Serial, Wwn = was.Wwn };
            if (!disk.IsUnsupported && !unbootable.Contains(was.Controller))
            {
                disks.Add(disk);
            }
            else if (ide.TryDequeue(out (int Channel, int Unit) place))
            {
                now = now with { Controller = "ide", Target = place.Channel, Unit = place.Unit };
                disks.Add(new ForeignDisk(disk.File, now) { Replaces = was.Controller });
            }
            else
            {
                (int number, int port) = Math.DivRem(onSata++, ForeignVm.SataPorts);
                disks.Add(new ForeignDisk(disk.File, now with { Target = port }, $"replacement {number}") { Replaces = was.Controller });
            }
        }

        return disks;
    }

    /// <summary>Returns the usual name of a controller that replaces another one.</summary>
    public static string NameOf(ForeignDisk disk) => disk.Hardware.Controller == "ide" ? "IDE" : "SATA";
}
