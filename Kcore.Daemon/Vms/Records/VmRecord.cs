using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Records;

/// <summary>The phase in the life of a VM. The numbers are stored, so they must not change.</summary>
internal enum VmPhase
{
    /// <summary>The image, the disk or NICs are missing. After a crash, the daemon continues the creation.</summary>
    Creating = 0,
    Ready = 1,

    /// <summary>Processes, devices, files and addresses are being removed. The record is deleted last.</summary>
    Deleting = 2,

    /// <summary>The disk is being copied to another node, which takes the VM over afterwards.</summary>
    Leaving = 3,

    /// <summary>The disk is being received from another node.</summary>
    Arriving = 4,

    /// <summary>The stored record cannot be read. Only the id and the name are known, and the VM can only be deleted. Never stored.</summary>
    Unreadable = 5,

    /// <summary>The disk is being replaced by that of a snapshot.</summary>
    RollingBack = 6,

    /// <summary>The VM is on another node, and this node keeps a copy of its disk (<see cref="HighAvailability.VmStandby"/>).</summary>
    Standby = 7,

    /// <summary>The NICs and the directories are getting the name <see cref="VmRecord.NewName"/>.</summary>
    Renaming = 8,

    /// <summary>The directory of the VM is moving to another storage of this node (<see cref="VmRecord.Relocation"/>).</summary>
    Relocating = 9,
}

/// <summary>Whether to restart a VM whose hypervisor has ended. The numbers are stored, so they must not change.</summary>
internal enum VmRestart
{
    /// <summary>Restart the VM unless its guest has shut down by itself.</summary>
    OnFailure = 0,
    Always = 1,
    Never = 2,
}

/// <summary>A VM of this node. The record is stored before any part of the VM is created.</summary>
internal sealed record VmRecord
{
    /// <summary>Number of PCIe ports for data disks and NICs.</summary>
    public const int Ports = 16;

    public required UInt128 Id { get; init; }

    public required string Name { get; init; }

    /// <summary>Null unless the phase is <see cref="VmPhase.Renaming"/>.</summary>
    public string? NewName { get; init; }

    public required VmSpec Spec { get; init; }

    /// <summary>Size of the disk. If null, it is the larger one of the default and the image, whose size is known only after the download.</summary>
    public long? DiskBytes { get; init; }

    /// <summary>The storage of the VM's own directory, with the boot disk, the snapshots and the TPM. Null for the usual one.</summary>
    public string? Storage { get; init; }

    /// <inheritdoc cref="VmDisk.MissingStorage"/>
    public string? MissingStorage { get; init; }

    /// <summary>Null unless the phase is <see cref="VmPhase.Relocating"/>.</summary>
    public Relocation? Relocation { get; init; }

    public required HypervisorKind Hypervisor { get; init; }

    public required VmImage Image { get; init; }

    public required ImmutableArray<VmNic> Nics { get; init; }

    /// <summary>The data disks, as they are stored.</summary>
    public ImmutableArray<VmDisk> Disks { get; init; } = [];

    /// <summary>The USB devices, PCI devices and whole disks of the host that belong to the VM.</summary>
    public ImmutableArray<VmDevice> Devices { get; init; } = [];

    /// <summary>All disks. The boot disk is the first one.</summary>
    public ImmutableArray<VmDisk> AllDisks => [BootDisk, .. Disks];

    public VmDisk BootDisk => VmDisk.ForBoot(DiskBytes ?? 0, Storage) with { MissingStorage = MissingStorage };

    /// <summary>
    /// Whether the VM is started with <see cref="Drivers.HotPlug"/>. VMs of older versions get the ports only with their first further device, so that their hardware stays the same
    /// until then.
    /// </summary>
    public bool HasPorts { get; init; }

    /// <summary>Whether the VM should run. Set to false when the guest shuts down by itself.</summary>
    public required bool IsWanted { get; init; }

    /// <summary>Whether the present hypervisor must end before the VM runs again, because a user requested a restart.</summary>
    public bool IsRestarting { get; init; }

    public VmPhase Phase { get; init; }

