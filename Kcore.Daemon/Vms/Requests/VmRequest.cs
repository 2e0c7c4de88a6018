using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using static Kcore.Daemon.Catalog.Errors;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>A <see cref="CreateVmRequest"/> with valid fields. Pure: the host and the catalog are checked later.</summary>
internal sealed record VmRequest
{
    public const int MaxNics = 8;
    public const int MaxCpus = 256;

    /// <summary>UEFI firmware crashes with less memory while it loads a kernel.</summary>
    public const long MinMemory = 160L << 20;

    public const long MaxMemory = 16L << 40;
    public const long MaxDisk = 64L << 40;

    private const int MaxRevision = 1_000_000_000;
    private const string DefaultNetwork = "default";

    public required string Name { get; init; }

    public required VmSpec Spec { get; init; }

    /// <summary>As the user wrote it. <see cref="ProcessorChoice"/> checks it.</summary>
    public string? CpuType { get; init; }

    public required long? DiskBytes { get; init; }

    /// <summary>As the user wrote it, until <see cref="WithStoragesOf"/>.</summary>
    public string? Storage { get; init; }

    public ImmutableArray<VmDisk> AllDisks => [VmDisk.ForBoot(DiskBytes ?? 0, Storage), .. Disks];

    public required ImmutableArray<VmNic> Nics { get; init; }

    public required VmImage Image { get; init; }

    /// <summary>The disks besides the one from which the VM boots.</summary>
    public ImmutableArray<VmDisk> Disks { get; init; } = [];

    /// <summary>Whether a new VM gets the default keys of the node.</summary>
    public required bool TakesKeysOfNode { get; init; }

    public required bool IsWanted { get; init; }

    /// <summary><c>cloud-hypervisor</c>, <c>qemu</c>, or null for QEMU.</summary>
    public required string? Hypervisor { get; init; }

    /// <inheritdoc cref="VmRecord.Os"/>
    public GuestSystem? Os { get; init; }

    /// <inheritdoc cref="VmRecord.Isos"/>
    public ImmutableArray<VmImage> Isos { get; init; } = [];

    /// <inheritdoc cref="VmRecord.BootsFromIso"/>
    public bool BootsFromIso { get; init; }

    /// <summary>As the user wrote them. <see cref="Devices.DeviceChoice"/> checks them.</summary>
    public ImmutableArray<VmDeviceRequest>? Devices { get; init; }

    /// <summary>Null: it follows from the image.</summary>
    public VmFirmware? Firmware { get; init; }

    /// <summary>Null unless the VM is imported.</summary>
    public HardwareRequest? Hardware { get; init; }

    /// <inheritdoc cref="CreateVmRequest.Protect"/>
    public bool? Protect { get; init; }

    /// <inheritdoc cref="CreateVmRequest.CopyOn"/>
    public string? CopyOn { get; init; }

