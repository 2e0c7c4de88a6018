namespace Kcore.Contracts;

/// <summary>Paths of the HTTP API on the Unix socket. The serving node is the node whose kcored receives the request.</summary>
/// <remarks>
/// <list type="bullet">
/// <item><c>GET /v1/status</c> → <see cref="StatusReport"/></item>
/// <item><c>GET /v1/cluster</c> → <see cref="ClusterReport"/></item>
/// <item><c>POST /v1/cluster/settings</c> <see cref="ClusterSettingsRequest"/> changes a setting of the whole cluster → <see cref="ChangeReceipt"/></item>
/// <item><c>POST /v1/cluster/transfer-leader</c> <see cref="TransferLeaderRequest"/> → <see cref="ChangeReceipt"/></item>
/// <item><c>POST /v1/cluster/recover-finalize</c> → <see cref="ChangeReceipt"/></item>
/// <item><c>GET /v1/digest[?not=HEX]</c> → the catalog's digest as 16 hex digits. With <c>not</c>, the answer waits until the digest differs from HEX, at most
/// 30 s</item>
/// <item><c>GET /v1/networks[?all=true]</c> → array of <see cref="NetworkSummary"/>, sorted by name. With <c>specs=true</c>, one element for each request that
/// creates the networks again</item>
/// <item><c>POST /v1/networks[?dryRun=true][&amp;update=true]</c> <see cref="CreateNetworkRequest"/> → <see cref="ChangeReceipt"/>. With <c>update</c>, an
/// existing network is changed to match the request</item>
/// <item><c>POST /v1/network-plan</c> <see cref="NetworkPlanRequest"/> → array of <see cref="ChangeReceipt"/>: what the requests would do one after
/// the other. Changes nothing</item>
/// <item><c>GET /v1/networks/{name}[?targetNode=N]</c> → <see cref="NetworkDetail"/></item>
/// <item><c>DELETE /v1/networks/{name}[?targetNode=N]</c> → <see cref="ChangeReceipt"/></item>
/// <item><c>POST /v1/networks/{name}[?targetNode=N]</c> <see cref="ChangeNetworkRequest"/> → <see cref="ChangeReceipt"/></item>
/// <item><c>POST /v1/networks/{name}/reclaim</c> → <see cref="ChangeReceipt"/></item>
/// <item><c>POST /v1/networks/{name}/release-orphans</c> <see cref="ReleaseOrphansRequest"/> → <see cref="ReleasedOrphans"/></item>
/// <item><c>GET /v1/nodes</c> → array of <see cref="NodeSummary"/>; <c>GET /v1/nodes/{nameOrId}</c> → <see cref="NodeDetail"/></item>
/// <item><c>DELETE /v1/nodes/{nameOrId}[?force=true]</c> removes a node permanently → <see cref="ChangeReceipt"/></item>
/// <item><c>POST /v1/node/drain[?targetNode=N]</c> <see cref="DrainRequest"/>, <c>POST /v1/node/leave[?targetNode=N]</c> <see cref="LeaveRequest"/> and
/// <c>POST /v1/node/reset</c> <see cref="ResetRequest"/> act on the serving node, or on the named one → <see cref="ChangeReceipt"/></item>
/// <item><c>POST /v1/node/wireguard-key</c> replaces the serving node's WireGuard key → <see cref="ChangeReceipt"/></item>
/// <item><c>POST /v1/node/confirm</c> confirms that the serving node can still be reached after its address has moved → <see cref="ChangeReceipt"/></item>
/// <item><c>GET /v1/nics[?network=N]</c> → array of <see cref="NicInfo"/>; with <c>owner=TEXT</c>, those of the serving node whose label begins with TEXT</item>
/// <item><c>POST /v1/nics[?targetNode=N]</c> <see cref="AttachNicRequest"/> → <see cref="NicInfo"/> as soon as the NIC is ready, or an error</item>
/// <item><c>DELETE /v1/nics/{network}/{name}[?keep=true]</c> → <see cref="ChangeReceipt"/>. With <c>keep</c>, the address stays reserved</item>
/// <item><c>POST /v1/reservations</c> <see cref="ReserveNicRequest"/> → <see cref="NicReservation"/>; <c>DELETE /v1/reservations/{network}/{name}</c> →
/// <see cref="ChangeReceipt"/></item>
/// <item><c>POST /v1/nics/{network}/{name}/move</c> <see cref="MoveNicRequest"/> → <see cref="MovedNic"/></item>
/// <item><c>GET /v1/ips?network=N[&amp;local=true]</c> → <see cref="NetworkAddresses"/></item>
/// <item><c>GET /v1/plan</c> → <see cref="PlanReport"/></item>
/// <item><c>GET /v1/doctor</c> → <see cref="DoctorReport"/></item>
/// <item><c>GET /v1/events[?since=SEQUENCE][&amp;follow=true][&amp;targetNode=N]</c> → <see cref="EventInfo"/>, one JSON object per line</item>
/// <item><c>GET /v1/events/recent[?all=true][&amp;limit=COUNT][&amp;vm=NAME][&amp;targetNode=N]</c> → <see cref="EventReport"/> of one node, or of all nodes</item>
/// <item><c>GET /v1/cluster/keys</c> → <see cref="ClusterKeys"/>; <c>POST /v1/cluster/keys</c> <see cref="RotateKeyRequest"/> begins a rotation →
/// <see cref="ClusterKeys"/></item>
/// <item><c>POST /v1/cluster/token</c> → <see cref="JoinTokenReply"/></item>
/// <item><c>POST /v1/cluster/join</c> <see cref="JoinClusterRequest"/> → <see cref="ChangeReceipt"/></item>
/// <item><c>GET /v1/neighbours</c> → array of <see cref="LanNeighbour"/></item>
/// <item><c>GET /v1/vms</c> → array of <see cref="VmSummary"/> with all VMs of the cluster; <c>GET /v1/vms/{name}</c> → <see cref="VmDetail"/>. If several
/// nodes have a VM with this name, write <c>NAME@NODE</c></item>
/// <item><c>POST /v1/vms[?dryRun=true][&amp;update=true]</c> <see cref="CreateVmRequest"/> → lines of <see cref="VmProgress"/>. If the VM exists, <c>update</c>
/// (<c>kctl apply</c>) changes it to match the request. Without <c>update</c> the request fails with AlreadyExists</item>
/// <item><c>PATCH /v1/vms/{name}</c> <see cref="SetVmRequest"/> → <see cref="VmReceipt"/></item>
/// <item><c>POST /v1/vms/{name}/start</c>, <c>POST /v1/vms/{name}/stop</c> <see cref="StopVmRequest"/>, <c>POST /v1/vms/{name}/restart</c>
/// <see cref="StopVmRequest"/> → <see cref="VmReceipt"/></item>
/// <item><c>POST /v1/vms/{name}/failover?force=true</c> → <see cref="VmReceipt"/></item>
/// <item><c>POST /v1/vms/{name}/move</c> <see cref="MoveVmRequest"/> → lines of <see cref="VmProgress"/></item>
/// <item><c>POST /v1/vms/{name}/copy</c> <see cref="CopyVmRequest"/> → lines of <see cref="VmProgress"/></item>
/// <item><c>DELETE /v1/vms/{name}[?force=true][&amp;keepDisk=true]</c> → <see cref="VmReceipt"/></item>
/// <item><c>GET /v1/snapshots[?vm=NAME]</c> → <see cref="SnapshotReport"/> with the snapshots of all VMs. With <c>local=true</c>, only those of the serving node</item>
/// <item><c>POST /v1/vms/{name}/snapshots</c> <see cref="SnapshotRequest"/> → lines of <see cref="VmProgress"/>; <c>DELETE /v1/vms/{name}/snapshots/{snapshot}</c> →
/// <see cref="ChangeReceipt"/></item>
/// <item><c>POST /v1/vms/{name}/snapshots/{snapshot}/rollback</c> <see cref="RollbackRequest"/> → lines of <see cref="VmProgress"/></item>
/// <item><c>GET /v1/disks[?vm=NAME]</c> → <see cref="DiskReport"/> with the disks of all VMs and the kept ones. With <c>local=true</c>, only those of the serving node</item>
/// <item><c>POST /v1/vms/{name}/disks</c> <see cref="AttachDiskRequest"/>, <c>PATCH /v1/vms/{name}/disks/{disk}</c> <see cref="SetDiskRequest"/> and
/// <c>DELETE /v1/vms/{name}/disks/{disk}</c>, which detaches and keeps the disk → <see cref="DiskInfo"/></item>
/// <item><c>POST /v1/vms/{name}/nics</c> <see cref="VmNicRequest"/> and <c>DELETE /v1/vms/{name}/nics/{nic}</c>, where the NIC is a network, MAC address, address or
/// device → <see cref="NicInfo"/></item>
/// <item><c>DELETE /v1/kept-disks/{name}[?targetNode=N]</c> deletes a kept disk → <see cref="ChangeReceipt"/></item>
/// <item><c>GET /v1/vms/{name}/ping</c> → <see cref="VmPing"/>: the VM's node sends one ICMP echo request and waits up to 1 s for the answer</item>
/// <item><c>GET /v1/vms/{name}/console</c> with <c>Upgrade: kcore-console</c> → 101, then the recent output of the serial port, then its data in both
/// directions</item>
/// <item><c>GET /v1/vms/{name}/screen</c> with <c>Upgrade: kcore-screen</c> → 101, then the screen, the keyboard and the mouse by the protocol RFB (RFC 6143)</item>
/// <item><c>GET /v1/vms/{name}/log[?follow=true]</c> → the output of the VM's serial port</item>
/// <item><c>GET /v1/images[?targetNode=N][&amp;all=true]</c> → array of <see cref="ImageInfo"/>; <c>POST /v1/images</c> <see cref="PullImageRequest"/> → lines of
/// <see cref="VmProgress"/>; <c>DELETE /v1/images/{name}[?targetNode=N]</c> → <see cref="ChangeReceipt"/></item>
/// <item><c>GET /v1/backups</c> → array of <see cref="BackupSummary"/>; <c>POST /v1/backups[?dryRun=true][&amp;update=true]</c> <see cref="CreateBackupRequest"/> and
/// <c>DELETE /v1/backups/{name}</c> → <see cref="ChangeReceipt"/>; <c>POST /v1/backups/{name}/run</c> <see cref="RunBackupRequest"/> requests backups now →
/// <see cref="ChangeReceipt"/>; <c>POST /v1/backups/{name}/restore</c> <see cref="RestoreBackupRequest"/> → lines of <see cref="VmProgress"/></item>
/// <item><c>GET /v1/backups/{name}/vms/{vm}</c> → array of <see cref="SingleBackup"/>, the oldest one first</item>
/// <item><c>GET /v1/groups</c> → array of <see cref="GroupSummary"/>; <c>GET /v1/groups/{name}</c> → <see cref="GroupDetail"/>, with <c>local=true</c> only the counts
/// of the serving node; <c>POST /v1/groups[?dryRun=true][&amp;update=true]</c> <see cref="CreateGroupRequest"/> and <c>DELETE /v1/groups/{name}</c> →
/// <see cref="ChangeReceipt"/></item>
/// <item><c>GET /v1/tasks[?local=true]</c> → <see cref="TaskReport"/>; <c>GET /v1/tasks/{id}</c> → lines of <see cref="VmProgress"/> until the task ends;
/// <c>DELETE /v1/tasks/{id}</c> cancels it and waits for its end → <see cref="TaskInfo"/></item>
/// <item><c>GET /v1/usage[?all=true]</c> → <see cref="UsageReport"/> of the serving node, or of all nodes</item>
/// <item><c>GET /v1/usage/history[?guest=NAME][&amp;range=hour|day|week][&amp;targetNode=N]</c> → <see cref="UsageSeries"/></item>
/// <item><c>GET /metrics</c> → metrics in the text format of Prometheus</item>
/// <item><c>GET /v1/version</c> → <see cref="VersionInfo"/></item>
/// </list>
/// </remarks>
public static class Routes
{
    public const string Status = "/v1/status";
    public const string Cluster = "/v1/cluster";
    public const string ClusterSettings = "/v1/cluster/settings";
    public const string TransferLeader = "/v1/cluster/transfer-leader";
    public const string RecoverFinalize = "/v1/cluster/recover-finalize";
    public const string Digest = "/v1/digest";
    public const string Networks = "/v1/networks";
    public const string NetworkPlan = "/v1/network-plan";