    /// <summary>The move in progress. Null unless the phase is <see cref="VmPhase.Leaving"/> or <see cref="VmPhase.Arriving"/>.</summary>
    public VmMove? Move { get; init; }

    /// <summary>Null unless another node keeps a copy of the disks, or this one in the phase <see cref="VmPhase.Standby"/>.</summary>
    public VmProtection? Protection { get; init; }

    /// <summary>
    /// The node from which the VM has moved here, until the row of the VM in the log names this node. Null for VMs that were never protected.
    /// </summary>
    public NodeId? Predecessor { get; init; }

    /// <summary>Name of the snapshot that the present disk becomes. Null unless the phase is <see cref="VmPhase.RollingBack"/>.</summary>
    public string? RollbackSnapshot { get; init; }

    /// <summary>The node from which a drain moved the VM. Null for all other VMs.</summary>
    public NodeId? DrainedFrom { get; init; }

    /// <summary>How long the guest may take for the present stop, in seconds. Null for the timeout of the VM.</summary>
    public int? StopSeconds { get; init; }

    /// <summary>
    /// The machine type of QEMU with its version, so that a guest finds the same hardware after an upgrade of QEMU. Chosen before the first start. Null until then, for
    /// other hypervisors, and while a VM runs that an older version of Kcore started.
    /// </summary>
    public string? Machine { get; init; }

    /// <summary>Null for a VM with the hardware of an older version.</summary>
    public MachineIdentity? Identity { get; init; }

    /// <summary>
    /// The hardware of an imported VM. It names only the family of <see cref="Machine"/>, and its ids are in <see cref="Identity"/>.
    /// </summary>
    public VmHardware? Hardware { get; init; }

    /// <summary>Chosen when the disk exists. Null until then, and for VMs of older versions until their next start is prepared.</summary>
    public VmFirmware? Firmware { get; init; }

    /// <summary>Whether a user requested <see cref="Firmware"/>. Otherwise it follows from the disk and the node.</summary>
    public bool IsFirmwareRequested { get; init; }

    /// <summary>The operating system that a user installs. Null for a cloud image, whose VM has no screen and no CD drives.</summary>
    public GuestSystem? Os { get; init; }

    /// <summary>Whether the VM has further interfaces of Hyper-V, and no HPET. False for the hardware of older versions.</summary>
    public bool IsTunedForWindows { get; init; }

    /// <summary>
    /// Whether the VM has longer receive queues, no offload for sending through tunnels, and with KVM no HPET.
    /// False for the hardware of older versions.
    /// </summary>
    public bool IsTunedForLinux { get; init; }

    /// <summary>The ISO files in the CD drives.</summary>
    public ImmutableArray<VmImage> Isos { get; init; } = [];

    /// <summary>Whether the firmware tries the CD drives before the disk.</summary>
    public bool BootsFromIso { get; init; }

    /// <summary>Whether to keep the disk when the VM is deleted.</summary>
    public bool KeepDisk { get; init; }

    public required DateTimeOffset CreatedAt { get; init; }

    /// <summary>
    /// The id by which cloud-init in the guest recognises its VM. It also records the client id of the guest for DHCP.
    /// Null: the id of the first NIC's attachment.
    /// </summary>
    public string? InstanceId { get; init; }

    /// <summary>Set when the VM has moved to this node while it ran.</summary>
    public ContinuedGuest? Continued { get; init; }

    /// <summary>Number of starts that users requested. A new one makes the daemon try again after it has given up.</summary>
    public int Starts { get; init; }

    /// <summary>Set if the VM was found to run elsewhere in its LAN.</summary>
    public LanTwin? Twin { get; init; }

    /// <summary>Whether this node has the VM. False while it only receives it or keeps a copy of its disk.</summary>
    public bool IsHere => Phase is not (VmPhase.Arriving or VmPhase.Standby);

    /// <summary>The PCIe ports (<see cref="Drivers.HotPlug"/>) without a device, in ascending order.</summary>
    public ImmutableArray<int> FreePorts => [.. Enumerable.Range(0, Ports).Except(Disks.Select(d => d.Port)).Except(OtherPorts)];

