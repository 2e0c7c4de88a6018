namespace Kcore.Daemon.Events;

/// <summary>
/// All types of events, in the order of <c>docs/reference/events.md</c>, which is generated from them. Never rename a field: events
/// store its name, and users search for it.
/// </summary>
internal static class EventTypes
{
    public static readonly EventType VmCreated = new(
        Topic.Vms,
        "A VM was created. For a restore or a clone, the event names the backup or the original");
    public static readonly EventType VmChanged = new(Topic.Vms, "Settings of a VM were changed");
    public static readonly EventType VmCpuChanged = new(
        Topic.Vms,
        "A VM gets [another CPU model or fewer features](migration.md#cpu-models), because it could not start on its node "
            + "otherwise");
    public static readonly EventType VmRenamed = new(Topic.Vms, "A VM was renamed");
    public static readonly EventType VmDeleted = new(Topic.Vms, "A VM was deleted");
    public static readonly EventType VmStarted = new(Topic.Vms, "A VM runs");
    public static readonly EventType VmStartsAnyway = new(
        Topic.Vms,
        "A VM starts after its timeout, although the VM that `--after` names has not answered");
    public static readonly EventType VmStopped = new(Topic.Vms, "A VM was shut down, on request or by its guest");
    public static readonly EventType VmKilled = new(
        Topic.Vms,
        "A VM was killed: on request, or because it did not shut down within the timeout");
    public static readonly EventType VmPaused = new(Topic.Vms, "A VM is paused, for example because the host's disk is full");
    public static readonly EventType VmResumed = new(Topic.Vms, "A paused VM continues");
    public static readonly EventType VmCrashed = new(
        Topic.Vms,
        "The hypervisor of a VM has ended unexpectedly, and the VM was started again");
    public static readonly EventType VmFailed = new(Topic.Vms, "A VM is in the state `Failed`. The event has the reason");
    public static readonly EventType VmNicAttached = new(Topic.Vms, "A VM has got a NIC");
    public static readonly EventType VmNicDetached = new(Topic.Vms, "A VM has lost a NIC");

    public static readonly EventType VmDeviceAttached = new(Topic.Disks, "A VM has got a device of its host");
    public static readonly EventType VmDeviceDetached = new(Topic.Disks, "A VM has returned a device of its host");
    public static readonly EventType VmDiskAttached = new(Topic.Disks, "A disk was attached to a VM");
    public static readonly EventType VmDiskDetached = new(Topic.Disks, "A disk was detached from a VM");
    public static readonly EventType VmDiskResized = new(Topic.Disks, "A disk of a VM was resized");
    public static readonly EventType VmDiskChanged = new(Topic.Disks, "A disk of a VM was left out of backups, or included again");
    public static readonly EventType VmDiskMoved = new(Topic.Disks, "A disk of a VM was moved to another storage");
    public static readonly EventType DiskDeleted = new(Topic.Disks, "A detached disk was deleted with its data");
    public static readonly EventType VmDisksRead = new(Topic.Disks, "A client reads disks of a VM, as for an export or a backup");
    public static readonly EventType VmSnapshotCreated = new(Topic.Disks, "A snapshot was created");
    public static readonly EventType VmSnapshotDeleted = new(Topic.Disks, "A snapshot was deleted");
    public static readonly EventType VmRolledBack = new(
        Topic.Disks,
        "A VM was rolled back. The event names the snapshot, and the disks that have become smaller");
    public static readonly EventType VmRestored = new(Topic.Disks, "The disks of a VM were replaced by those of a backup");
    public static readonly EventType ImagePulled = new(Topic.Disks, "An image was downloaded, uploaded or fetched from another node");
    public static readonly EventType ImageDeleted = new(Topic.Disks, "An image was deleted: on all nodes, or from the cache of one");

