using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Files;
using Kcore.Netlink;
using Kcore.Netlink.Tap;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>Decides who may open the TAP devices of VMs. Only the owner of a device and privileged programs can open it.</summary>
internal static class GuestTaps
{
    /// <summary>Gives devices to the user of the VM's hypervisor, which owns the directory of the sockets.</summary>
    public static void Give(VmFiles files, params IEnumerable<string> devices) => SetOwner(files.Name, devices, () => SystemUser.OwnerOf(files.Sockets));

    /// <summary>
    /// Gives the devices of a VM that is off to root. Before Linux 7.3, every user may open a device without an owner. The user of its last hypervisor
    /// may be that of another VM later.
    /// </summary>
    public static void Reserve(string vm, IEnumerable<string> devices) => SetOwner(vm, devices, () => SystemUser.Root);

    /// <summary>Skips the devices of other guests, because a hypervisor can change the file that names its devices. It cannot change their aliases.</summary>
    private static void SetOwner(string vm, IEnumerable<string> devices, Func<SystemUser> user)
    {
        if (HypervisorUser.Find() is null)
        {
            return;
        }

        bool NamesVm(string word) => word.Split('=') is ["nic", var nic] && GuestPattern.Matches(vm, nic);
        foreach (string device in devices.Where(d => Read(d, "ifalias").Split(' ').Any(NamesVm)))
        {
            uint owner = user().UserId;
            try
            {
                if (Read(device, "owner") != owner.ToString(CultureInfo.InvariantCulture))
                {
                    ForkLock.Hold(() => TapDevice.SetOwner(device, owner));
                }
            }
            catch (NetlinkException)
            {
                // A program has the device open, or it is no TAP device. The hypervisor reports this, with the name of the device.
            }
        }
    }

    /// <returns>An empty text if the device does not exist.</returns>
    private static string Read(string device, string attribute)
    {
        try
        {
            return File.ReadAllText($"/sys/class/net/{Path.GetFileName(device)}/{attribute}").Trim();
        }
        catch (IOException)
        {
            return "";
        }
    }
}
