using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using static Kcore.SystemTests.Vms.Settings.Operation;

namespace Kcore.SystemTests.Vms.Settings;

/// <summary>What the cluster reports of a VM, and of the things that refer to it.</summary>
/// <param name="Vm">After an operation that makes a copy, this is the copy.</param>
/// <param name="Original">The VM to which the references must lead. Differs from <paramref name="Vm"/> only for a copy.</param>
/// <param name="Rules">The rules of a firewall group of other guests.</param>
/// <param name="Waiting">Another VM, which has <c>--after</c>.</param>
internal sealed record Observation(
    VmDetail Vm, VmDetail Original, DiskInfo DataDisk, ImmutableArray<BackupSummary> Schedules, ImmutableArray<string> Rules,
    VmDetail Waiting)
{
    public CreateVmRequest Spec => Vm.Spec!;

    public VmNicInfo OverlayNic => Vm.Nics.Single(nic => nic.Network == SettingScene.Overlay);

    public VmNicRequest LanNic => Spec.Nics!.Value.Single(nic => nic.Network == SettingScene.Lan);
}

/// <summary>A row of <see cref="SettingTable"/>.</summary>
/// <param name="Name">For a member of a request: <c>Vm</c>, <c>Nic</c> or <c>Disk</c>, a dot, and its name.</param>
/// <param name="Read">Returns null or false if the VM does not have the setting.</param>
internal sealed record Setting(string Name, Func<Observation, object?> Read)
{
    /// <summary>The operations that change the setting, each with a part of its output. <c>{0}</c> stands for the new value.</summary>
    public ImmutableDictionary<Operation, string> Changes { get; private init; } = [];

    /// <summary>The operations that refuse a VM with this setting.</summary>
    public ImmutableArray<Operation> RefusedBy { get; init; } = [];

    /// <summary>Null if imported VMs and all others can have the setting.</summary>
    public bool? IsOfImported { get; init; }

    public Setting ChangedBy(Operation[] operations, string said) =>
        this with { Changes = Changes.AddRange(operations.Select(operation => KeyValuePair.Create(operation, said))) };

    public string? ValueIn(Observation seen) => Read(seen) switch
    {
        null or false => null,
        IConvertible plain => plain.ToString(CultureInfo.InvariantCulture),
        var other => JsonSerializer.Serialize(other),
    };

    /// <summary>Returns what is wrong with a cell, or null.</summary>
    public string? FaultOf(Operation operation, Observation before, Observation after, string output)
    {
        (string? was, string? now) = (ValueIn(before), ValueIn(after));
        if (was is null)
        {
            return RefusedBy.Contains(operation) ? null : $"the VM lacks {Name} before {operation}, so the test shows nothing";
        }

        if (!Changes.TryGetValue(operation, out string? said))
        {
            return was == now ? null : $"{operation} changes {Name} from {was} to {now ?? "none"}";
        }

        string expected = said.Replace("{0}", now, StringComparison.Ordinal);
        return was == now ? $"{operation} keeps {Name}, but the table says that it changes"
            : output.Contains(expected, StringComparison.Ordinal) ? null
            : $"{operation} changes {Name} from {was} to {now ?? "none"}, but does not say: {expected}";
    }
}

/// <summary>Each setting of a VM, a disk and a NIC, and each reference to a VM. An operation that a row omits must keep it.</summary>
internal static class SettingTable
{
    private static readonly Operation[] Clones = [Clone, CloneSnapshot];
    private static readonly Operation[] Copies = [.. Clones, RestoreAsCopy];
    private static readonly Operation[] Returns = [RestoreDeleted, RestoreUnderOldName, RestoreFromDeadNode, RestoreInNewCluster];

    /// <summary>The requests in which a user can give a setting.</summary>
    public static ImmutableArray<(string Owner, Type Request)> Requests { get; } =
    [
        ("Vm", typeof(CreateVmRequest)), ("Vm", typeof(SetVmRequest)), ("Nic", typeof(VmNicRequest)),
        ("Disk", typeof(VmDiskRequest)), ("Disk", typeof(AttachDiskRequest)), ("Disk", typeof(SetDiskRequest)),
    ];

