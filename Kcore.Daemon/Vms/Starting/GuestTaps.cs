using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Running;
using Kcore.Netlink;
using Kcore.Netlink.Tap;

namespace Kcore.Daemon.Vms.Starting;

/// <summary>Lets hypervisors open the TAP devices of their guests. They have no privileges, and Linux 7.3 opens a device without an owner only for privileged programs.</summary>
internal static class GuestTaps
{
    /// <summary>Makes the user of the hypervisors the owner. Skips devices of other programs, because a hypervisor can change the file that names its devices.</summary>
    public static void Give(params IEnumerable<string> devices)
    {
        if (SystemUser.Find(VmUnits.User) is not { } user)
        {
            return;
        }

        foreach (string device in devices.Where(DerivedNames.IsOwnPort))
        {
            try
            {
                TapDevice.SetOwner(device, user.UserId);
            }
            catch (NetlinkException)
            {
                // A program has the device open, or it is no TAP device. The hypervisor reports this, with the name of the device.
            }
        }
    }
}