    /// <param name="request">A password must have been replaced by its hash (<see cref="Seed.GuestPassword.Hashed"/>).</param>
    /// <param name="caller">The user whose permissions apply when a path is opened. Null if the caller may not use paths.</param>
    /// <exception cref="RefusedException">InvalidArgument. The error names the field.</exception>
    public static VmRequest Check(CreateVmRequest request, PathCaller? caller)
    {
        string name = ObjectName.CheckNew(request.Name, "VM");
        CheckBackend(request.StorageBackend);
        VmSpec spec = VmSetting.Wanted(VmSpec.Default, request);
        bool hasKeys = request.SshKeys is { IsDefaultOrEmpty: false };
        int revision = request.SshKeysRevision ?? 0;
        if (revision is < 0 or > MaxRevision || (revision > 0 && spec.SshKeys.IsEmpty))
        {
            throw Invalid($"sshKeysRevision must be 0 to {MaxRevision}, and needs sshKeys");
        }

        if (hasKeys && spec.UserData is not null && revision == 0)
        {
            throw Invalid(
                "sshKeys and userData exclude each other", Remedy.Declare("kctl create vm --help"),
                "user data can contain keys itself, as ssh_authorized_keys");
        }

        if (request.AnyNode == true && !string.IsNullOrWhiteSpace(request.TargetNode))
        {
            throw Invalid("anyNode and targetNode exclude each other", KctlCommand.Of(request with { AnyNode = null }));
        }

        ImmutableArray<VmImage> isos = CheckIsos(request.Isos, caller) ?? [];
        GuestSystem? system = CheckSystem(request.Os) ?? (isos.IsEmpty && request.Hardware is null ? null : GuestSystem.Linux);

        // The first disk of a system that a user installs has no image. All given disks are then data disks.
        bool isEmpty = system is not null && (request.Disks is not { IsDefaultOrEmpty: false } disks || string.IsNullOrWhiteSpace(disks[0].Image));
        long usualMemory = system == GuestSystem.Windows ? WindowsRequirements.MemoryBytes : VmSpec.Default.MemoryBytes;
        CheckMemory(request.MemoryBytes, KctlCommand.Of(request with { MemoryBytes = usualMemory }));
        return new VmRequest
        {
            Name = name,
            Spec = spec with { SshKeysRevision = revision, MemoryBytes = request.MemoryBytes ?? usualMemory },
            TakesKeysOfNode = !hasKeys && spec.UserData is null && request.Hardware is null,
            CpuType = request.CpuType,
            DiskBytes = CheckDisk(request.StorageSizeBytes, KctlCommand.Of(request with { StorageSizeBytes = null })),
            Storage = request.StorageName,
            Nics = CheckNics(request.Nics, isImported: request.Hardware is not null),
            Hardware = request.Hardware is null ? null : HardwareRequest.Check(request.Hardware),
            Image = isEmpty ? VmImage.None : CheckImage(request.Disks, caller),
            Disks = (request.Disks ?? []).Skip(isEmpty ? 0 : 1).ToImmutableArray() is { IsEmpty: false } dataDisks ? CheckDataDisks(name, dataDisks) : [],
            Isos = isos,
            Devices = request.Devices,
            Os = system,
            BootsFromIso = CheckBoot(request.Boot, system is not null) ?? false,
            Firmware = Word(request.Firmware, "firmware", "uefi", "bios", HardwareChoice.SecureBoot, HardwareChoice.SecureBootOff) switch
            {
                null => null,
                "bios" => VmFirmware.Bios,
                HardwareChoice.SecureBoot => VmFirmware.SecureUefi,
                HardwareChoice.SecureBootOff => VmFirmware.KeylessUefi,
                _ => VmFirmware.Uefi,
            },
            IsWanted = Word(request.DesiredState, "desiredState", "running", "stopped") != "stopped",
            Hypervisor = Word(request.Hypervisor, "hypervisor", "cloud-hypervisor", "qemu"),
            Protect = request.Protect,
            CopyOn = string.IsNullOrWhiteSpace(request.CopyOn) ? null : request.CopyOn.Trim(),
        };
    }

    /// <summary>Returns the request for a new VM with the storages of this node. A data disk without one gets that of the VM.</summary>
    public VmRequest WithStoragesOf(VmDirectories directories)
    {
        string? own = directories.StorageNamed(Storage);
        return this with { Storage = own, Disks = [.. Disks.Select(d => d with { Storage = directories.StorageNamed(d.Storage, own) })] };
    }

    /// <summary>Returns the record of a new VM, without what depends on the host and on the cluster.</summary>
    public VmRecord ToRecord(UInt128 id, HypervisorKind hypervisor, DateTimeOffset now) => new()
    {
        Id = id,
        Name = Name,
        Spec = Spec,
        DiskBytes = DiskBytes,
        Storage = Storage,
        Hypervisor = hypervisor,
        Hardware = Hardware?.Fixed,
        Image = Image,
        Disks = [.. Disks.Select(d => d with { Bytes = VmDisk.SizeFor(d.Bytes).Value })],
        HasPorts = hypervisor != HypervisorKind.CloudHypervisor,
        Nics = Nics,
        Os = Os,
        Isos = Isos,
        BootsFromIso = BootsFromIso,
        Firmware = Firmware,
        IsFirmwareRequested = Firmware is not null,
        IsWanted = IsWanted,
        CreatedAt = now,
    };

