using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Kcore.Contracts;

/// <summary>Request of <c>kctl create vm</c>, also created from a manifest of kind VM. The daemon validates it.</summary>
public sealed record CreateVmRequest
{
    public required string Name { get; init; }

    /// <summary>One line for people, at most 300 bytes of UTF-8. An empty text means none.</summary>
    public string? Description { get; init; }

    /// <summary>
    /// <see cref="LabelText"/> has the limits. In an update, they replace all labels of the VM.
    /// </summary>
    public ImmutableSortedDictionary<string, string>? Labels { get; init; }

    /// <summary>Number of virtual processors. Null means 2.</summary>
    public int? Cpu { get; init; }

    /// <summary>The processor with KVM: <c>host</c>, a model of QEMU, or <c>common</c> for the features of all nodes. Null means <c>common</c>.</summary>
    public string? CpuType { get; init; }

    /// <summary>Memory of the VM in bytes. Null means 2 GiB, and 4 GiB for Windows.</summary>
    [JsonConverter(typeof(ByteSizeConverter))]
    public long? MemoryBytes { get; init; }

    /// <summary>Null means <c>filesystem</c>, the only supported value. <c>lvm</c> and <c>zfs</c> are rejected.</summary>
    public string? StorageBackend { get; init; }

    /// <summary>Size of the disk in bytes. Null means 10 GiB or the size of the image, whichever is larger.</summary>
    [JsonConverter(typeof(ByteSizeConverter))]
    public long? StorageSizeBytes { get; init; }

    /// <summary>
    /// The storage of the VM itself, with its boot disk, and of data disks that name none. Null or <c>default</c> is the usual directory.
    /// </summary>
    public string? StorageName { get; init; }

    /// <summary>At most 8 NICs. Several can be on one network. Null means one NIC on the network <c>default</c>.</summary>
    public ImmutableArray<VmNicRequest>? Nics { get; init; }

    /// <summary>
    /// The first disk has an image, from which the VM boots. Data disks are empty at first. Without an image, the VM boots from an empty disk, for which
    /// <see cref="Isos"/> or <see cref="Os"/> is required.
    /// </summary>
    public ImmutableArray<VmDiskRequest>? Disks { get; init; }

    /// <summary>Up to two ISO files, which the VM finds in its CD drives. It boots from the first one while its disk is empty.</summary>
    public ImmutableArray<VmDiskRequest>? Isos { get; init; }

    /// <summary>
    /// <c>linux</c>, <c>windows</c> or <c>other</c>. It selects the hardware, which then includes a screen and two CD drives. Null means <c>linux</c> for a VM
    /// with
    /// <see cref="Isos"/>, and otherwise the hardware for cloud images, which has neither.
    /// </summary>
    public string? Os { get; init; }

    /// <summary><c>disk</c> or <c>iso</c>: which of the two the VM tries first. Null means <c>disk</c>.</summary>
    public string? Boot { get; init; }

    /// <summary><c>uefi</c>, <c>bios</c>, <c>secure-boot</c> or <c>secure-boot-off</c>. If null, it follows from the image.</summary>
    public string? Firmware { get; init; }

    /// <summary>
    /// The controller of the boot disk: <c>virtio-blk</c>, <c>virtio-scsi</c> or <c>ahci</c>. If null, it follows from <see cref="Os"/>.
    /// Excludes <see cref="Hardware"/>.
    /// </summary>
    public string? Controller { get; init; }

    /// <summary>The hardware of an imported VM. With it, a missing <see cref="Os"/> means <c>linux</c>. Null lets Kcore choose the hardware.</summary>
    public VmHardware? Hardware { get; init; }

    /// <summary>Devices of the VM's host, which only an admin may assign. In an update, they replace all devices of the VM.</summary>
    public ImmutableArray<VmDeviceRequest>? Devices { get; init; }

    /// <summary>
    /// Public keys, one per entry, in the format of authorized_keys. Null means the keys in <c>/etc/kcore/authorized_keys</c> on the VM's node.
    /// </summary>
    public ImmutableArray<string>? SshKeys { get; init; }

