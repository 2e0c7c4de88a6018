namespace Kcore.Daemon.Findings;

internal static partial class FindingKinds
{
    public static readonly FindingKind NotJoined = Declare(new("cluster", "not-joined", Severity.Failure)
    {
        Title = "{nodes} is in no cluster",
        Rank = 60,
        MayEndWithCommand = true,
        Topic = FindingTopic.Cluster,
        Meaning = "The node is in no cluster yet",
        Advice = "The finding names the obstacle, if there is one",
    });

    public static readonly FindingKind ClusterConflict = Declare(new("cluster", "conflict", Severity.Failure)
    {
        Title = "{nodes} sees another cluster with the same key",
        Rank = 70,
        Code = "ClusterConflict",
        Topic = FindingTopic.Cluster,
        Meaning = "Two clusters have the same key, and cannot merge",
        Advice = "See [When two clusters meet](cluster.md#when-two-clusters-meet)",
    });

    public static readonly FindingKind QuorumLost = Declare(new("quorum", "lost", Severity.Failure)
    {
        Title = "no quorum on {nodes}",
        Rank = 30,
        Follows = Causes.Link,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "The node has no quorum",
        Advice = "Start the missing voters, or see [disaster recovery](../guide/disaster-recovery.md)",
    });

    public static readonly FindingKind QuorumAtSmallerSite = Declare(new("quorum", "sites", Severity.Warning)
    {
        Title = "{nodes} reports that the quorum depends on the line of a site",
        Rank = 595,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "If the line of one [site](cluster.md#sites) fails, the side with more nodes has no quorum. "
            + "No node there can take a vote",
        Advice = "Start the nodes of that side, or end their maintenance mode. If the sites are wrong, name them with `node.site`",
    });

    public static readonly FindingKind QuorumNeedsRelay = Declare(new("quorum", "relay", Severity.Warning)
    {
        Title = "{nodes} reports that the quorum depends on one relay",
        Rank = 594,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "Voters reach each other only through one [relay](mesh.md#paths), so its failure ends the quorum",
        Advice = "Add a host that all others reach, or forward a WireGuard port to a second host",
    });

    public static readonly FindingKind RecoveryUnfinished = Declare(new("log", "recovered", Severity.Failure)
    {
        Title = "the recovery of the cluster is not finished",
        Rank = 160,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "After a recovery, addresses are blocked",
        Advice = "`kctl cluster recover-finalize`, when all remaining nodes have joined",
    });

    public static readonly FindingKind DirectoryShared = Declare(new("drives", "shared", Severity.Warning)
    {
        Title = "a directory of disks is shared with another node",
        Rank = 720,
        ObjectType = "storage",
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "Another node [uses the same directory](vms.md#a-directory-on-a-nas) for a storage or for VMs",
        Advice = "Give each host its own subdirectory",
    });

    public static readonly FindingKind RaidDegraded = Declare(new("drives", "degraded", Severity.Warning)
    {
        Title = "a RAID is degraded or has errors",
        Rank = 590,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "A [RAID of md, btrfs or ZFS](high-availability.md#a-degraded-raid) below a directory of Kcore has lost a drive, "
            + "or btrfs has counted errors",
        Advice = "Replace the drive. With btrfs, then reset the counters",
    });

    public static readonly FindingKind DriveFailed = Declare(new("drives", "failed", Severity.Failure)
    {
        Title = "a drive of {peers} has failed",
        Rank = 110,
        ObjectType = "node",
        Topic = FindingTopic.Cluster,
        Meaning = "A drive with the state of a node or with disks of VMs [fails or "
            + "hangs](high-availability.md#a-drive-that-fails-or-hangs)",
        Advice = "Check or replace that drive. Protected VMs and replicas that need it leave the node by themselves",
    });

    public static readonly FindingKind LogStopped = Declare(new("log", "stopped", Severity.Failure)
    {
        Title = "the Raft log has stopped",
        Rank = 130,
        Follows = Causes.FullDisk | Causes.Drive,
        Topic = FindingTopic.Cluster,
        Meaning = "The Raft log of the node has stopped",
        Advice = "`kctl cluster status` has the reason",
    });

    public static readonly FindingKind LogDiskStalled = Declare(new("log", "disk-stalled", Severity.Failure)
    {
        Title = "the disk of the Raft log hangs",
        Rank = 150,
        Follows = Causes.Drive,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "The disk of the Raft log does not finish a write",
        Advice = "Check that disk",
    });

