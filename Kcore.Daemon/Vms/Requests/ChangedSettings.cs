using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Selects the values of a VM that <see cref="ChangeText"/> shows. Its JSON would reveal secrets and internal state. Pure.</summary>
internal static class ChangedSettings
{
    /// <summary>Returns the settings that differ.</summary>
    /// <param name="fields">As in <see cref="VmReceipt.Fields"/>. Other commands may have changed other fields meanwhile.</param>
    public static IEnumerable<ChangedValue> Of(VmRecord before, VmRecord after, ImmutableArray<string> fields, Func<NodeId, string> nameOf)
    {
        return fields.Select(ChangeOf).OfType<ChangedValue>();

        ChangedValue? ChangeOf(string field) => field switch
        {
            "storageSizeBytes" => Change("disk", v => ByteSize.Text(v.DiskBytes ?? 0)),
            "desiredState" => Change("desired state", v => v.IsWanted ? "running" : "stopped"),
            "machine" => Change("machine", v => v.Machine + (v.Identity is not null && before.Identity is null ? " with a UUID" : "")
                + (v.IsTunedForWindows && !before.IsTunedForWindows ? ", tuned for Windows" : "")
                + (v.IsTunedForLinux && !before.IsTunedForLinux ? ", tuned for Linux" : "")),
            "isos" => Change(
                "ISO files",
                v => string.Join(", ", v.Isos.Select(i => ShownUrl.Of(i.Asked))),
                isRenewed: !before.Isos.SequenceEqual(after.Isos)),
            "boot" => Change("boot", v => v.BootsFromIso ? "iso" : "disk"),
            "allowSpoofing" => Change("spoofing allowed on", v => string.Join(", ", v.Nics.Where(n => n.AllowSpoofing).Select(n => n.Key))),
            "ip" => Change("addresses", v => string.Join(", ", v.Nics.Select(AddressOf))),
            "vlans" => Change("VLANs", v => string.Join(", ", v.Nics.Where(n => !n.Vlans.IsEmpty).Select(n => $"{n.Vlans} on {n.Key}"))),
            "link" => Change("link down on", v => string.Join(", ", v.Nics.Where(n => n.IsLinkDown == true).Select(n => n.Key))),
            HardwareChanges.NicModel =>
                Change("NIC models", v => string.Join(", ", v.Nics.Select(n => $"{n.Model ?? GuestHardware.Nic(v.Os)} on {n.Key}"))),
            HardwareChanges.Field => Change("hardware", HardwareOf, isRenewed: true),
            HardwareChanges.NewTpm => new ChangedValue("TPM state", "old", "new"),
            "protect" or "copyOn" => Change("high availability", ProtectionOf),
            _ => VmSetting.All.FirstOrDefault(setting => setting.Field == field)?.ChangeOf(before.Spec, after.Spec),
        };

        ChangedValue? Change(string name, Func<VmRecord, string?> value, bool isRenewed = false) =>
            value(before) == value(after) && !isRenewed ? null : new ChangedValue(name, value(before), value(after));

        string ProtectionOf(VmRecord vm) => vm.Protection switch
        {
            null => "off",
            { Chosen: { } peer } => $"on, with the replica on {nameOf(peer)}",
            _ => "on",
        };
    }

    private static string AddressOf(VmNic nic) => $"{nic.Address?.ToString() ?? "automatic"} on {nic.Key}";

    private static string? HardwareOf(VmRecord vm) => vm.Hardware is not { } hardware ? null : string.Join(
        ", ",
        [.. (hardware.Disks ?? []).Select(d => $"{d.Name} on {d.Controller}"), $"boots {hardware.BootDisk ?? VmDisk.Boot}", $"TPM {hardware.Tpm ?? "none"}"]);
}
