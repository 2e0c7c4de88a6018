using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;

namespace Kcore.Ctl.Commands;

/// <summary>Creates a VM as the copy of another one, or of a snapshot.</summary>
internal static class VmCopy
{
    /// <summary>Returns the request for a copy: what the user has given, and the rest from the original. Addresses and MACs are never copied.</summary>
    /// <param name="source">A VM, or one of its snapshots as VM/SNAPSHOT.</param>
    public static CreateVmRequest RequestFor(Session session, string source, CreateVmRequest given)
    {
        if (given.TargetNode is not null || given.AnyNode is not null)
        {
            throw CommandFailure.Invalid("a copy is created on this node; it can move afterwards", $"kctl move vm {given.Name}");
        }

        string original = source.Split('/')[0];
        CreateVmRequest known = SpecOf(session, original);
        return given with
        {
            Description = given.Description ?? known.Description,
            Labels = known.Labels?.SetItems(given.Labels ?? LabelText.None) ?? given.Labels,
            Cpu = given.Cpu ?? known.Cpu,
            MemoryBytes = given.MemoryBytes ?? known.MemoryBytes,
            StorageSizeBytes = given.StorageSizeBytes ?? known.StorageSizeBytes,
            Nics = given.Nics is { } nics
                ? [.. nics.Select((nic, i) => InPlaceOf(known.Nics?.ElementAtOrDefault(i), nic))]
                : [.. (known.Nics ?? []).Select(n => n with { Ip = null, MacAddress = null })],
            Disks = source == original ? known.Disks : [.. (known.Disks ?? []).Where(d => d.Name is null), .. RemoteDisk.FurtherOf(session, source)],
            Os = given.Os ?? known.Os,
            Firmware = given.Firmware ?? known.Firmware,
            Hardware = given.Hardware ?? known.Hardware,
            SshKeys = given.SshKeys ?? known.SshKeys,

            // The disk may still have the keys that were replaced, and so may the user data.
            SshKeysRevision = given.UserData is null ? known.SshKeysRevision : null,
            PasswordHash = given.Password is null ? known.PasswordHash : null,
            UserData = given.UserData ?? known.UserData,
            CpuType = given.CpuType ?? known.CpuType,
            After = given.After ?? known.After,
            AfterTimeoutSeconds = given.AfterTimeoutSeconds ?? (given.After is null ? known.AfterTimeoutSeconds : null),
            Restart = given.Restart ?? known.Restart,
            Hypervisor = given.Hypervisor ?? known.Hypervisor,
        };
    }

    /// <summary>Gives a NIC the card of the original, so that an imported guest recognises it.</summary>
    public static VmNicRequest InPlaceOf(VmNicRequest? original, VmNicRequest nic) =>
        nic with { Model = nic.Model ?? original?.Model, PciAddress = nic.PciAddress ?? original?.PciAddress };

    /// <returns>The <see cref="VmReceipt"/> in the JSON of the daemon.</returns>
    public static byte[] Create(Session session, string source, CreateVmRequest request)
    {
        string[] further = [.. RemoteDisk.Further(request).Select(d => d.Name!)];
        var disks = new VmFromDisk(
            use => RemoteDisk.UseAll(session, Paths.VmOrSnapshot(source) + Routes.Disk, further, (name, disk) => use(name, new ServedContent(disk))),
            session.Client.Get(Paths.VmOrSnapshot(source) + Routes.UefiVariables));

        // The disks may be encrypted with a key in the TPM.
        byte[] tpm = BackupDescription.Packed(session.Client, Paths.VmOrSnapshot(source) + Routes.Tpm);
        return (disks with { CopyOf = source, Tpm = tpm }).Create(session, request);
    }

    /// <summary>Returns the request that would create an existing VM.</summary>
    public static CreateVmRequest SpecOf(Session session, string vm) => Replies.Read(session.Client.Get(Paths.Vm(vm)), Replies.Json.VmDetail).Spec
        ?? throw CommandFailure.Invalid($"the node of VM '{vm}' has an older version, which cannot describe the VM", $"kctl describe vm {vm}");
}