    /// <summary>
    /// How often <see cref="SshKeys"/> were replaced since the VM was created. The guest installs the keys of each revision once, so a restored VM
    /// needs this number. Null means never. An update ignores it.
    /// </summary>
    public int? SshKeysRevision { get; init; }

    /// <summary>Password of the default user of the image, for the console. The daemon stores only its hash.</summary>
    public string? Password { get; init; }

    /// <summary>Instead of <see cref="Password"/>: its hash in the format of crypt(5). <c>!</c> removes the password.</summary>
    public string? PasswordHash { get; init; }

    /// <summary>cloud-init user data, passed on unchanged. Can be combined with <see cref="SshKeys"/> only if they have a revision.</summary>
    public string? UserData { get; init; }

    /// <summary><c>running</c> or <c>stopped</c>. Null means <c>running</c>.</summary>
    public string? DesiredState { get; init; }

    /// <summary>
    /// Whether the VM restarts after its hypervisor ended unexpectedly: <c>on-failure</c>, <c>always</c> or <c>never</c>. Null means <c>on-failure</c>.
    /// </summary>
    public string? Restart { get; init; }

    /// <summary>Name of a VM on any node. Each start waits until that VM answers a ping. An empty text means none.</summary>
    public string? After { get; init; }

    /// <summary>How long a start waits for <see cref="After"/>, 1 to 3600. Null means 300 for a new VM.</summary>
    public int? AfterTimeoutSeconds { get; init; }

    /// <summary>VMs with the same name here get different nodes where that is possible. An empty text means none.</summary>
    public string? Apart { get; init; }

    /// <summary>
    /// Firewall groups whose rules limit the VM although it is no member, such as <c>db,office</c>, or <c>none</c>. Rules that name
    /// them do not admit it. Null means none for a new VM, those of the original for a clone, and no change otherwise.
    /// </summary>
    public string? InheritedGroups { get; init; }

    /// <summary>How long the guest may take to shut down, also with its host: 1 to 1500. Null means 90 for a new VM.</summary>
    public int? ShutdownTimeoutSeconds { get; init; }

    /// <summary><c>cloud-hypervisor</c> or <c>qemu</c>. Null means <c>qemu</c>.</summary>
    public string? Hypervisor { get; init; }

    /// <summary>
    /// Whether another node keeps a copy of all disks, and starts the VM if its node fails. Null means no, unless <see cref="CopyOn"/> is given.
    /// </summary>
    public bool? Protect { get; init; }

    /// <summary>Name or id of the node with the copy. If null, Kcore chooses.</summary>
    public string? CopyOn { get; init; }

    /// <summary>Name or id of the node that runs the VM. Null means the serving node.</summary>
    public string? TargetNode { get; init; }

    /// <summary>If true, a new VM is created on the node with the most room in its memory that accepts it. Excludes <see cref="TargetNode"/>.</summary>
    public bool? AnyNode { get; init; }
}

/// <summary>A NIC of a VM, in its manifest and as the request of <c>kctl attach nic --vm</c>.</summary>
public sealed record VmNicRequest
{
    /// <summary>Null means <c>default</c>.</summary>
    public string? Network { get; init; }

    /// <summary>
    /// <c>virtio</c>, <c>e1000</c>, <c>e1000e</c>, <c>rtl8139</c>, <c>vmxnet3</c>, <c>pcnet</c> or
    /// <c>ne2k_pci</c>. If null, it follows from the operating system.
    /// </summary>
    public string? Model { get; init; }

    /// <summary>Only with <see cref="CreateVmRequest.Hardware"/>, and in the form that <see cref="VmHardware"/> describes. Null takes a free one.</summary>
    public string? PciAddress { get; init; }

    /// <summary>If null, the MAC address is derived from the VM's name.</summary>
    public string? MacAddress { get; init; }

    /// <summary>The requested address. Null allocates the next free one for a new NIC. A change counts from the next start.</summary>
    public string? Ip { get; init; }

    /// <summary>Whether the guest may send with other MAC and IP addresses, as a router does. Null means no for a new NIC, and no change otherwise.</summary>
    public bool? AllowSpoofing { get; init; }