    /// <summary>Suffix of a network's path.</summary>
    public const string Reclaim = "/reclaim";

    /// <summary>Suffix of a network's path.</summary>
    public const string ReleaseOrphans = "/release-orphans";

    public const string Nodes = "/v1/nodes";
    public const string Drain = "/v1/node/drain";
    public const string Leave = "/v1/node/leave";
    public const string Reset = "/v1/node/reset";
    public const string Confirm = "/v1/node/confirm";
    public const string WireguardKey = "/v1/node/wireguard-key";
    public const string Nics = "/v1/nics";
    public const string Reservations = "/v1/reservations";
    /// <summary>Suffix of the path of a NIC or a VM.</summary>
    public const string Move = "/move";

    public const string Vms = "/v1/vms";

    /// <summary>Suffix of a VM's path.</summary>
    public const string Start = "/start";

    /// <inheritdoc cref="Start"/>
    public const string Stop = "/stop";

    /// <inheritdoc cref="Start"/>
    public const string Restart = "/restart";

    /// <inheritdoc cref="Start"/>
    public const string Rename = "/rename";

    /// <inheritdoc cref="Start"/>
    public const string Failover = "/failover";

    /// <inheritdoc cref="Start"/>
    public const string Ping = "/ping";

    /// <inheritdoc cref="Start"/>
    public const string Console = "/console";