    /// <summary>The reverse of <see cref="Check"/>: returns the request that creates a VM like this one.</summary>
    /// <param name="node">Name of the VM's node.</param>
    /// <param name="copyOn">Name of the node that a user has chosen for the copy of the disk, or null.</param>
    public static CreateVmRequest Of(VmRecord vm, string node, string? copyOn = null) => VmSetting.RequestFor(vm.Name, vm.Spec) with
    {
        StorageSizeBytes = vm.DiskBytes,
        StorageName = vm.Storage,
        Nics = [.. vm.Nics.Where(n => n.Stage != VmNicStage.Leaving).Select(RequestFor)],

        Disks = vm.Image.IsNone && vm.Disks.IsEmpty ? null :
        [
            .. vm.Image.IsNone ? (VmDiskRequest[])[] : [RequestFor(vm.Image)],
            .. vm.Disks.Where(d => d is { IsLeaving: false, BackupFile: null }).Select(d => RequestFor(d, vm)),
        ],
        Isos = vm.Isos.IsEmpty ? null : [.. vm.Isos.Select(RequestFor)],
        Devices = vm.Devices.All(d => d.IsLeaving) ? null : [.. vm.Devices.Where(d => !d.IsLeaving).Select(d => d.ToRequest())],
        Os = vm.Os?.ToString().ToLowerInvariant(),
        Boot = vm.BootsFromIso ? "iso" : null,
        Hardware = vm.Hardware is { } hardware ? hardware with { Machine = vm.Machine ?? hardware.Machine } : null,

        // The firmware of a cloud image follows from the image, unless the user has asked for one.
        Firmware = vm.Firmware is { } firmware && (vm.Os is not null || vm.IsFirmwareRequested || firmware == VmFirmware.SecureUefi) ? HardwareChoice.WordFor(firmware) : null,
        DesiredState = vm.IsWanted ? "running" : "stopped",
        Hypervisor = vm.Hypervisor == HypervisorKind.CloudHypervisor ? "cloud-hypervisor" : "qemu",
        TargetNode = node,
        Protect = vm.Protection is null ? null : true,
        CopyOn = copyOn,
    };

    /// <summary>The reverse of <see cref="CheckNic"/>.</summary>
    public static VmNicRequest RequestFor(VmNic nic) => new()
    {
        Network = nic.Network,
        Model = nic.Model,
        PciAddress = nic.PciAddress,
        MacAddress = nic.Mac is null ? null : DerivedNames.MacText(nic.Mac),
        Ip = nic.Address?.ToString(),
        AllowSpoofing = nic.AllowSpoofing ? true : null,
        Vlans = nic.Vlans.Text,
        Link = nic.IsLinkDown == true ? "down" : null,
    };

    /// <summary>Returns whether a link is down. Null if nothing was given.</summary>
    public static bool? CheckLink(string? text) => Word(text, "link", "up", "down") is { } word ? word == "down" : null;

    /// <summary>Returns the selected NICs with the requested value of <see cref="VmNic.AllowSpoofing"/>.</summary>
    /// <exception cref="RefusedException">The request names a network without a value, or one on which the VM has no NIC.</exception>
    public static ImmutableArray<VmNic> CheckSpoofing(VmRecord vm, SetVmRequest request)
    {
        string? network = request.Network?.Trim();
        if (request.AllowSpoofing is not { } isAllowed)
        {
            return network is null || request is not { Ip: null, Vlans: null, Link: null, NicModel: null } ? [] : throw Invalid(
                "network only selects the NIC for ip, allowSpoofing, vlans, link and nicModel",
                Remedy.ShowVm(vm.Name),
                "kctl attach nic --vm gives a VM another network");
        }

        return [.. NicChoice.WithKey(vm, network).Select(n => n with { AllowSpoofing = isAllowed })];
    }

    private static VmDiskRequest RequestFor(VmDisk disk, VmRecord vm) =>
        disk.ToRequest() with { StorageName = disk.Storage ?? (vm.Storage is null ? null : StorageUsage.Default) };