    /// <summary>
    /// On a <c>bridge</c> network of all nodes: the VLANs whose tagged frames pass, such as <c>10,20-29</c>, or <c>none</c>. Null means none for a new NIC,
    /// and no change otherwise.
    /// </summary>
    public string? Vlans { get; init; }

    /// <summary><c>up</c>, or <c>down</c> for a NIC whose cable is unplugged. Null means <c>up</c> for a new NIC, and no change otherwise.</summary>
    public string? Link { get; init; }
}

public sealed record VmDiskRequest
{
    /// <summary>
    /// Name of an image in the node's cache, alias from the image catalogue, https URL, or absolute path on the VM's node. Null for a data disk.
    /// </summary>
    public string? Image { get; init; }

    /// <summary>SHA-256 or SHA-512 of the image, in hexadecimal digits. Required for a URL.</summary>
    public string? Sha256 { get; init; }

    /// <summary><c>raw</c>, <c>qcow2</c>, <c>vmdk</c>, <c>vdi</c>, <c>vhdx</c> or <c>vhd</c>. If null, the node detects the format.</summary>
    public string? Format { get; init; }

    /// <inheritdoc cref="AttachDiskRequest.Name"/>
    public string? Name { get; init; }

    /// <summary>Size of a data disk in bytes.</summary>
    [JsonConverter(typeof(ByteSizeConverter))]
    public long? SizeBytes { get; init; }

    /// <inheritdoc cref="AttachDiskRequest.StorageName"/>
    public string? StorageName { get; init; }

    /// <inheritdoc cref="AttachDiskRequest.Backup"/>
    public bool? Backup { get; init; }
}

/// <summary>Request of <c>kctl set vm</c>. Null members stay unchanged. New values for CPU and memory take effect at the next start.</summary>
public sealed record SetVmRequest
{
    /// <inheritdoc cref="CreateVmRequest.Description"/>
    public string? Description { get; init; }

    /// <summary>Labels to add or to change. The other labels of the VM stay.</summary>
    public ImmutableSortedDictionary<string, string>? Labels { get; init; }

    /// <summary>Keys of the labels to remove. A key that the VM does not have is no error.</summary>
    public ImmutableArray<string>? RemoveLabels { get; init; }

    /// <summary>Public keys that replace all keys of the default user of the image, at the next start. At least one.</summary>
    public ImmutableArray<string>? SshKeys { get; init; }

    /// <summary>Password of the default user of the image, for the console, from the next start. An empty text removes the password.</summary>
    public string? Password { get; init; }

    public int? Cpu { get; init; }

    [JsonConverter(typeof(ByteSizeConverter))]
    public long? MemoryBytes { get; init; }

    /// <summary>New size of the disk in bytes. A disk can only grow, also while the VM runs.</summary>
    [JsonConverter(typeof(ByteSizeConverter))]
    public long? StorageSizeBytes { get; init; }

    public string? Restart { get; init; }

    /// <summary>As <see cref="CreateVmRequest.CpuType"/>, from the next start. <c>common</c> chooses again.</summary>
    public string? CpuType { get; init; }

    /// <inheritdoc cref="CreateVmRequest.After"/>
    public string? After { get; init; }

    /// <inheritdoc cref="CreateVmRequest.AfterTimeoutSeconds"/>
    public int? AfterTimeoutSeconds { get; init; }

    /// <inheritdoc cref="CreateVmRequest.Apart"/>
    public string? Apart { get; init; }

    /// <inheritdoc cref="CreateVmRequest.InheritedGroups"/>
    public string? InheritedGroups { get; init; }

    /// <inheritdoc cref="CreateVmRequest.ShutdownTimeoutSeconds"/>
    public int? ShutdownTimeoutSeconds { get; init; }

    /// <summary>What the CD drives contain from now on. An empty list ejects everything.</summary>
    public ImmutableArray<VmDiskRequest>? Isos { get; init; }

    /// <inheritdoc cref="CreateVmRequest.Boot"/>
    public string? Boot { get; init; }

    /// <summary>Machine type of QEMU, such as <c>pc-q35-7.2</c>, or <c>newest</c>. It takes effect at the next start.</summary>
    public string? Machine { get; init; }

