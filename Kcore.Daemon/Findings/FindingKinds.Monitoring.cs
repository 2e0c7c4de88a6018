namespace Kcore.Daemon.Findings;

internal static partial class FindingKinds
{
    public static readonly FindingKind HttpsNotServed = Declare(new("https", "not-served", Severity.Warning)
    {
        Title = "HTTPS is not served",
        Rank = 830,
        Topic = FindingTopic.Monitoring,
        Meaning = "The node cannot serve HTTPS",
        Advice = "The finding has the reason",
    });

    public static readonly FindingKind CertificateExpires = Declare(new("https", "certificate-expires", Severity.Warning)
    {
        Title = "the HTTPS certificate expires soon",
        Rank = 840,
        ListsAllGuests = true,
        Topic = FindingTopic.Monitoring,
        Meaning = "The certificate expires within two days",
        Advice = "Renew it",
    });

    public static readonly FindingKind TokenExpires = Declare(new("tokens", "expires", Severity.Warning)
    {
        Title = "token {name} expires soon",
        Rank = 860,
        ObjectType = "token",
        Nature = FindingNature.Event,
        ListsAllGuests = true,
        Topic = FindingTopic.Monitoring,
        Meaning = "A token expires within a week",
        Advice = "`kctl set token --expires`, or delete the token",
    });

    public static readonly FindingKind TokenWithoutUser = Declare(new("tokens", "without-user", Severity.Warning)
    {
        Title = "token {name} has lost its user",
        Rank = 845,
        ObjectType = "token",
        Topic = FindingTopic.Monitoring,
        Meaning = "The user of a token was deleted by an older version, or while the cluster was split. The token no longer works",
        Advice = "Delete the token. If programs need it: `kctl delete user NAME --keep-tokens`",
    });

    public static readonly FindingKind TokenExpired = Declare(new("tokens", "expired", Severity.Warning)
    {
        Title = "token {name} has expired",
        Rank = 850,
        ObjectType = "token",
        Nature = FindingNature.Event,
        ListsAllGuests = true,
        Topic = FindingTopic.Monitoring,
        Meaning = "A token has expired. The finding ends a week after that",
        Advice = "`kctl set token --expires`, or delete the token",
    });

    public static readonly FindingKind AlertUndeliverable = Declare(new("alerts", "undeliverable", Severity.Warning)
    {
        Title = "alert {name} cannot be delivered",
        Rank = 800,
        ObjectType = "alert",
        Follows = Causes.Link | Causes.Gateway,
        Topic = FindingTopic.Monitoring,
        Meaning = "An alert cannot be delivered",
        Advice = "`kctl get alerts` has the reason",
    });

    public static readonly FindingKind HeartbeatFails = Declare(new("alerts", "heartbeat-fails", Severity.Warning)
    {
        Title = "the heartbeat of alert {name} fails",
        Rank = 810,
        ObjectType = "alert",
        Follows = Causes.Link | Causes.Gateway,
        Topic = FindingTopic.Monitoring,
        Meaning = "The heartbeat of an alert cannot be delivered",
        Advice = "`kctl get alerts` has the reason",
    });

    public static readonly FindingKind NoSendmail = Declare(new("alerts", "no-sendmail", Severity.Warning)
    {
        Title = "mail cannot be sent",
        Rank = 820,
        ObjectType = "alert",
        ListsAllGuests = true,
        Topic = FindingTopic.Monitoring,
        Meaning = "The node cannot send mail",
        Advice = "Install a `sendmail`, such as `msmtp-mta`",
    });

    public static readonly FindingKind MetricsNotServed = Declare(new("metrics", "not-served", Severity.Warning)
    {
        Title = "metrics are not served",
        Rank = 1130,
        Topic = FindingTopic.Monitoring,
        Meaning = "The port for metrics cannot be opened",
        Advice = "Free the port, or choose another one",
    });

    public static readonly FindingKind EventsNotStored = Declare(new("events", "not-stored", Severity.Warning)
    {
        Title = "events cannot be stored",
        Rank = 1120,
        Follows = Causes.FullDisk | Causes.Drive,
        Topic = FindingTopic.Monitoring,
        Meaning = "The node cannot store events",
        Advice = "Check the disk of the data directory",
    });

    public static readonly FindingKind TaskInterrupted = Declare(new("tasks", "interrupted", Severity.Warning)
    {
        Title = "a task was interrupted",
        Rank = 1260,
        ObjectType = "task",
        Nature = FindingNature.Event,
        IsOver = true,
        Topic = FindingTopic.Monitoring,
        Meaning = "A task was interrupted, because its daemon has ended",
        Advice = "Repeat its command",
    });

    public static readonly FindingKind ReconcilerStuck = Declare(new("upkeep", "stuck", Severity.Warning)
    {
        Title = "background work keeps failing",
        Rank = 1070,
        Follows = Causes.Link | Causes.Quorum | Causes.FullDisk | Causes.Drive,
        Topic = FindingTopic.Monitoring,
        Meaning = "Background work of the daemon has been failing for 15 s. The daemon retries",
        Advice = "The finding has the reason",
    });

    public static readonly FindingKind TooMany = Declare(new(AnyCheck, "too-many", Severity.Warning)
    {
        Title = "there are further findings",
        Rank = 1210,
        Topic = FindingTopic.Monitoring,
        VaryingSeverity = "that of the first one left out",
        Meaning = "A node shares at most 20 findings, failures first. This one counts the rest",
        Advice = "`kctl doctor` on that node",
    });
}
