using System.Collections.Immutable;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Names the settings that end with a detached NIC. Pure.</summary>
internal static class DetachedNic
{
    /// <summary>Returns the commands that give a VM the NIC again. Null if it has no setting that a user has made.</summary>
    /// <param name="mac">The present MAC. It selects the NIC also among several on one network. Empty if there is none yet.</param>
    public static ImmutableArray<string>? Warnings(string vm, VmNic nic, string mac)
    {
        string atAttach = Flag("--ip", nic.Address?.ToString()) + (nic.AllowSpoofing ? " --allow-spoofing" : "")
            + Flag("--vlans", nic.Vlans.Text);
        string afterwards = Flag("--nic-model", nic.Model) + Flag("--link", nic.IsLinkDown == true ? "down" : null);
        if (atAttach + afterwards == "" && nic is { Mac: null, PciAddress: null })
        {
            return null;
        }

        string attach = $"kctl attach nic --vm {vm} --network {nic.Network}{Flag("--mac", mac)}{atAttach}";
        string set = afterwards == "" ? "" : $", then kctl set vm {vm} --network {(mac == "" ? nic.Network : mac)}{afterwards}";
        string commands = $"the settings of the NIC end with it; to get them back: {attach}{set}";
        return nic.PciAddress is null ? [commands] : [commands, $"only a manifest can give a NIC its pciAddress {nic.PciAddress} again"];
    }

    private static string Flag(string name, string? value) => string.IsNullOrEmpty(value) ? "" : $" {name} {value}";
}