    /// <summary>Sets <see cref="VmNicRequest.AllowSpoofing"/>. It takes effect at once.</summary>
    public bool? AllowSpoofing { get; init; }

    /// <summary>Sets <see cref="VmNicRequest.Vlans"/>. It takes effect at once.</summary>
    public string? Vlans { get; init; }

    /// <summary>
    /// The network or the MAC address of the NIC for <see cref="Ip"/>, <see cref="AllowSpoofing"/>, <see cref="Vlans"/>,
    /// <see cref="Link"/> and <see cref="NicModel"/>. Null means all NICs, and for a list of VLANs the only NIC that can have some.
    /// </summary>
    public string? Network { get; init; }

    /// <summary>Sets <see cref="VmNicRequest.Ip"/>, from the next start. A VM with several NICs needs <see cref="Network"/>.</summary>
    public string? Ip { get; init; }

    /// <summary>Sets <see cref="VmNicRequest.Link"/>. It takes effect at once.</summary>
    public string? Link { get; init; }

    /// <summary>Sets <see cref="VmNicRequest.Model"/>. Only for a stopped VM, as are the next four.</summary>
    public string? NicModel { get; init; }

    /// <summary>Sets <see cref="CreateVmRequest.Controller"/>, or <see cref="DiskHardware.Controller"/> of an imported VM.</summary>
    public string? Controller { get; init; }

    /// <summary>The disk for <see cref="Controller"/>. Null means the boot disk. Only for an imported VM, as are the next two.</summary>
    public string? ForDisk { get; init; }

    /// <summary>Sets <see cref="VmHardware.BootDisk"/>.</summary>
    public string? BootDisk { get; init; }

    /// <summary><c>none</c>, <c>tis</c> or <c>crb</c>, which keep the state of the TPM, or <c>new</c>, which sets it aside.</summary>
    public string? Tpm { get; init; }

    /// <inheritdoc cref="CreateVmRequest.Protect"/>
    public bool? Protect { get; init; }

    /// <inheritdoc cref="CreateVmRequest.CopyOn"/>
    public string? CopyOn { get; init; }
}

/// <summary>Request of <c>kctl rename vm</c>.</summary>
/// <param name="Name">The new name.</param>
public sealed record RenameVmRequest(string Name);

/// <summary>Request of <c>kctl stop vm</c> and <c>kctl restart vm</c>.</summary>
public sealed record StopVmRequest
{
    /// <summary>The shutdown timeout of a new VM.</summary>
    public const int UsualSeconds = 90;

    /// <summary>The longest timeout of a VM. systemd forces a reboot after 30 minutes (JobTimeoutSec= of reboot.target).</summary>
    public const int LongestSeconds = 25 * 60;

    /// <summary>Seconds that the guest has to shut down, before its hypervisor is killed. Null means the timeout of the VM.</summary>
    public int? TimeoutSeconds { get; init; }

    /// <summary>If true, kills the hypervisor immediately, which is like a power failure for the guest.</summary>
    public bool? Force { get; init; }
}

/// <summary>Request of <c>kctl move vm</c>.</summary>
public sealed record MoveVmRequest
{
    /// <summary>Name or id of the target node. Null chooses the node with the most free capacity that can take the VM.</summary>
    public string? To { get; init; }

    /// <summary>
    /// The storage of the VM on the target node, and of the data disks that are in its present one. Without <see cref="To"/>, the VM
    /// stays on its node, and must be stopped.
    /// </summary>
    public string? StorageName { get; init; }

    /// <summary>If true, shuts the VM down before the move. If it ran, it starts on the target node.</summary>
    public bool? Offline { get; init; }

    /// <summary>
    /// If true, the VM remembers its present node, so that <c>kctl node drain --undo --move</c> can bring it back. Without it, a move clears what the VM
    /// remembers.
    /// </summary>
    public bool? Draining { get; init; }

    /// <summary>Limits the transfer of disks, snapshots and memory. At least 1 MiB. Null is no limit.</summary>
    public long? BytesPerSecond { get; init; }

    /// <summary>The move is undone if the VM has not been transferred after this time. Null undoes it only if the guest is too busy to move.</summary>
    public int? TimeoutSeconds { get; init; }
}
