namespace Kcore.Daemon.Findings;

internal static partial class FindingKinds
{
    public static readonly FindingKind BackupFailed = Declare(new("backups", "failed", Severity.Failure)
    {
        Title = "a backup of schedule {name} has failed",
        Rank = 620,
        ObjectType = "schedule",
        MayEndWithCommand = true,
        Topic = FindingTopic.Backups,
        VaryingSeverity = "failure while a due backup is missing, otherwise warning",
        Meaning = "A backup of a schedule has failed on a node",
        Advice = "`kctl describe schedule` has the reason",
    });

    public static readonly FindingKind BackupsLate = Declare(new("backups", "late", Severity.Warning)
    {
        Title = "the backups of schedule {name} are late",
        Rank = 660,
        ObjectType = "schedule",
        ListsAllGuests = true,
        Topic = FindingTopic.Backups,
        Meaning = "A backup is more than 12 hours overdue",
        Advice = "`kctl describe schedule`",
    });

    public static readonly FindingKind ScheduleWithoutNode = Declare(new("backups", "no-node", Severity.Warning)
    {
        Title = "schedule {name} has no node for its backups",
        Rank = 630,
        ObjectType = "schedule",
        Follows = Causes.Link,
        ListsAllGuests = true,
        Topic = FindingTopic.Backups,
        Meaning = "None of the schedule's nodes is up",
        Advice = "`kctl set schedule --node`",
    });

    public static readonly FindingKind BackupsUnreachable = Declare(new("backups", "unreachable", Severity.Warning)
    {
        Title = "the latest backups of schedule {name} are unreachable",
        Rank = 640,
        ObjectType = "schedule",
        Follows = Causes.Link,
        ListsAllGuests = true,
        Topic = FindingTopic.Backups,
        Meaning = "No live node finds the latest backup of a VM",
        Advice = "Start its node, mount the share, or back up again",
    });

    public static readonly FindingKind BackupsUnshared = Declare(new("backups", "unshared", Severity.Warning)
    {
        Title = "the nodes of schedule {name} do not share its directory",
        Rank = 650,
        ObjectType = "schedule",
        ListsAllGuests = true,
        Topic = FindingTopic.Backups,
        Meaning = "The schedule's nodes do not see the same directory",
        Advice = "Mount one share on all, or `kctl set schedule --node`",
    });

    public static readonly FindingKind ScheduleWithoutVms = Declare(new("backups", "no-vms", Severity.Warning)
    {
        Title = "schedule {name} has no VMs",
        Rank = 1040,
        ObjectType = "schedule",
        ListsAllGuests = true,
        Topic = FindingTopic.Backups,
        Meaning = "None of the schedule's VMs exists",
        Advice = "Change or delete the schedule",
    });

    public static readonly FindingKind UnknownZone = Declare(new("backups", "unknown-zone", Severity.Warning)
    {
        Title = "the time zone of schedule {name} is unknown on {nodes}",
        Rank = 1050,
        ObjectType = "schedule",
        ListsAllGuests = true,
        Topic = FindingTopic.Backups,
        Meaning = "A node does not know the schedule's time zone, and uses its own",
        Advice = "Install `tzdata`",
    });

    public static readonly FindingKind OffsiteCopyWarning = Declare(new("backups", "copy-warning", Severity.Warning)
    {
        Title = "the offsite copy of schedule {name} has a warning",
        Rank = 680,
        ObjectType = "schedule",
        Topic = FindingTopic.Backups,
        Meaning = "In the last 36 hours, an offsite copy has found another repository, lost backups or an unreadable snapshot, or "
            + "could not prune",
        Advice = "`kctl events` has all warnings in full",
    });

    public static readonly FindingKind OffsiteCopyMissing = Declare(new("backups", "copy-missing", Severity.Warning)
    {
        Title = "the offsite copy of schedule {name} is missing",
        Rank = 670,
        ObjectType = "schedule",
        MayEndWithCommand = true,
        Topic = FindingTopic.Backups,
        Meaning = "The offsite copy has failed, or is more than a day late",
        Advice = "`kctl describe schedule` has the reason",
    });
}