    public static readonly FindingKind LogSpaceLow = Declare(new("log", "space-low", Severity.Failure)
    {
        Title = "the disk of the Raft log is nearly full",
        Rank = 510,
        Follows = Causes.FullDisk,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "The disk of the Raft log is nearly full, so the node does not lead",
        Advice = "Free space",
    });

    public static readonly FindingKind DataDiskFull = Declare(new("log", "disk-full", Severity.Failure)
    {
        Title = "the data directory is full",
        Rank = 120,
        Follows = Causes.Drive,
        Topic = FindingTopic.Cluster,
        Meaning = "The data directory has less than 16 MiB free",
        Advice = "Free space",
    });

    public static readonly FindingKind LogDiverged = Declare(new("log", "diverged", Severity.Failure)
    {
        Title = "the Raft log has diverged on {peers}",
        Rank = 140,
        ObjectType = "node",
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "The state of a node differs from the leader's",
        Advice = "Stop the daemon there, and report the bug",
    });

    public static readonly FindingKind CatalogDiffers = Declare(new("catalog", "differs", Severity.Failure)
    {
        Title = "the catalog of {nodes} differs from that of {peers}",
        Rank = 540,
        ObjectType = "node",
        Follows = Causes.Link | Causes.Cut | Causes.Drive,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "The catalog differs from that of another node",
        Advice = "Compare `kctl status` on both",
    });

    public static readonly FindingKind CatalogFull = Declare(new("catalog", "full", Severity.Failure)
    {
        Title = "the catalog is full",
        Rank = 550,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "The node has too many entries in the catalog, and refuses new names",
        Advice = "Delete objects, and start or remove dead nodes, so that [deleted names](cluster.md#deleted-names) expire",
    });

    public static readonly FindingKind LogFull = Declare(new("catalog", "log-full", Severity.Failure)
    {
        Title = "the Raft log is full",
        Rank = 560,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "The Raft log has [too many facts](../limits.md#the-catalog-and-the-raft-log), and refuses new ones",
        Advice = "Release addresses, detach NICs, or delete networks",
    });

    public static readonly FindingKind CatalogNotStored = Declare(new("catalog", "not-stored", Severity.Failure)
    {
        Title = "the catalog cannot be stored",
        Rank = 520,
        Follows = Causes.FullDisk | Causes.Drive,
        MayBeginWithName = true,
        Topic = FindingTopic.Cluster,
        Meaning = "The node cannot store the catalog",
        Advice = "Check the disk of the data directory",
    });

    public static readonly FindingKind KeysNotStored = Declare(new("keys", "not-stored", Severity.Failure)
    {
        Title = "the cluster keys cannot be stored",
        Rank = 530,
        Follows = Causes.FullDisk | Causes.Drive,
        Topic = FindingTopic.Cluster,
        Meaning = "The node cannot store the cluster keys, so a rotation cannot continue",
        Advice = "Check the named file",
    });

    public static readonly FindingKind KeyExposed = Declare(new("cluster", "key-exposed", Severity.Warning)
    {
        Title = "a removed node knows the cluster key",
        Rank = 535,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "The key has not changed within a minute after a removal. This is a failure unless the cluster has a node of 0.4.0",
        Advice = "Upgrade all nodes, restore the quorum, or repair the nodes that `kctl cluster keys` waits for",
    });

    public static readonly FindingKind TokenRefused = Declare(new("cluster", "token-refused", Severity.Failure)
    {
        Title = "the join token was refused",
        Rank = 537,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "The token of this node has expired, was revoked or used up, or has ended with a change of the cluster key",
        Advice = "Print a new one with `kctl cluster token`, and give it to `kctl cluster join`",
    });

    public static readonly FindingKind ClusterAddressVacant = Declare(new("cluster-address", "cluster-address-vacant", Severity.Failure)
    {
        Title = "no node has the address of the cluster",
        Rank = 310,
        Follows = Causes.Link | Causes.Quorum,
        Topic = FindingTopic.Cluster,
        Meaning = "No node has the address of the cluster",
        Advice = "`kctl cluster status` has the reason",
    });

    public static readonly FindingKind ClusterAddressInUse = Declare(new("cluster-address", "cluster-address-in-use", Severity.Failure)
    {
        Title = "{nodes} found another machine at the address of the cluster",
        Rank = 320,
        ListsAllGuests = true,
        Topic = FindingTopic.Cluster,
        Meaning = "Another machine uses the address of the cluster",
        Advice = "Change one of the two",
    });
}