    // Only a URL needs a digest. An alias stands for the newest image, which has another digest.
    private static VmDiskRequest RequestFor(VmImage image) => new()
    {
        Image = image.Asked,
        Sha256 = image.Sha512 ?? (image.Asked.Contains("://", StringComparison.Ordinal) ? image.Sha256 : null),
        Format = image.Format,
    };

    /// <param name="caller">As for <see cref="Check"/>.</param>
    public static ImmutableArray<VmImage>? CheckIsos(ImmutableArray<VmDiskRequest>? asked, PathCaller? caller) => asked switch
    {
        null => null,
        { IsDefaultOrEmpty: true } => [],
        { Length: > GuestHardware.Drives } many => throw Invalid($"a VM has {GuestHardware.Drives} CD drives, so {many.Length} ISO files do not fit"),
        { } isos =>
            [.. isos.Select(iso => string.IsNullOrWhiteSpace(iso.Image)
                ? throw Invalid("an ISO file has no name", Remedy.Declare("isos: [{image: /srv/install.iso}]"))
                : ImageOf(iso, caller))],
    };

    /// <param name="hasDrives">Whether the VM has CD drives.</param>
    /// <returns>Whether the VM tries its CD drives first. Null if nothing was given.</returns>
    public static bool? CheckBoot(string? text, bool hasDrives) => Word(text, "boot", "disk", "iso") switch
    {
        null => null,
        "iso" when !hasDrives => throw Invalid(
            "a VM without CD drives cannot boot from an ISO file", Remedy.Declare("kctl create vm --help"), "--iso names the file"),
        var word => word == "iso",
    };

    /// <summary>Checks the keys that replace those of a VM.</summary>
    /// <exception cref="RefusedException">InvalidArgument. An empty list is refused, because it would lock everybody out.</exception>
    public static ImmutableArray<string>? CheckNewKeys(ImmutableArray<string>? asked) =>
        asked is not { IsDefault: false } given ? null
        : Seed.SshKeys.Parse(string.Join('\n', given), "sshKeys") is { IsEmpty: false } keys ? keys
        : throw Invalid("sshKeys has no key", Remedy.Run("kctl set vm --help"));

    public static int? CheckCpus(int? cpus) =>
        cpus is null or (>= 1 and <= MaxCpus) ? cpus : throw Invalid($"cpu must be 1 to {MaxCpus}, not {cpus}");

    /// <param name="next">A command with a valid size, for the error.</param>
    public static long? CheckMemory(long? bytes, Remedy? next) =>
        bytes is null or (>= MinMemory and <= MaxMemory)
            ? bytes
            : throw Invalid($"memory must be {MinMemory >> 20} MiB to {MaxMemory >> 40} TiB, not {ByteSize.Text(bytes.Value)}", next);

    /// <inheritdoc cref="CheckMemory"/>
    public static long? CheckDisk(long? bytes, Remedy? next) =>
        bytes is null or (>= 1L << 20 and <= MaxDisk)
            ? bytes
            : throw Invalid($"disk must be 1 MiB to {MaxDisk >> 40} TiB, not {ByteSize.Text(bytes.Value)}", next);

    public static VmRestart? CheckRestart(string? text) => Word(text, "restart", "on-failure", "always", "never") switch
    {
        null => null,
        "always" => VmRestart.Always,
        "never" => VmRestart.Never,
        _ => VmRestart.OnFailure,
    };

    public static string NameOf(VmRestart restart) => restart switch
    {
        VmRestart.Always => "always",
        VmRestart.Never => "never",
        _ => "on-failure",
    };

    private static void CheckBackend(string? backend)
    {
        if (Word(backend, "storageBackend", "filesystem", "lvm", "zfs") is { } named && named != "filesystem")
        {
            throw Invalid($"this version has no storage backend '{named}'", Remedy.Declare("storageBackend: filesystem"));
        }
    }