    public static readonly EventType VmMoved = new(
        Topic.Availability,
        "A VM has migrated. The source node records it, with `from` and `to` in `details`");
    public static readonly EventType VmArrived = new(
        Topic.Availability,
        "The same as `VmMoved`, on the target node. With `--all-nodes`, only `-o wide`, `-o json` and `--follow` show such steps "
            + "of a completed migration");
    public static readonly EventType VmMoveFailed = new(
        Topic.Availability,
        "A migration has failed or was cancelled, and the VM stays on its node");
    public static readonly EventType VmHaStateChanged = new(
        Topic.Availability,
        "A protected VM has another [state](high-availability.md#states). `details` has `from`, `state` and the `reason`");
    public static readonly EventType VmClaimed = new(
        Topic.Availability,
        "A failover begins: on request, or because the node of the VM is silent or has a failed drive or disk. If that node "
            + "recovers in time, the VM stays");
    public static readonly EventType AutomaticStep = new(
        Topic.Availability,
        "Kcore has moved a VM or its replica away from a fault. `details` has the "
            + "[`reason`](high-availability.md#automatic-steps)");
    public static readonly EventType VmTakenOver = new(Topic.Availability, "A failover is complete, and the VM is on this node");
    public static readonly EventType VmFrozen = new(
        Topic.Availability,
        "A protected VM is paused until the quorum confirms that no other node runs it");
    public static readonly EventType VmFenced = new(
        Topic.Availability,
        "Fencing has killed a protected VM, because its daemon did not work while another node could start the VM");
    public static readonly EventType VmGivenUp = new(
        Topic.Availability,
        "The node has ended its instance of a VM that now belongs to another node, or was given up or deleted meanwhile");
    public static readonly EventType VmDiskFailed = new(
        Topic.Availability,
        "The drive of the host has [failed a request](high-availability.md#a-disk-that-fails-a-request) to a disk of the VM, with "
            + "or without HA");
    public static readonly EventType VmDiskReadable = new(
        Topic.Availability,
        "Kcore has read all data of a VM with a failed disk without an error, and has removed the mark of its disks");
    public static readonly EventType VmReplicaDiffered = new(
        Topic.Availability,
        "A comparison has found blocks in which the replica differed. They were saved on its node, and sent again");
    public static readonly EventType VmCopyKept = new(
        Topic.Availability,
        "The node has kept a disk or replica as a detached disk, because it may have data that exists nowhere else");
    public static readonly EventType VmSnapshotsLeft = new(
        Topic.Availability,
        "A failover has left [snapshots](high-availability.md#snapshots-after-a-failover) on the former node");
    public static readonly EventType VmSnapshotsReturned = new(
        Topic.Availability,
        "A VM is on its former node, and has its snapshots again");
    public static readonly EventType VmSnapshotsKept = new(
        Topic.Availability,
        "After a failover, the former node has turned snapshots into detached disks. The event names the reason");
    public static readonly EventType VmAbandoned = new(
        Topic.Availability,
        "The VM of a dead node was given up, so that a restore can use its name and addresses");

    public static readonly EventType BackupCreated = new(Topic.Backups, "A backup schedule was created");
    public static readonly EventType BackupChanged = new(Topic.Backups, "A backup schedule was changed");
    public static readonly EventType BackupDeleted = new(Topic.Backups, "A backup schedule was deleted. Its files stay");
    public static readonly EventType VmBackedUp = new(Topic.Backups, "A schedule has backed up a VM");
    public static readonly EventType VmBackupFailed = new(Topic.Backups, "A schedule has failed to back up a VM");
    public static readonly EventType VmBackupsDeleted = new(Topic.Backups, "A user has deleted backups in the directory of a schedule");
    public static readonly EventType BackupFileDownloaded = new(Topic.Backups, "A user downloads files of a guest from a backup");
    public static readonly EventType BackupCopied = new(Topic.Backups, "A schedule has made its offsite copy");
    public static readonly EventType BackupCopyFailed = new(Topic.Backups, "A schedule has failed to make its offsite copy");
    public static readonly EventType BackupCopyWarning = new(
        Topic.Backups,
        "An offsite copy has found lost backups, an unreadable snapshot or another repository, or could not prune");

