using Kcore.Daemon.Cluster;

namespace Kcore.Daemon.Vms.Records;

/// <summary>
/// The ids that a guest reads from its hardware. A VM with them also has a balloon device and <see cref="Drivers.NicQueues"/>. VMs of older versions have none of
/// this until a user requests the newest hardware. The names of the properties are stored, so they must not change.
/// </summary>
/// <param name="Uuid">The UUID of the system in SMBIOS. It stays the same for the life of the guest, also after a restore. A copy gets another one.</param>
/// <param name="Generation">
/// Changes when the disks go back in time. A domain controller of Windows then does not use the same numbers for its changes again
/// (docs/specs/vmgenid.rst in the sources of QEMU).
/// </param>
internal sealed record MachineIdentity(Guid Uuid, Guid Generation)
{
    public static MachineIdentity New() => Of(NewUuid());

    /// <summary>Returns the ids for a known guest that continues with an earlier state of its disks.</summary>
    public static MachineIdentity Of(Guid uuid) => new(uuid, NewUuid());

    public MachineIdentity NextGeneration() => Of(Uuid);

    /// <summary>Returns a UUID of version 4 (RFC 9562, section 5.4).</summary>
    private static Guid NewUuid()
    {
        byte[] bytes = Uid.Bytes(Uid.NewRandom());
        (bytes[6], bytes[8]) = ((byte)((bytes[6] & 0x0f) | 0x40), (byte)((bytes[8] & 0x3f) | 0x80));
        return new Guid(bytes, bigEndian: true);
    }
}
