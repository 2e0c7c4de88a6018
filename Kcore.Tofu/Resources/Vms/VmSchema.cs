using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Resources.Vms;

/// <summary>The attributes of <c>kcore_vm</c>.</summary>
internal static class VmSchema
{
    private const int UsualAfterSeconds = 300;

    public static Block Disk { get; } = new(
        DiskSpec.Attribute("image", "For the boot disk: a name, an https URL, or a path on the node. Another one replaces the VM.")
            .Spelled(WithoutCredentials),
        DiskSpec.Attribute(
                "sha256", "The SHA-256 or SHA-512 of the image. Required for a URL. That of another file replaces the VM.")
            .Chosen().IgnoringCase().Rewritten(),
        DiskSpec.Attribute("format", "The format of the image, if Kcore cannot detect it. It cannot change.").Kept().IgnoringCase(),
        DiskSpec.Attribute("name", "The name of a data disk. Required for one."),
        DiskSpec.Attribute("size_bytes", "The size of a data disk. It never shrinks."),
        DiskSpec.Attribute("storage_name", "The storage of a data disk. Another one moves the disk.").Kept().IgnoringCase(),
        DiskSpec.Attribute("backup", "False leaves a data disk out of backups and snapshots.").Or(true));

    public static Block Nic { get; } = new(
        NicSpec.Attribute("network", "The name or the id of the network.").Required().Spelled(WithoutNode),
        NicSpec.Attribute("ip", "The address, from the next start.").Chosen(),
        NicSpec.Attribute("mac_address", "The MAC address. It cannot change.").Chosen().IgnoringCase().Rewritten(),
        NicSpec.Attribute("allow_spoofing", "Allows other MAC and IP addresses, as a router needs."),
        NicSpec.Attribute("vlans", "The VLANs of a trunk, such as `10,20-29`.").Or("none").Rewritten(),
        NicSpec.Attribute("link", "`up`, or `down` for an unplugged cable.").Or("up").IgnoringCase(),
        new Field("publish", new Shape.List(new Shape.Text()), "The ports of the hosts that are forwarded to this NIC: `[NODE:]HOSTPORT:GUESTPORT[/udp]`.")
            .Unordered().Spelled(PortRule.WithProtocol).Rewritten().Checked(PortsFault))
    {
        Key = "network",
        Identifiers = ["mac_address", "ip"],
    };

    public static Block Iso { get; } = new(
        DiskSpec.Attribute("image", "A name, an https URL, or a path on the node.").Required().Spelled(WithoutCredentials),
        DiskSpec.Attribute("sha256", "The SHA-256 or SHA-512 of the file. Required for a URL.").IgnoringCase().Rewritten())
    {
        Key = "image",
    };

    public static Block Device { get; } = new(
        ApiJson.Default.VmDeviceRequest.Attribute("id", "The id that `kctl get devices` shows, or `usb@PORT`.").Required(),
        ApiJson.Default.VmDeviceRequest.Attribute("rom", "PCI: a file in `/usr/local/share/kcore/roms` that replaces the ROM, or `none`."),
        ApiJson.Default.VmDeviceRequest.Attribute("igd_opregion", "PCI: lets an integrated Intel GPU drive a monitor."))
    {
        Key = "id",
    };

    public static Block Vm { get; } = new(
        new Field("id", new Shape.Text(), "The identity of the VM. It stays through migrations, failovers, renames and restores.").ReadOnly(),
        new Field("node", new Shape.Text(), "The node that has the VM now.").ReadOnly(Migrates),
        new Field("address", new Shape.Text(), "The IPv4 address of the first NIC, or its new `ip`. In a LAN, it can change.")
            .ReadOnly(GetsAddress)
            .Predicted(config => First(config["nics"])["ip"].AsText?.Trim() ?? Value.Unknown),
        new Field("ipv6_address", new Shape.Text(), "The IPv6 address of the first NIC.").ReadOnly(ChangesFirstNic),
        Spec.Attribute("name", "The name. A stopped VM without high availability can be renamed.").Required(),
        Spec.Attribute("description", "One line for people."),
        Spec.Attribute("labels", $"The labels, except for `{CreationMark.Label}`.").Checked(LabelsFault),
        Spec.Attribute("cpu", "The number of vCPUs, from the next start.").Chosen(),
        Spec.Attribute("cpu_type", "`common`, `host` or a CPU model, from the next start.").Or("common").IgnoringCase(),
        Spec.Attribute("memory_bytes", "The memory, from the next start.").Chosen(),
        Spec.Attribute("storage_size_bytes", "The size of the boot disk. It never shrinks.").Chosen(),
        Spec.Attribute("storage_name", "The storage of the VM itself, and of new data disks. A new value moves a stopped VM.")
            .Kept().NotRefreshed(),
        Spec.Attribute("disks", "The boot disk, followed by the data disks. A data disk that is removed here is detached, not deleted.", Disk)
            .Checked(DisksFault).Replacing(ChangesImage),
        Spec.Attribute("nics", "The NICs. Without this attribute, a new VM has one on the network `default`.", Nic).Chosen().NotEmpty(),
        Spec.Attribute("isos", "Up to two ISO files for the CD drives.", Iso),
        Spec.Attribute("devices", "USB devices, PCI devices and whole disks of the host.", Device).Rewritten(),
        Spec.Attribute("boot", "`disk` or `iso`: which one the VM tries first.").Or("disk").IgnoringCase(),
        Spec.Attribute("os", "`linux`, `windows` or `other`: the system for which the VM has hardware.").Chosen().IgnoringCase().Replacing(),
        Spec.Attribute("firmware", "`uefi`, `bios`, `secure-boot` or `secure-boot-off`.")
            .Chosen().IgnoringCase().Replacing(HasNamedFirmware),
        Spec.Attribute("controller", "Of the boot disk: `virtio-blk`, `virtio-scsi` or `ahci`. It changes only while the VM is stopped.")
            .Kept().IgnoringCase(),
        Spec.Attribute("hypervisor", "`qemu` or `cloud-hypervisor`.").Chosen().IgnoringCase().Replacing(),
        Spec.Attribute("ssh_keys", "Public keys for the default user, from the next start.").Chosen().NotEmpty().Rewritten(),
        Spec.Attribute("password_hash", "The output of `openssl passwd -6`, from the next start.").Sensitive().Rewritten(),
        Spec.Attribute("user_data", "A cloud-init configuration, instead of `ssh_keys`.").Kept().NotRefreshed().Sensitive().Spelled(Plain)
            .Replacing((prior, planned) => !IsBlank(prior["user_data"]) || !IsBlank(planned["user_data"])),
        Spec.Attribute("desired_state", "`running` or `stopped`.").Or("running").IgnoringCase(),
        Spec.Attribute("restart", "`on-failure`, `always` or `never`.").Or("on-failure").IgnoringCase(),
        Spec.Attribute("after", "A VM that must answer a ping before each start."),
        Spec.Attribute("after_timeout_seconds", $"How long a start waits for that VM. The default is {UsualAfterSeconds}.")
            .Or("after", after => string.IsNullOrEmpty(after.AsText) ? Value.Null : UsualAfterSeconds),
        Spec.Attribute("shutdown_timeout_seconds", "How long the guest may take to shut down.").Or(StopVmRequest.UsualSeconds),
        Spec.Attribute("apart", "VMs with the same value get different nodes where that is possible.").IgnoringCase(),
        Spec.Attribute("inherited_groups", "Firewall groups that limit the VM although it is no member, such as `db,office`, or `none`.")
            .Kept().Spelled(groups => GroupList.Write(GroupList.Read(groups)) ?? GroupList.None),
        Spec.Attribute("protect", "Turns on high availability. `copy_on` implies it.").Or("copy_on", node => !node.IsNull),
        Spec.Attribute("copy_on", "The node of the replica. It counts when the VM is created and when the value changes.").Kept().NotRefreshed(),
        Spec.Attribute("target_node", "The node of a new VM, instead of the one with the most free capacity. A new value migrates the VM.")
            .Kept().NotRefreshed());

