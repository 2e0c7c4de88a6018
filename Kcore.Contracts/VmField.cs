using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using static Kcore.Contracts.VmFieldKind;
using static Kcore.Contracts.VmFieldTopic;

namespace Kcore.Contracts;

/// <summary>How a value is written. An empty <see cref="RemovableText"/> or <see cref="Names"/> removes the setting.</summary>
public enum VmFieldKind
{
    Word,
    RemovableText,

    /// <summary>Separated by commas. A manifest can have a list instead.</summary>
    Names,
    Count,
    Bytes,
    Seconds,
}

/// <summary>The part of the help that shows a flag.</summary>
public enum VmFieldTopic
{
    Size,
    Notes,
    Power,
    Firewall,
    Hardware,
}

/// <summary>
/// A member of <see cref="CreateVmRequest"/> that one flag sets to one value. The flags of kctl, manifests, backups, clones and suggested
/// commands follow from this table. The daemon validates the values.
/// </summary>
/// <param name="Member">The name in JSON and in manifests.</param>
/// <param name="Placeholder">Stands for the value in the help.</param>
public sealed record VmField(string Member, string Flag, string Placeholder, VmFieldKind Kind, VmFieldTopic Topic, string Help)
{
    public static ImmutableArray<VmField> All { get; } =
    [
        new("cpu", "--cpus", "COUNT", Count, Size, "vCPUs (default 2)") { Aliases = ["--cpu"], ChangeHelp = "vCPUs, from the next start" },
        new("memoryBytes", "--memory", "SIZE", Bytes, Size, "4G or 4096M; a bare number is MiB (default 2G, and 4G for Windows)")
        { BareUnit = ByteSize.MiB, ChangeHelp = "4G, 4096M or +1G, from the next start; a bare number is MiB" },
        new("storageSizeBytes", "--disk", "SIZE", Bytes, Size,
            "40G; a bare number is GiB (default: 10G or the size of the image, whichever is larger)")
        { BareUnit = ByteSize.GiB, ChangeHelp = "40G or +5G, at once; a bare number is GiB. A disk can only grow" },
        new("storageName", "--storage", "NAME", Word, Size, "a storage of kctl get storage for the boot disk and for new data disks")
        { Label = "Storage", ChangeHelp = null },
        new("description", "--description", "TEXT", RemovableText, Notes, "one line that says what the VM is for. '' removes it"),
        new("restart", "--restart", "WHEN", Word, Power, "on-failure (default): start the VM again after a crash of the hypervisor; "
            + "always: also after its guest has shut itself down; never: do not start it again"),
        new("after", "--after", "VM", RemovableText, Power, "delay each start until this VM answers a ping; '' ends this")
        { Label = "After" },
        new("afterTimeoutSeconds", "--after-timeout", "DURATION", Seconds, Power,
            "limit for --after, such as 90s or 10m (default 5m). Then the VM starts anyway"),
        new("shutdownTimeoutSeconds", "--shutdown-timeout", "DURATION", Seconds, Power,
            "limit for each shutdown of the guest, also with its host; at most 25m (default 90s). Then the VM is switched off")
        { Label = "Shutdown timeout" },
        new("apart", "--apart", "NAME", RemovableText, Power, "keep all VMs with this name on different nodes, if possible; '' ends this")
        { Label = "Apart" },
        new("inheritedGroups", "--inherited-groups", "GROUPS", Names, Firewall,
            "firewall groups whose rules limit the VM although it is no member, or none (default for a clone: those of the original)")
        { ChangeHelp = "firewall groups whose rules limit the VM although it is no member, such as db,office; none lifts these limits" },
        new("os", "--os", "SYSTEM", Word, Hardware,
            "linux, windows or other: the system for which the VM has hardware, with a VNC console (default with --iso: linux)")
        { ChangeHelp = null },
        new("boot", "--boot", "DEVICE", Word, Hardware, "disk (default) or iso: which of the two the VM tries first"),
        new("firmware", "--firmware", "NAME", Word, Hardware,
            "uefi, bios, secure-boot or secure-boot-off (default: what the image needs, and secure-boot for Windows)")
        { ChangeHelp = null },
        new("controller", "--controller", "MODEL", Word, Hardware,
            "controller of the boot disk: virtio-blk, virtio-scsi or ahci (default: ahci for windows and other, else virtio-blk)")
        {
            Label = "Controller",
            ChangeHelp = "controller of the boot disk of a stopped VM: virtio-blk, virtio-scsi or ahci; "
                + "if imported, also ide, lsi, lsi53c810, megasas, pvscsi or mptsas",
        },
        new("cpuType", "--cpu-type", "TYPE", Word, Hardware,
            "common: the features that all nodes share, as for new VMs; host: all features of this node; or a model such as Haswell-v4"),
        new("hypervisor", "--hypervisor", "NAME", Word, Hardware, "qemu (default) or cloud-hypervisor (experimental)")
        { ChangeHelp = null },
    ];

    public ImmutableArray<string> Aliases { get; private init; } = [];

    /// <summary>The help of <c>kctl set vm</c>. Null if <see cref="SetVmRequest"/> lacks the member.</summary>
    public string? ChangeHelp { get; private init; } = Help;

    /// <summary>The bytes that the flag means by a number without a unit.</summary>
    public long BareUnit { get; private init; }

    /// <summary>With a label, <c>kctl describe vm</c> shows the value of a VM that has one.</summary>
    public string? Label { get; private init; }

    public static VmField? Find(string member) => All.FirstOrDefault(row => row.Member == member);

    /// <summary>Returns a request whose missing fields have the given values.</summary>
    public static T Fill<T>(T request, Func<VmField, JsonNode?> valueOf)
    {
        JsonNode json = JsonOf(request);
        foreach (VmField row in All)
        {
            if (valueOf(row) is { } value)
            {
                json[row.Member] ??= value.DeepClone();
            }
        }

        return json.Deserialize(TypeOf<T>())!;
    }

    /// <summary>Returns a request whose missing fields have the values of another one.</summary>
    public static CreateVmRequest FillFrom<T>(CreateVmRequest request, T other)
    {
        JsonNode values = JsonOf(other);
        return Fill(request, row => values[row.Member]);
    }

    /// <summary>Returns the value as the flag takes it. Null if the request has none.</summary>
    public string? TextIn(CreateVmRequest request) =>
        ApiJson.Default.CreateVmRequest.Properties.First(member => member.Name == Member).Get!(request) switch
        {
            null => null,
            long bytes => ByteSize.Exact(bytes, BareUnit),
            var value => Kind == Seconds ? $"{value}s" : $"{value}",
        };

    private static JsonNode JsonOf<T>(T request) => JsonSerializer.SerializeToNode(request, TypeOf<T>())!;

    private static JsonTypeInfo<T> TypeOf<T>() => (JsonTypeInfo<T>)ApiJson.Default.GetTypeInfo(typeof(T))!;
}
