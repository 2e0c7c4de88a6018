using Kcore.Contracts;

namespace Kcore.Daemon.Findings;

internal static partial class FindingKinds
{
    public static readonly FindingKind VmUnprotected = Declare(new("vms", "unprotected", Severity.Warning)
    {
        Title = "VM {name} is not protected",
        Rank = 610,
        ObjectType = "vm",
        Follows = Causes.Link | Causes.Cut | Causes.Quorum | Causes.Drive,
        Topic = FindingTopic.HighAvailability,
        VaryingSeverity = "warning; a note while the replica is being transferred",
        Meaning = "A protected VM cannot fail over, for example because its replica is incomplete",
        Advice = "`kctl describe vm` has the reason",
    });

    public static readonly FindingKind VmSlowedDown = Declare(new("vms", "slowed-down", Severity.Warning)
    {
        Title = "VM {name} waits for its replica",
        Rank = 760,
        ObjectType = "vm",
        Follows = Causes.Link | Causes.Cut | Causes.Drive,
        ListsAllGuests = true,
        Topic = FindingTopic.HighAvailability,
        Meaning = "The writes of a VM wait more than 2 s for its replica",
        Advice = "Check the disk and the link of the replica's node: `kctl top nodes`",
    });

    public static readonly FindingKind DiskFailing = Declare(new("vms", "disk-failing", Severity.Failure)
    {
        Title = "a disk of VM {name} fails",
        Rank = 180,
        ObjectType = "vm",
        Follows = Causes.Drive,
        Topic = FindingTopic.HighAvailability,
        Meaning = "A disk has [failed a request](high-availability.md#a-disk-that-fails-a-request), or its file is missing or too "
            + "short",
        Advice = "`kctl failover vm` continues with the replica. Without one, [restore a backup](vms.md#a-disk-that-is-missing)",
    });

    public static readonly FindingKind VmStranded = Declare(new("vms", "stranded", Severity.Failure)
    {
        Title = "VM {name} waits for a failover to {nodes}",
        Rank = 190,
        ObjectType = "vm",
        Follows = Causes.Quorum,
        Topic = FindingTopic.HighAvailability,
        VaryingSeverity = "failure; warning if the VM is stopped or may still run",
        Meaning = "The node of a protected VM has stopped or is silent, and the VM does not fail over by itself, or not yet",
        Advice = "Start that node, or `kctl failover vm`",
    });

    public static readonly FindingKind ReplicaUnusable = Declare(new("vms", "replica-unusable", Severity.Warning)
    {
        Title = "VM {name} has no usable replica on {nodes}",
        Rank = 200,
        ObjectType = "vm",
        Follows = Causes.Quorum,
        ListsAllGuests = true,
        Topic = FindingTopic.HighAvailability,
        Meaning = "The node of a protected VM is dead, and its replica is damaged, missing or was never complete",
        Advice = "Start that node, or `kctl restore vm`",
    });

    public static readonly FindingKind AutomaticStep = Declare(new("vms", "automatic-step", Severity.Warning)
    {
        Title = "{nodes} moved VMs or replicas away from a fault",
        Rank = 1230,
        ObjectType = "step",
        Nature = FindingNature.Event,
        IsOver = true,
        Topic = FindingTopic.HighAvailability,
        Meaning = "Kcore has moved a VM or its replica because of a drive, a cable or a node that is out of reach",
        Advice = "Repair the part that it names",
    });

    public static readonly FindingKind FailedOver = Declare(new("vms", "failed-over", Severity.Warning)
    {
        Title = "VMs failed over from {peers} to {nodes}",
        Rank = 1220,
        ObjectType = "node",
        Nature = FindingNature.Event,
        IsOver = true,
        ListsAllGuests = true,
        Topic = FindingTopic.HighAvailability,
        Meaning = "VMs have failed over from a node",
        Advice = "Find out why that node failed",
    });

    public static readonly FindingKind DetachedDisk = Declare(new("vms", "kept-disk", Severity.Warning)
    {
        Title = "VM {name} has a detached disk",
        Rank = 750,
        ObjectType = "vm",
        Topic = FindingTopic.HighAvailability,
        Meaning = "A detached disk of a VM may have data that exists nowhere else",
        Advice = "`kctl get disks`. Save the data, and delete the disk",
    });

    public static readonly FindingKind WitnessInUse = Declare(new(FindingInfo.WitnessCheck, "in-use", Severity.Warning)
    {
        Title = "guests keep {nodes} from becoming a witness",
        Rank = 1060,
        Topic = FindingTopic.HighAvailability,
        Meaning = "The node has not become a witness, because it had guests when the daemon started",
        Advice = "Remove them, and restart the daemon",
    });
}