    public static readonly EventType NetworkCreated = new(Topic.Networks, "A network was created");
    public static readonly EventType NetworkChanged = new(Topic.Networks, "A network was changed. Port forwarding counts as a change");
    public static readonly EventType NetworkDeleted = new(Topic.Networks, "A network was deleted");
    public static readonly EventType NetworkReady = new(Topic.Networks, "A network works on this node");
    public static readonly EventType NetworkFailed = new(Topic.Networks, "A network does not work on this node");
    public static readonly EventType NetworkDegraded = new(Topic.Networks, "A network works only in part on this node");
    public static readonly EventType UplinkRenamed = new(Topic.Networks, "The uplink of a network has another device name now");
    public static readonly EventType HostAddressMoved = new(Topic.Networks, "The address of the host has moved from its NIC to a bridge");
    public static readonly EventType HostAddressReturned = new(
        Topic.Networks,
        "The address has moved back to the NIC, for example because nobody confirmed the change");
    public static readonly EventType NicChanged = new(Topic.Networks, "The VLANs of a NIC were changed");
    public static readonly EventType NicHandedOver = new(Topic.Networks, "A NIC is being handed over to another node");
    public static readonly EventType NicMoved = new(Topic.Networks, "A NIC has arrived on another node");
    public static readonly EventType MoveAborted = new(Topic.Networks, "The move of a NIC did not finish, and was given up");
    public static readonly EventType PortAdopted = new(
        Topic.Networks,
        "A device that another program has added to a bridge is a NIC now");
    public static readonly EventType FloatingAddressMoved = new(Topic.Networks, "A floating address belongs to another guest now");
    public static readonly EventType LinkChanged = new(
        Topic.Networks,
        "The traffic to other nodes takes another [link](links.md), with the cause");
    public static readonly EventType PathBroken = new(Topic.Networks, "The tunnel to another node passes no packets");
    public static readonly EventType PathTooSmall = new(Topic.Networks, "The tunnel to another node passes only small packets");
    public static readonly EventType PathRestored = new(Topic.Networks, "The tunnel to another node works again");
    public static readonly EventType HostSilent = new(
        Topic.Networks,
        "The host of a dead node does not answer ICMP echo, so its forwarding entries are removed");
    public static readonly EventType HostBack = new(Topic.Networks, "A silent host answers again");
    public static readonly EventType DriftRepaired = new(
        Topic.Networks,
        "Another program has changed a device, route or rule of Kcore, and the daemon has repaired it");
    public static readonly EventType DriftFight = new(
        Topic.Networks,
        "Another program keeps reverting a repair. The daemon repairs at most once a second");

    public static readonly EventType AddressAllocated = new(Topic.Addresses, "A NIC has got its address");
    public static readonly EventType AddressReserved = new(Topic.Addresses, "An address is reserved for a NIC");
    public static readonly EventType AddressReleased = new(
        Topic.Addresses,
        "A NIC was detached, a reservation has ended, or an orphaned address was released");
    public static readonly EventType AddressOrphaned = new(
        Topic.Addresses,
        "No node knows the NIC of an address. The address stays assigned");
    public static readonly EventType AddressAdopted = new(
        Topic.Addresses,
        "An orphaned address has its NIC again, or the address of a NIC was added to a recovered Raft log");
    public static readonly EventType AddressLost = new(
        Topic.Addresses,
        "The Raft log has refused the address that a NIC had, so the NIC requests another one");
    public static readonly EventType AddressesReclaimed = new(
        Topic.Addresses,
        "The released addresses of a network can be assigned again");
    public static readonly EventType ReserveFilled = new(Topic.Addresses, "The node has added addresses to its emergency reserve");
    public static readonly EventType ReserveUsed = new(
        Topic.Addresses,
        "Without a quorum, a NIC has got an address from the emergency reserve");
    public static readonly EventType ReserveCommitted = new(
        Topic.Addresses,
        "The Raft log has recorded an address from the emergency reserve");