    private static ImmutableArray<VmNic> CheckNics(ImmutableArray<VmNicRequest>? asked, bool isImported)
    {
        if (asked is not { IsDefaultOrEmpty: false } nics)
        {
            return [new VmNic(DefaultNetwork, null, null)];
        }

        if (nics.Length > MaxNics)
        {
            throw Invalid($"a VM has at most {MaxNics} NICs, not {nics.Length}");
        }

        return NicChoice.Numbered(nics.Select(nic => CheckNic(nic, isImported)));
    }

    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static VmNic CheckNic(VmNicRequest asked, bool isImported)
    {
        string network = string.IsNullOrWhiteSpace(asked.Network) ? DefaultNetwork : asked.Network;
        NicRequest nic = NicRequest.Check(new AttachNicRequest { Name = "vm", Network = network, Mac = asked.MacAddress, Ip = asked.Ip });
        var plain = new VmNic(nic.Network, nic.Mac, nic.Address) { AllowSpoofing = asked.AllowSpoofing == true, Vlans = TrunkRules.Read(asked.Vlans) };
        return HardwareRequest.CheckCard(plain.WithLink(isDown: CheckLink(asked.Link) == true), asked, isImported);
    }

    private static VmImage CheckImage(ImmutableArray<VmDiskRequest>? asked, PathCaller? caller)
    {
        if (asked is not { IsDefaultOrEmpty: false } disks || string.IsNullOrWhiteSpace(disks[0].Image))
        {
            throw Invalid(
                "an image is required", Remedy.Declare("kctl create vm --help"), "kctl get images lists all images",
                "--iso installs a system from an ISO file");
        }

        if (disks[0] is { Name: not null } or { SizeBytes: not null } or { StorageName: not null })
        {
            throw Invalid(
                "the first disk, from which the VM boots, has no name, sizeBytes and storageName",
                Remedy.Declare($"disks: [{{image: {disks[0].Image}}}]"), "it has the storageSizeBytes and the storageName of the VM");
        }

        return disks[0].Backup == false
            ? throw Invalid("every backup has the disk from which the VM boots", "only a data disk can have backup: false")
            : ImageOf(disks[0], caller);
    }

    private static GuestSystem? CheckSystem(string? text) => Word(text, "os", "linux", "windows", "other") switch
    {
        null => null,
        "linux" => GuestSystem.Linux,
        "windows" => GuestSystem.Windows,
        _ => GuestSystem.Other,
    };

    private static VmImage ImageOf(VmDiskRequest asked, PathCaller? caller)
    {
        var query = ImageQuery.Check(new ImageRequest(asked.Image!, asked.Sha256, asked.Format, caller));
        var image = new VmImage(query.Image, query.Format is { } format ? DiskFormats.NameOf(format) : null, caller);
        return query.Sha256 is { IsSha512: true } digest ? image with { Sha512 = digest.Hex } : image with { Sha256 = query.Sha256?.Hex };
    }

    private static ImmutableArray<VmDisk> CheckDataDisks(string vm, ImmutableArray<VmDiskRequest> asked) => asked.Aggregate(
        ImmutableArray<VmDisk>.Empty,
        (disks, d) => d.Image is not null || d.Sha256 is not null || d.Format is not null
            ? throw Invalid(
                "a VM boots from one disk, so only the first one has an image", "a data disk has a size: {name: data, sizeBytes: 100G}")
            : CheckDisk(d.SizeBytes, next: null) is not { } bytes
                ? throw Invalid("a data disk needs a size", "for example: {name: data, sizeBytes: 100G}")
            : disks.Add(VmDisk.New(vm, disks, d.Name, bytes, StorageOf(d)) with { IsOmitted = d.Backup == false }));

    private static string? StorageOf(VmDiskRequest disk) =>
        string.IsNullOrWhiteSpace(disk.StorageName) ? null : disk.StorageName.Trim().ToLowerInvariant();

    /// <summary>Validates a keyword and returns it in lower case; null if none was given.</summary>
    public static string? Word(string? text, string field, params ReadOnlySpan<string> known)
    {
        if (string.IsNullOrWhiteSpace(text))
        {
            return null;
        }

        string word = text.Trim().ToLowerInvariant();
        return known.Contains(word) ? word : throw Invalid($"{field} must be {string.Join(" or ", known.ToArray())}, not '{text.Trim()}'");
    }
}