    /// <summary>The ports of the NICs and of the USB controller.</summary>
    public ImmutableArray<int> OtherPorts => [.. Nics.Select(n => n.Port).OfType<int>(), .. Devices.Where(d => d.IsUsb).Select(d => d.Port)];

    /// <summary>How long the guest may take to shut down before it is killed.</summary>
    public TimeSpan StopLimit =>
        StopSeconds is { } seconds && (!IsWanted || IsRestarting) ? TimeSpan.FromSeconds(seconds) : Spec.ShutdownTimeout();

    /// <summary>
    /// Returns the record of a VM that a user starts. If it was not wanted, a hypervisor that is still there is shutting down and must end first. It would otherwise
    /// be taken for the one that the user asked for.
    /// </summary>
    public VmRecord Started() => this with { IsWanted = true, IsRestarting = IsRestarting || !IsWanted, Starts = Starts + 1, StopSeconds = null };

    /// <summary>The record on the node of the replica. That node has no ISO files, so the drives are empty after a failover.</summary>
    public VmRecord AsReplica(VmProtection protection) =>
        this with { Phase = VmPhase.Standby, Move = null, Continued = null, Predecessor = null, Isos = [], Protection = protection };

    /// <summary>
    /// Returns the record without its read-only disks, which a replica lacks. They come from backups, so a guest must not boot with them.
    /// </summary>
    public VmRecord Replicated() => Disks.Any(d => d.IsReadOnly) ? this with { Disks = Disks.RemoveAll(d => d.IsReadOnly) } : this;

    /// <summary>Returns the record with another size of one of <see cref="AllDisks"/>.</summary>
    public VmRecord Resized(string disk, long bytes) =>
        disk == VmDisk.Boot ? this with { DiskBytes = bytes } : WithDisk(disk, d => d with { Bytes = bytes });

    /// <summary>As <see cref="VmDisk.StoragesOf"/>, for all disks. Lazy, because callers rarely need the result.</summary>
    public IEnumerable<string> ChosenStorages()
    {
        foreach (string storage in VmDisk.StoragesOf(AllDisks))
        {
            yield return storage;
        }
    }

    /// <summary>The storages in which this node has the files of the disks.</summary>
    public IEnumerable<string> PresentStorages() => AllDisks.Select(d => d.Storage).OfType<string>();

    /// <summary>Returns the record with another storage. The data disks in the storage of the VM follow it.</summary>
    public VmRecord InStorage(string? storage) => this with
    {
        Storage = storage,
        MissingStorage = null,
        Disks = [.. Disks.Select(d => d.ChosenStorage == BootDisk.ChosenStorage ? d with { Storage = storage, MissingStorage = null } : d)],
    };

    public VmRecord WithDisk(string name, Func<VmDisk, VmDisk> change) =>
        this with { Disks = [.. Disks.Select(d => d.Name == name ? change(d) : d)] };

    /// <summary>The id for display, with the first 8 hexadecimal digits.</summary>
    public string ShortId => "vm-" + Id.ToString("x32", CultureInfo.InvariantCulture)[..8];

    public bool Equals(VmRecord? other) => ReferenceEquals(this, other) || (other is not null && VmJson.Write(this).AsSpan().SequenceEqual(VmJson.Write(other)));

    public override int GetHashCode() => Id.GetHashCode();
}

/// <summary>Two storages of a node. <see cref="VmRecord.Storage"/> is one of them, and decides which has the VM.</summary>
internal sealed record Relocation(string? From, string? To);

/// <summary>A machine in a LAN that has answered with the MAC and the address of a VM.</summary>
/// <param name="Starts">The value of <see cref="VmRecord.Starts"/> at that time. A later start asks again.</param>
internal sealed record LanTwin(string Network, string Address, int Starts);

/// <summary>A hypervisor that continues a guest of another node, so the guest has booted earlier than this process.</summary>
/// <param name="Pid">Together with <paramref name="StartTime"/>, identifies the process (<see cref="Programs.RunningProcess"/>).</param>
internal sealed record ContinuedGuest(int Pid, ulong StartTime, DateTimeOffset BootedAt);