    public static readonly EventType GroupCreated = new(Topic.Firewall, "A firewall group was created");
    public static readonly EventType GroupChanged = new(Topic.Firewall, "A firewall group was changed");
    public static readonly EventType GroupDeleted = new(Topic.Firewall, "A firewall group was deleted");
    public static readonly EventType SpoofingDropped = new(
        Topic.Firewall,
        "A guest sends frames that it may not send, such as those with another address. They are dropped");
    public static readonly EventType FirewallBlocks = new(Topic.Firewall, "A rule of the host's firewall drops traffic that Kcore needs");
    public static readonly EventType FirewallCleared = new(
        Topic.Firewall,
        "The host's firewall no longer drops traffic that Kcore needs");
    public static readonly EventType FirewallRuleAdded = new(
        Topic.Firewall,
        "With the [setting](settings.md#node) `firewall: manage`, the daemon has added a rule to the host's firewall");
    public static readonly EventType FirewallRuleRemoved = new(
        Topic.Firewall,
        "The daemon has removed a rule that it had added to the host's firewall");

    public static readonly EventType MemberJoined = new(Topic.Nodes, "A node has joined");
    public static readonly EventType MemberAlive = new(Topic.Nodes, "A node answers again");
    public static readonly EventType MemberSuspected = new(Topic.Nodes, "A node does not answer");
    public static readonly EventType MemberDead = new(Topic.Nodes, "A node is considered dead. Its VMs and networks stay listed");
    public static readonly EventType MemberLeft = new(Topic.Nodes, "A node has left");
    public static readonly EventType MemberRemoved = new(Topic.Nodes, "A node was removed from the list of members");
    public static readonly EventType AddressChanged = new(Topic.Nodes, "A node has another address or port");
    public static readonly EventType Isolated = new(Topic.Nodes, "No other member answers this node");
    public static readonly EventType Reconnected = new(Topic.Nodes, "Other members answer this node again");
    public static readonly EventType Conflict = new(Topic.Nodes, "Two nodes have the same name, or the same identity from a cloned disk");
    public static readonly EventType NodeDrained = new(Topic.Nodes, "This node has entered maintenance mode");
    public static readonly EventType NodeUndrained = new(Topic.Nodes, "This node has left maintenance mode");
    public static readonly EventType NodeRebooting = new(Topic.Nodes, "This node asks systemd to reboot its host");
    public static readonly EventType NodeLeft = new(Topic.Nodes, "This node has left its cluster");
    public static readonly EventType HostStartedUncleanly = new(Topic.Nodes, "The host has started after a power cut or a crash");
    public static readonly EventType TaskInterrupted = new(Topic.Nodes, "A task was interrupted, because its daemon has ended");

    public static readonly EventType ClusterJoined = new(Topic.Cluster, "This node has joined a cluster, or a later epoch of its own");
    public static readonly EventType ClusterDissolved = new(
        Topic.Cluster,
        "The cluster of this node has [dissolved for another one](cluster.md#when-two-clusters-meet)");
    public static readonly EventType ClusterFounded = new(
        Topic.Cluster,
        "After a dissolution, no cluster has admitted this node, so it has founded a new one");
    public static readonly EventType ClusterSettingChanged = new(Topic.Cluster, "A setting of the cluster was changed");
    public static readonly EventType MeshChanged = new(Topic.Cluster, "The cluster changes to or from the mesh, or has done so");
    public static readonly EventType ClusterAddressTaken = new(Topic.Cluster, "This node has taken the address of the cluster");
    public static readonly EventType ClusterAddressReleased = new(Topic.Cluster, "This node has released the address of the cluster");
    public static readonly EventType LeaderChanged = new(Topic.Cluster, "The Raft log has a new leader");
    public static readonly EventType VoterAdded = new(Topic.Cluster, "A node counts for the quorum now");
    public static readonly EventType VoterRemoved = new(Topic.Cluster, "A node no longer counts for the quorum");
    public static readonly EventType RecoveryFinalized = new(
        Topic.Cluster,
        "The recovery of the cluster is finished. The addresses that it had blocked can be assigned again, after ten minutes");
    public static readonly EventType StateDiverged = new(
        Topic.Cluster,
        "The state that this node has computed from the Raft log differs from the leader's. Nothing repairs this");
    public static readonly EventType UpgradeNeeded = new(
        Topic.Cluster,
        "The Raft log has entries that the version of this node cannot apply");
    public static readonly EventType DigestDiverged = new(Topic.Cluster, "The catalog of another node differs, and the nodes repair it");
    public static readonly EventType DigestAgreed = new(Topic.Cluster, "The catalog of another node has caught up");
    public static readonly EventType CatalogDamaged = new(
        Topic.Cluster,
        "Two nodes have different content for the same version of a node's facts");
    public static readonly EventType KeyStaged = new(Topic.Cluster, "A rotation of the cluster key begins");
    public static readonly EventType KeyActivated = new(Topic.Cluster, "This node encrypts with the new cluster key");
    public static readonly EventType KeyRetired = new(Topic.Cluster, "This node no longer accepts the old cluster key");
    public static readonly EventType WireguardKeyRotated = new(Topic.Cluster, "This node has a new WireGuard key");