    /// <inheritdoc cref="Start"/>
    public const string Screen = "/screen";

    /// <summary>Below a VM: its disk as it is at one moment. The connection changes to <see cref="DiskProtocol"/>.</summary>
    public const string Disk = "/disk";

    /// <summary>Below a VM: its UEFI variables, compressed with gzip. Empty if it has none.</summary>
    public const string UefiVariables = "/uefi-variables";

    /// <summary>Below a VM: the state of its TPM, compressed with gzip. Empty if it has none. Below <see cref="Disks"/> and a name: receives it.</summary>
    public const string Tpm = "/tpm";

    /// <summary>Below a VM, followed by an id: disks that <c>kctl restore</c> sends to the node of the VM. The name of a disk can follow.</summary>
    public const string Transfers = "/transfers";

    /// <summary>The snapshots of all VMs.</summary>
    public const string Snapshots = "/v1/snapshots";

    /// <summary>Suffix of a VM's path. The name of a snapshot can follow, and then <see cref="Disk"/> or <see cref="Rollback"/>.</summary>
    public const string VmSnapshots = "/snapshots";

    /// <summary>Suffix of a snapshot's path.</summary>
    public const string Rollback = "/rollback";

    /// <summary>The protocol of <see cref="Disk"/>, in which the disk has the name <c>disk</c>.</summary>
    public const string DiskProtocol = "nbd";