    private static JsonTypeInfo<CreateVmRequest> Spec => ApiJson.Default.CreateVmRequest;

    private static JsonTypeInfo<VmDiskRequest> DiskSpec => ApiJson.Default.VmDiskRequest;

    private static JsonTypeInfo<VmNicRequest> NicSpec => ApiJson.Default.VmNicRequest;

    public static Value First(Value list) => list.IsUnknown ? list : list.Items.FirstOrDefault(Value.Null);

    /// <summary>Returns the name in the id of a network.</summary>
    public static string WithoutNode(string network) => network.Split('@')[0];

    public static string NetworkOf(Value nic) => WithoutNode(nic["network"].AsText!);

    /// <summary>Operators read a URL without its credentials, and signatures expire. The digest identifies the content.</summary>
    private static string WithoutCredentials(string image) => ShownUrl.Of(image);

    private static bool Migrates(Value prior, Value planned) => Vm["target_node"].Changes(prior, planned);

    /// <summary>A guest in a LAN shows its first address when it is started, or when its link comes up.</summary>
    private static bool GetsAddress(Value prior, Value planned) => ChangesFirstNic(prior, planned) || (prior["address"].IsNull
        && (Vm["desired_state"].Changes(prior, planned) || Nic["link"].Changes(First(prior["nics"]), First(planned["nics"]))));

    private static bool ChangesFirstNic(Value prior, Value planned) =>
        ((string[])["network", "mac_address", "ip"]).Any(name => Nic[name].Changes(First(prior["nics"]), First(planned["nics"])));

    /// <summary>Compares the name of the image as it was requested. A digest counts only if the configuration has one, because it is kept otherwise.</summary>
    private static bool ChangesImage(Value prior, Value planned)
    {
        (Value before, Value after) = (First(prior["disks"]), First(planned["disks"]));
        return Disk["image"].Changes(before, after) || (!before["sha256"].IsNull && Disk["sha256"].Changes(before, after));
    }

    /// <summary>The daemon does not report a firmware that follows from the image. Its dry run then accepts or refuses the configured one.</summary>
    private static bool HasNamedFirmware(Value prior, Value planned) => !prior["firmware"].IsNull;

    private static bool IsBlank(Value text) => text.IsKnown && string.IsNullOrWhiteSpace(text.AsText);

    /// <summary>The daemon changes these characters in user data.</summary>
    private static string Plain(string userData) => userData.Replace("\r\n", "\n", StringComparison.Ordinal).Replace('\t', ' ');

    /// <summary>Without a name, the removal of one disk would give its size to the next one.</summary>
    private static string? DisksFault(Value disks) =>
        disks.Items.Any(disk => disk["image"].IsNull && disk["name"].IsNull) ? "has an entry without image and name: a data disk needs a name" : null;

    private static string? LabelsFault(Value labels) =>
        labels is Value.Map && !labels[CreationMark.Label].IsNull ? $"must not have the key {CreationMark.Label}, which the provider sets" : null;

    private static string? PortsFault(Value ports) => ports.Items
        .Where(port => port.AsText?.Split(':') is { } parts && parts is not ([_, _] or [_, [>= '0' and <= '9', ..], _]))
        .Select(port => $"has {port}, which is not like \"8080:80\" or \"node-a:53:53/udp\"").FirstOrDefault();
}
