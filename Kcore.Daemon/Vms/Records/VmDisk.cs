using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Vms.Records;

/// <summary>A disk of a VM.</summary>
/// <param name="Name">Unique in the VM.</param>
/// <param name="Port">Number of its PCIe port, so that the guest finds it at the same address after each start.</param>
internal sealed record VmDisk(string Name, long Bytes, int Port)
{
    /// <summary>The name of the disk from which a VM boots.</summary>
    public const string Boot = "disk0";

    /// <summary>Precedes the name of a data disk in the name of its block node and of its device.</summary>
    public const string NodePrefix = "disk-";

    /// <summary>The largest usual sector of a drive.</summary>
    private const int SectorBytes = 4096;

    /// <summary>VIRTIO_BLK_ID_BYTES (section 5.2.6 of the virtio specification). The guest finds the disk by its name.</summary>
    private const int MaxName = 20;

    /// <summary>Name of a directory in <see cref="Files.VmDirectories.Storages"/>. Null for the usual one.</summary>
    public string? Storage { get; init; }

    /// <summary>When a user attached the disk. Tells it from an earlier one of the same name. Null if the VM was created with it.</summary>
    public DateTimeOffset? AttachedAt { get; init; }

    /// <summary>
    /// The storage that a user chose, while the disk is in another one: the node lacks it, or had the replica elsewhere. Each new file of
    /// the disk goes to the chosen storage. Empty for the usual directory.
    /// </summary>
    public string? MissingStorage { get; init; }

    /// <summary>The name that the disk gets as a kept one when the guest has released it. Null while it belongs to the VM.</summary>
    public string? KeptAs { get; init; }

    /// <summary>Whether the guest cannot write to the disk.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsReadOnly { get; init; }

    /// <summary>Whether backups and snapshots leave the disk out. Replicas and clones of the VM have it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsOmitted { get; init; }

    /// <summary>
    /// As <see cref="AttachDiskRequest.BackupFile"/>. The file of such a disk on this node stays empty. The guest gets the disk after each
    /// start, because only the daemon can serve it.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public string? BackupFile { get; init; }

    /// <summary>The storage that a user chose, whether the disk is in it or not.</summary>
    [JsonIgnore]
    public string? ChosenStorage => MissingStorage is "" ? null : MissingStorage ?? Storage;

    /// <summary>Returns the storages that these disks or their replicas may use on a node that has them.</summary>
    public static IEnumerable<string> StoragesOf(IEnumerable<VmDisk> disks) =>
        disks.SelectMany(d => (string?[])[d.ChosenStorage, d.Storage]).OfType<string>().Distinct(StringComparer.Ordinal);

    [JsonIgnore]
    public bool IsLeaving => KeptAs is not null;

    [JsonIgnore]
    public bool IsBoot => Name == Boot;

    /// <summary>Name of the block node and of the device in QMP.</summary>
    [JsonIgnore]
    public string Id => IsBoot ? Boot : NodePrefix + Name;

    /// <summary>Whether both mean the same disk, which may have been resized or moved, but was not detached.</summary>
    public bool IsSameAs(VmDisk other) => (Name, AttachedAt) == (other.Name, other.AttachedAt);

    /// <summary>Returns the disk with its file in a storage. It keeps its <see cref="ChosenStorage"/>.</summary>
    public VmDisk PlacedIn(string? storage) =>
        this with { Storage = storage, MissingStorage = storage == ChosenStorage ? null : ChosenStorage ?? "" };

    public VmDiskRequest ToRequest() => new() { Name = Name, SizeBytes = Bytes, StorageName = Storage, Backup = IsOmitted ? false : null };

    /// <summary>Returns a boot disk. It is in the storage of its VM, and has no port.</summary>
    public static VmDisk ForBoot(long bytes, string? storage = null) => new(Boot, bytes, Port: -1) { Storage = storage };

    /// <summary>
    /// Returns the size that a request means. A new or larger disk gets whole sectors of any drive. An existing disk may keep its size,
    /// and a repeated request changes nothing.
    /// </summary>
    /// <param name="present">The size of the disk, if it exists.</param>
    [return: NotNullIfNotNull(nameof(asked))]
    public static long? SizeFor(long? asked, long? present = null)
    {
        long? rounded = (asked + SectorBytes - 1) / SectorBytes * SectorBytes;
        return asked <= present && rounded != present ? asked : rounded;
    }

    /// <summary>Returns a data disk for a VM.</summary>
    /// <param name="vm">Name of the VM.</param>
    /// <param name="present">The data disks that it has already.</param>
    /// <param name="name">Null for the first free one of disk1, disk2 and so on.</param>
    /// <param name="otherPorts">As <see cref="VmRecord.OtherPorts"/>.</param>
    /// <exception cref="RefusedException">The name is invalid or taken, or the VM has too many disks.</exception>
    public static VmDisk New(string vm, ImmutableArray<VmDisk> present, string? name, long bytes, string? storage, params ImmutableArray<int> otherPorts)
    {
        string chosen = string.IsNullOrWhiteSpace(name) ? Enumerable.Range(1, int.MaxValue).Select(i => $"disk{i}").First(n => present.All(d => d.Name != n)) : ObjectName.CheckNew(name, "disk");
        if (chosen.Length > MaxName)
        {
            throw Errors.Invalid(
                $"disk name '{chosen}' is longer than {MaxName} characters", "guests see at most so many characters of the name");
        }

        if (chosen == Boot || present.Any(d => d.Name == chosen))
        {
            throw Errors.Exists($"VM '{vm}' has a disk '{chosen}' already", Remedy.ListDisksOf(vm), "another name is possible (--name)");
        }

        int[] free = [.. Enumerable.Range(0, VmRecord.Ports).Except(present.Select(d => d.Port)).Except(otherPorts)];
        return free is [var port, ..] ? new VmDisk(chosen, bytes, port) { Storage = storage } : throw Errors.Exhausted(
            $"VM '{vm}' has {VmRecord.Ports} data disks and NICs already, which is the limit", Remedy.ListDisksOf(vm));
    }

    /// <summary>Whether a VM can have data disks. <see cref="CheckPossible"/> has the reasons.</summary>
    public static bool IsPossible(VmRecord vm) => vm.Hypervisor != HypervisorKind.CloudHypervisor;

    /// <summary>Refuses to copy the disks of a VM to another node while one of them is read-only. QEMU could not write to its copy there.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void CheckWritable(VmRecord vm)
    {
        if (vm.Disks.FirstOrDefault(d => d.IsReadOnly) is { } disk)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' cannot move while it has the read-only disk '{disk.Name}'", Remedy.DetachDisk(vm.Name, disk.Name));
        }
    }

    /// <summary>Refuses data disks for VMs that cannot have any yet.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void CheckPossible(VmRecord vm)
    {
        if (vm.Hypervisor == HypervisorKind.CloudHypervisor)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' can have no data disks, because it runs with Cloud Hypervisor",
                Remedy.ShowVm(vm.Name), "a VM that was created with --hypervisor qemu can have them");
        }
    }
}