    public static readonly EventType UserCreated = new(Topic.Access, "A user was created");
    public static readonly EventType UserDeleted = new(Topic.Access, "A user was deleted");
    public static readonly EventType LoginLinkCreated = new(Topic.Access, "An existing user has got a new login link");
    public static readonly EventType RoleChanged = new(Topic.Access, "A user has got another role, or other VMs");
    public static readonly EventType UserExpiryChanged = new(Topic.Access, "The access of a user has another end");
    public static readonly EventType SecondFactorAdded = new(Topic.Access, "A user has set up the second factor");
    public static readonly EventType SecondFactorRemoved = new(
        Topic.Access,
        "A user has removed the second factor, or an admin has reset it");
    public static readonly EventType LoginFailed = new(
        Topic.Access,
        "A password, a login link or a code was wrong. Their number is [bounded](security.md#failed-logins)");
    public static readonly EventType LoginEnded = new(Topic.Access, "A login was ended from the list of logins");
    public static readonly EventType PasswordChanged = new(Topic.Access, "A user has set or changed the password");
    public static readonly EventType UserLoggedIn = new(Topic.Access, "A user has logged in to the web UI");
    public static readonly EventType UserLoggedOut = new(Topic.Access, "A user has logged out of the web UI");
    public static readonly EventType TokenCreated = new(Topic.Access, "An API token was created");
    public static readonly EventType TokenRenewed = new(Topic.Access, "An API token has a new expiry");
    public static readonly EventType TokenDeleted = new(Topic.Access, "An API token was deleted");
    public static readonly EventType InvitationCreated = new(Topic.Access, "A node has printed a token with which hosts can join");
    public static readonly EventType InvitationUsed = new(Topic.Access, "A host has got the cluster key with a token");
    public static readonly EventType InvitationRevoked = new(Topic.Access, "A token with which hosts could join was revoked");
    public static readonly EventType WarningAcknowledged = new(
        Topic.Access,
        "A user has [acknowledged](findings.md#acknowledged-warnings) a warning");
    public static readonly EventType WarningUnacknowledged = new(Topic.Access, "A user has withdrawn the acknowledgement of a warning");
    public static readonly EventType AlertCreated = new(Topic.Access, "An alert was created");
    public static readonly EventType AlertDeleted = new(Topic.Access, "An alert was deleted");

    public static readonly EventType ProblemFound = new(
        Topic.Findings,
        "A [finding](findings.md) of this node has lasted 20 s. `details` has its `check`, `kind` and `object`");
    public static readonly EventType ProblemSolved = new(Topic.Findings, "A finding has been gone for 20 s");
    public static readonly EventType IncidentBegan = new(
        Topic.Findings,
        "A failure on any node has lasted 15 s, or a reboot begins. One node records it for [the timeline](#the-timeline)");
    public static readonly EventType IncidentChanged = new(Topic.Findings, "An incident has further consequences");
    public static readonly EventType IncidentEnded = new(Topic.Findings, "The cause of an incident has been gone for 15 s");

    private static class Topic
    {
        public const string Vms = "Virtual machines";
        public const string Disks = "Disks, snapshots and images";
        public const string Availability = "Migration and high availability";
        public const string Backups = "Backups";
        public const string Networks = "Networks and NICs";
        public const string Addresses = "Addresses";
        public const string Firewall = "Firewall";
        public const string Nodes = "Nodes";
        public const string Cluster = "Cluster";
        public const string Access = "Users, tokens and alerts";
        public const string Findings = "Findings";
    }
}