    /// <summary>The members of these requests that have no row, each with the reason.</summary>
    public static ImmutableArray<(string Reason, string[] Members)> WithoutRow { get; } =
    [
        ("a list of objects that have their own rows", ["Vm.Nics", "Vm.Disks"]),
        ("it sets another row", ["Vm.Password", "Vm.RemoveLabels", "Vm.AllowSpoofing", "Vm.Vlans", "Vm.Ip", "Vm.Link", "Vm.NicModel"]),
        ("it sets a part of Vm.Hardware", ["Vm.BootDisk", "Vm.Tpm"]),
        ("it selects an object, and is not stored", ["Vm.Network", "Vm.ForDisk", "Vm.AnyNode", "Disk.From"]),
        ("it says how the image is read, once", ["Disk.Sha256", "Disk.Format"]),
        ("it has only one value", ["Vm.StorageBackend"]),
        ("a VM with it can neither migrate nor fail over", ["Vm.Devices", "Disk.ReadOnly", "Disk.BackupFile"]),
    ];

    public static ImmutableArray<Setting> Rows { get; } =
    [
        new Setting("Vm.Name", o => o.Spec.Name).ChangedBy([Rename, .. Copies], "'{0}'"),
        new("Vm.Description", o => o.Spec.Description),
        new("Vm.Labels", o => o.Spec.Labels),
        new("Vm.Cpu", o => o.Spec.Cpu),
        new("Vm.CpuType", o => o.Spec.CpuType),
        new("Vm.MemoryBytes", o => o.Spec.MemoryBytes),
        new Setting("Vm.StorageSizeBytes", o => o.Spec.StorageSizeBytes).ChangedBy([Rollback, RestoreInPlace], "disk 'disk0' has 16"),
        new Setting("Vm.StorageName", o => o.Spec.StorageName).ChangedBy([MoveVmToStorage], "changed: --storage"),
        new Setting("Vm.Isos", o => o.Spec.Isos).ChangedBy([.. Copies, Failover, PowerCutAndReturn, .. Returns], "CD drives"),
        new("Vm.Os", o => o.Spec.Os),
        new Setting("Vm.Boot", o => o.Spec.Boot).ChangedBy(Clones, "boots from its disk"),
        new("Vm.Firmware", o => o.Spec.Firmware),
        new("Vm.Controller", o => o.Spec.Controller) { IsOfImported = false },
        new("Vm.Hardware", o => o.Spec.Hardware) { IsOfImported = true },
        new("Vm.Machine", o => o.Vm.Layout?.Machine),
        new("Vm.SshKeys", o => o.Spec.SshKeys) { IsOfImported = false },
        new("Vm.SshKeysRevision", o => o.Spec.SshKeysRevision) { IsOfImported = false },
        new("Vm.PasswordHash", o => o.Spec.PasswordHash) { IsOfImported = false },
        new("Vm.UserData", o => o.Spec.UserData) { IsOfImported = false },
        new("Vm.DesiredState", o => o.Spec.DesiredState),
        new("Vm.Restart", o => o.Spec.Restart),
        new("Vm.After", o => o.Spec.After),
        new("Vm.AfterTimeoutSeconds", o => o.Spec.AfterTimeoutSeconds),
        new("Vm.Apart", o => o.Spec.Apart),
        new Setting("Vm.InheritedGroups", o => o.Spec.InheritedGroups)
            .ChangedBy([.. Copies, RestoreUnderOldName], "has inherited the limits of firewall groups 'data', 'strict'"),
        new("Vm.ShutdownTimeoutSeconds", o => o.Spec.ShutdownTimeoutSeconds),
        new("Vm.Hypervisor", o => o.Spec.Hypervisor),
        new Setting("Vm.Protect", o => o.Spec.Protect) { RefusedBy = [Rename, MoveVmToStorage] }
            .ChangedBy(Clones, "has no high availability").ChangedBy([RestoreInNewCluster], "is not protected as before"),
        new Setting("Vm.CopyOn", o => o.Spec.CopyOn) { RefusedBy = [Rename, MoveVmToStorage] }
            .ChangedBy(Clones, "has no high availability").ChangedBy([Failover], "--replica-on node-b has ended")
            .ChangedBy([PowerCutAndReturn], "--replica-on node-c has ended")
            .ChangedBy([RestoreInNewCluster], "is not protected as before"),
        new Setting("Vm.TargetNode", o => o.Spec.TargetNode)
            .ChangedBy([.. Copies, Migrate, Failover, RestoreFromDeadNode], "on node {0}"),

        new("Nic.Network", o => o.Vm.Summary.Networks),
        new Setting("Nic.Ip", o => o.OverlayNic.Address?.Split('/')[0]).ChangedBy(Copies, "IP addresses of its own")
            .ChangedBy([ReattachNics], "--ip 10.93.0.77").ChangedBy([RestoreUnderOldName], "gets a new address"),
        new Setting("Nic.MacAddress", o => o.OverlayNic.Mac)
            .ChangedBy(Copies, "gets MAC and IP addresses").ChangedBy([ReattachNics], "--mac 02:00:00:00:00:77"),
        new Setting("Nic.Model", o => o.LanNic.Model).ChangedBy([ReattachNics], "--nic-model e1000"),
        new Setting("Nic.PciAddress", o => o.LanNic.PciAddress) { IsOfImported = true }.ChangedBy([ReattachNics], "pciAddress"),
        new Setting("Nic.AllowSpoofing", o => o.LanNic.AllowSpoofing).ChangedBy([ReattachNics], "--allow-spoofing"),
        new Setting("Nic.Vlans", o => o.LanNic.Vlans).ChangedBy([ReattachNics], "--vlans 10"),
        new Setting("Nic.Link", o => o.LanNic.Link).ChangedBy([ReattachNics], "--link down"),

        new("Disk.Image", o => o.Spec.Disks?[0].Image),
        new("Disk.Name", o => o.DataDisk.Name),
        new("Disk.SizeBytes", o => o.DataDisk.SizeBytes),
        new Setting("Disk.StorageName", o => o.DataDisk.StorageName)
            .ChangedBy([MoveDisk], "is in storage {0}").ChangedBy([Failover], "is in storage '{0}' instead of")
            .ChangedBy([RestoreInNewCluster], "has no storage"),
        new("Disk.Backup", o => o.DataDisk.Backup == false),

        new("the firewall groups that limit it", o => GroupsOf(o.Vm)),
        new Setting("the schedule that backs it up", o => o.Schedules.Any(s => s.Spec.Vms?.Contains(o.Spec.Name) == true))
            .ChangedBy([.. Copies, RestoreUnderOldName], "schedule 'nightly' does not back up"),
        new Setting("its membership of a group", o => o.Original.Groups?.Any(group => group.Name == "data"))
            .ChangedBy([RestoreUnderOldName], "no longer a member of firewall group 'data'"),
        new Setting("a rule that names it", o => o.Rules.Any(rule => rule.Split(':')[0] == o.Original.Summary.Name))
            .ChangedBy([RestoreUnderOldName], "no rule of firewall group 'logs'"),
        new Setting("its forwarded port", o => o.Original.Published?.Any())
            .ChangedBy([RestoreUnderOldName], "no longer forwards 8080"),
        new Setting("a VM that starts after it", o => o.Waiting.Spec!.After == o.Original.Summary.Name)
            .ChangedBy([RestoreUnderOldName], "another VM has --after"),
    ];

    private static string? GroupsOf(VmDetail vm) =>
        GroupList.Write((vm.Groups ?? []).Concat(vm.InheritedGroups ?? []).Select(group => group.Name));
}