/// <param name="Asked">Name, alias, URL or path, as the user wrote it.</param>
/// <param name="Caller">The user whose permissions apply when a path is opened. Null if the caller may not use paths.</param>
/// <param name="Sha256">Digest from the user, or computed when the image was read. Null before that.</param>
/// <param name="Source">URL or path from which the image was read. Null before that.</param>
internal sealed record VmImage(string Asked, string? Format, PathCaller? Caller, string? Sha256 = null, string? Source = null)
{
    /// <summary>The image of a VM that began with an empty disk.</summary>
    public static VmImage None { get; } = new("", null, null);

    /// <summary>Set only if the user gave this kind of digest.</summary>
    public string? Sha512 { get; init; }

    public bool IsNone => Asked.Length == 0;

    /// <summary>Whether this requested image is a stored one. A request without a digest accepts any.</summary>
    public bool Names(VmImage stored) => ShownUrl.Names(Asked, stored.Asked)
        && (Sha256 ?? stored.Sha256) == stored.Sha256 && (Sha512 ?? stored.Sha512) == stored.Sha512;

    /// <summary>Whether this requested image has the digest of a stored one, whatever its name or URL.</summary>
    public bool HasDigestOf(VmImage stored) =>
        (Sha256 is not null && Sha256 == stored.Sha256) || (Sha512 is not null && Sha512 == stored.Sha512);
}

/// <summary>A NIC as the user requested it. The attachment on this network (<see cref="NameIn"/>) has all other data.</summary>
internal sealed record VmNic(string Network, PhysicalAddress? Mac, IPAddress? Address)
{
    /// <summary>Whether the guest may send with other MAC and IP addresses. The attachment follows this value.</summary>
    public bool AllowSpoofing { get; init; }

    /// <summary>The VLANs of a trunk. The attachment follows this value.</summary>
    public VlanList Vlans { get; init; }

    /// <summary>Number of its PCIe port. With one, the guest can get and lose the NIC while it runs, and finds it at the same address after each start.</summary>
    public int? Port { get; init; }

    /// <summary>One of <see cref="Drivers.DeviceModels.Nics"/>. Null if a VM that is not imported has the usual model.</summary>
    public string? Model { get; init; }

    /// <summary>Instead of a <see cref="Port"/>, in a VM with <see cref="VmRecord.Hardware"/>.</summary>
    public string? PciAddress { get; init; }

    public VmNicStage Stage { get; init; }

    /// <summary>Distinguishes the NICs of a VM on one network. It starts at 0, and stays when another NIC is detached.</summary>
    public int Number { get; init; }

    /// <summary>Null if the link was never down. The hypervisor then needs no command, which some models would report to the guest as a change.</summary>
    public bool? IsLinkDown { get; init; }

    /// <summary>Unique in the VM. It is part of the names in QEMU. Names of networks have no dots.</summary>
    public string Key => Number == 0 ? Network : Numbered;

    /// <summary>Selects the NIC in commands also if the VM has another one on its network.</summary>
    public string Numbered => string.Create(CultureInfo.InvariantCulture, $"{Network}.{Number + 1}");

    /// <summary>Returns the name of the attachment.</summary>
    public string NameIn(string vm) => GuestPattern.NicName(vm, Number);

    /// <summary>Returns the requested address if the attachment has another one, and otherwise null.</summary>
    public IPAddress? NextAddress(IPAddress? present) => Equals(Address, present) ? null : Address;

    public VmNic WithLink(bool isDown) => isDown == (IsLinkDown == true) ? this : this with { IsLinkDown = isDown };

    /// <summary>Whether the NIC has the model and the PCI address of a request. What the request omits does not count as different.</summary>
    public bool HasCardOf(VmNic asked) => (asked.Model ?? Model) == Model && (asked.PciAddress ?? PciAddress) == PciAddress;
}

/// <summary>Whether a VM has a NIC. The numbers are stored, so they must not change.</summary>
internal enum VmNicStage
{
    /// <summary>The NIC has an address and a device on the host. The VM starts with it.</summary>
    Attached = 0,

    /// <summary>The address and the device are being created. The VM starts without the NIC.</summary>
    Joining = 1,

    /// <summary>The NIC is detached when the guest has released it.</summary>
    Leaving = 2,
}
