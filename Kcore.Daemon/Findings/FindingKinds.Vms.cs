namespace Kcore.Daemon.Findings;

internal static partial class FindingKinds
{
    public static readonly FindingKind VmNotRunning = Declare(new("vms", "not-running", Severity.Failure)
    {
        Title = "VM {name} does not run as it should",
        Rank = 280,
        ObjectType = "vm",
        Follows = Causes.Quorum | Causes.Drive,
        Topic = FindingTopic.Vms,
        Meaning = "A VM has failed or is paused, or it should run and has been off for a minute",
        Advice = "`kctl describe vm` has the reason",
    });

    public static readonly FindingKind ReplicaFailed = Declare(new("vms", "replica-failed", Severity.Failure)
    {
        Title = "{nodes} cannot keep the replica of VM {name}",
        Rank = 290,
        ObjectType = "vm",
        Follows = Causes.Drive,
        Topic = FindingTopic.Vms,
        Meaning = "A node cannot keep the replica or the former disks of a VM that is on another node",
        Advice = "Remove the named cause, such as a file system that is not mounted",
    });

    public static readonly FindingKind VmCrashed = Declare(new("vms", "crashed", Severity.Warning)
    {
        Title = "VM {name} crashed and was restarted",
        Rank = 1250,
        ObjectType = "vm",
        Nature = FindingNature.Event,
        IsOver = true,
        Topic = FindingTopic.Vms,
        Meaning = "The hypervisor of a VM has crashed, and the VM was started again",
        Advice = "`kctl describe vm`",
    });

    public static readonly FindingKind DeviceMissing = Declare(new("vms", "device-missing", Severity.Warning)
    {
        Title = "VM {name} lacks a device",
        Rank = 770,
        ObjectType = "vm",
        Topic = FindingTopic.Vms,
        Meaning = "A VM runs without one of its [devices](../guide/devices.md)",
        Advice = "Plug the device in, or do what `kctl describe vm` says",
    });

    public static readonly FindingKind NotApart = Declare(new("vms", "not-apart", Severity.Warning)
    {
        Title = "VM {name} is not kept apart",
        Rank = 730,
        ObjectType = "vm",
        ListsAllGuests = true,
        Topic = FindingTopic.Vms,
        Meaning = "VMs with the same [`--apart`](vms.md#placement) run on one node",
        Advice = "Migrate the named VM, or add a node",
    });

    public static readonly FindingKind ReplicaNotApart = Declare(new("vms", "replica-not-apart", Severity.Warning)
    {
        Title = "a failover would not keep VM {name} apart",
        Rank = 740,
        ObjectType = "vm",
        ListsAllGuests = true,
        Topic = FindingTopic.Vms,
        Meaning = "A failover would bring such VMs together, although another node could keep the replica",
        Advice = "Turn high availability off and on, or name the node with `kctl set vm --replica-on`",
    });

    public static readonly FindingKind DiskMisplaced = Declare(new("vms", "disk-misplaced", Severity.Warning)
    {
        Title = "a disk of VM {name} is not in its chosen storage",
        Rank = 1208,
        ObjectType = "vm",
        Nature = FindingNature.Note,
        ListsAllGuests = true,
        Topic = FindingTopic.Vms,
        Meaning = "The VM runs on a replica that was made before its disk [moved](vms.md#move-a-disk-to-another-storage)",
        Advice = "Move the disk again. To leave it where it is, name its present storage instead",
    });

    public static readonly FindingKind StartNotPrepared = Declare(new("vms", "start-not-prepared", Severity.Warning)
    {
        Title = "the next start of VM {name} is not prepared",
        Rank = 780,
        ObjectType = "vm",
        Follows = Causes.Drive,
        Topic = FindingTopic.Vms,
        Meaning = "The files for the next start cannot be written, so a reboot may start the VM with its former settings",
        Advice = "`kctl describe vm` has the reason",
    });

    public static readonly FindingKind VmUnknown = Declare(new("vms", "unknown", Severity.Failure)
    {
        Title = "VM {name} has no record",
        Rank = 300,
        ObjectType = "vm",
        ListsAllGuests = true,
        Topic = FindingTopic.Vms,
        VaryingSeverity = "failure if it runs, otherwise warning",
        Meaning = "The node has the disk or the process of a VM, but no record of it",
        Advice = "Stop it, and create it again with its old image. It continues with the disk",
    });

    public static readonly FindingKind DrainedWithVms = Declare(new("vms", "drained-with-vms", Severity.Warning)
    {
        Title = "VMs still run in maintenance mode",
        Rank = 790,
        NamesItsNode = true,
        ListsAllGuests = true,
        Topic = FindingTopic.Vms,
        Meaning = "VMs still run on a node in maintenance mode",
        Advice = "`kctl node drain --move`",
    });

    public static readonly FindingKind VmsEmulated = Declare(new("kvm", "emulated", Severity.Warning)
    {
        Title = "VMs run slowly without KVM",
        Rank = 1080,
        ListsAllGuests = true,
        Topic = FindingTopic.Vms,
        Meaning = "VMs run without KVM, 10 to 30 times slower",
        Advice = "Enable virtualization in the host's firmware, and restart them",
    });

    public static readonly FindingKind MemoryOvercommitted = Declare(new("memory", "overcommitted", Severity.Warning)
    {
        Title = "the VMs may run out of memory",
        Rank = 710,
        ListsAllGuests = true,
        Topic = FindingTopic.Vms,
        Meaning = "The VMs may use more memory than the host has available",
        Advice = "Migrate, stop or shrink a VM",
    });

    public static readonly FindingKind StorageNearlyFull = Declare(new("disk", "nearly-full", Severity.Warning)
    {
        Title = "the storage of VMs is nearly full",
        Rank = 600,
        ObjectType = "storage",
        Follows = Causes.Drive,
        Topic = FindingTopic.Vms,
        Meaning = "The disks of the VMs may soon fill a disk of the host",
        Advice = "Free space. The finding names the largest snapshot or detached disk, or the cache of images",
    });

    public static readonly FindingKind CpusUnequal = Declare(new("processors", "unequal", Severity.Warning)
    {
        Title = "the nodes have different CPUs",
        Rank = 1190,
        ListsAllGuests = true,
        Topic = FindingTopic.Vms,
        Meaning = "New VMs get a lower x86-64 level or an older CPU model, because some nodes cannot run a better one",
        Advice = "Accept it, or choose `--cpu-type`",
    });

    public static readonly FindingKind InvalidCatalogue = Declare(new("images", "invalid-catalogue", Severity.Warning)
    {
        Title = "the image catalogue has an error",
        Rank = 1180,
        Topic = FindingTopic.Vms,
        Meaning = "A file of the image catalogue has an error",
        Advice = "Correct the named file",
    });
}