    /// <inheritdoc cref="Start"/>
    public const string Log = "/log";

    /// <summary>Protocol name for the HTTP upgrade of a console connection.</summary>
    public const string ConsoleProtocol = "kcore-console";

    /// <summary>Protocol name for the HTTP upgrade of a connection with a screen.</summary>
    public const string ScreenProtocol = "kcore-screen";

    /// <summary>All disks. Below a name: the disk of a VM that does not exist yet. <c>kctl restore vm</c> writes it before it creates the VM.</summary>
    public const string Disks = "/v1/disks";

    /// <summary>Disks that belong to no VM, because a user has detached or kept them.</summary>
    public const string KeptDisks = "/v1/kept-disks";

    /// <summary>Suffix of a VM's path. The name of a disk can follow.</summary>
    public const string VmDisks = "/disks";

    /// <summary>Suffix of a VM's path. A network, MAC address, address or device can follow.</summary>
    public const string VmNics = "/nics";

    /// <summary>Schedules for backups.</summary>
    public const string Backups = "/v1/backups";

    /// <summary>Suffix of a backup schedule's path.</summary>
    public const string Run = "/run";

    /// <inheritdoc cref="Run"/>
    public const string Restore = "/restore";

    /// <summary>Below a VM: creates another VM with its disks and settings.</summary>
    public const string Copy = "/copy";

    /// <summary>Suffix of a backup schedule's path. The name of a VM follows.</summary>
    public const string BackupVms = "/vms";

    /// <summary>Groups of guests, and who may connect to them.</summary>
    public const string Groups = "/v1/groups";

    /// <summary>Receivers of the findings of the cluster.</summary>
    public const string Alerts = "/v1/alerts";

    /// <summary>Long work of the daemons.</summary>
    public const string Tasks = "/v1/tasks";

    public const string Images = "/v1/images";
    public const string Ips = "/v1/ips";
    public const string Plan = "/v1/plan";
    public const string Doctor = "/v1/doctor";
    public const string Events = "/v1/events";
    public const string RecentEvents = "/v1/events/recent";
    public const string ClusterKeys = "/v1/cluster/keys";
    public const string ClusterToken = "/v1/cluster/token";
    public const string ClusterJoin = "/v1/cluster/join";
    public const string Neighbours = "/v1/neighbours";
    public const string Usage = "/v1/usage";
    public const string UsageHistory = "/v1/usage/history";
    public const string Version = "/v1/version";

    /// <summary>The path has no version, because Prometheus scrapes <c>/metrics</c> by default.</summary>
    public const string Metrics = "/metrics";

    /// <summary>Default path of the daemon's socket.</summary>
    public const string DefaultSocket = "/run/kcore/kcored.sock";
}
