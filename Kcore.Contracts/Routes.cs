namespace Kcore.Contracts;

/// <summary>Paths of the HTTP API on the Unix socket. The serving node is the node whose kcored receives the request.</summary>
/// <remarks>The declarations in <c>Api/Endpoints</c> of the daemon have the methods, roles, requests and answers.</remarks>
public static class Routes
{
    public const string Status = "/v1/status";
    public const string Cluster = "/v1/cluster";
    public const string ClusterSettings = "/v1/cluster/settings";
    public const string TransferLeader = "/v1/cluster/transfer-leader";
    public const string RecoverFinalize = "/v1/cluster/recover-finalize";
    public const string Digest = "/v1/digest";
    public const string Networks = "/v1/networks";

    public const string Ports = "/v1/ports";
    public const string NetworkPlan = "/v1/network-plan";

    /// <summary>Suffix of a network's path.</summary>
    public const string Reclaim = "/reclaim";

    /// <summary>Suffix of a network's path.</summary>
    public const string ReleaseOrphans = "/release-orphans";

    public const string Nodes = "/v1/nodes";
    public const string Drain = "/v1/node/drain";

    public const string Reboot = "/v1/node/reboot";
    public const string Leave = "/v1/node/leave";
    public const string Reset = "/v1/node/reset";
    public const string Confirm = "/v1/node/confirm";
    public const string RetryBridge = "/v1/node/retry-bridge";
    public const string WireguardKey = "/v1/node/wireguard-key";
    public const string Nics = "/v1/nics";
    public const string Reservations = "/v1/reservations";
    /// <summary>Suffix of the path of a NIC or a VM.</summary>
    public const string Move = "/move";

    public const string Vms = "/v1/vms";

    public const string VmSpecs = "/v1/vm-specs";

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

    /// <summary>Below a VM whose host is off.</summary>
    public const string Abandon = "/abandon";

    /// <inheritdoc cref="Start"/>
    public const string Ping = "/ping";
    public const string VmDoctor = "/doctor";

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

    /// <summary>The USB devices, PCI devices and whole disks of the hosts.</summary>
    public const string Devices = "/v1/devices";

    /// <summary>Below a VM: the devices of the host that it has.</summary>
    public const string VmDevices = "/devices";

    /// <summary>Suffix of a VM's path. A network, MAC address, address or device can follow.</summary>
    public const string VmNics = "/nics";

    /// <summary>Schedules for backups.</summary>
    public const string Backups = "/v1/backups";

    /// <summary>The directory of a backup schedule that need not exist yet.</summary>
    public const string BackupDirectory = "/v1/backup-directory";

    /// <summary>Suffix of <see cref="BackupDirectory"/>, and of an alert's path.</summary>
    public const string Test = "/test";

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
    public const string OpenTransfers = "/v1/transfers";

    public const string Images = "/v1/images";

    public const string FileUploads = "/v1/uploads";

    public const string Imports = "/v1/imports";
    public const string Ips = "/v1/ips";
    public const string Plan = "/v1/plan";
    public const string Doctor = "/v1/doctor";

    public const string Trace = "/v1/trace";

    public const string Storages = "/v1/storages";
    public const string Events = "/v1/events";
    public const string RecentEvents = "/v1/events/recent";
    public const string Timeline = "/v1/timeline";
    public const string ClusterKeys = "/v1/cluster/keys";
    public const string ClusterToken = "/v1/cluster/token";
    public const string ClusterInvitations = "/v1/cluster/invitations";
    public const string ClusterJoin = "/v1/cluster/join";
    public const string Neighbours = "/v1/neighbours";
    public const string Usage = "/v1/usage";
    public const string UsageHistory = "/v1/usage/history";
    public const string Version = "/v1/version";
    public const string OpenApi = "/v1/openapi.json";
    public const string Users = "/v1/users";
    public const string Tokens = "/v1/tokens";
    public const string Login = "/v1/login";
    public const string Logins = "/v1/logins";
    public const string WhoAmI = "/v1/whoami";

    /// <summary>The path has no version, because Prometheus scrapes <c>/metrics</c> by default.</summary>
    public const string Metrics = "/metrics";

    /// <summary>Default path of the daemon's socket.</summary>
    public const string DefaultSocket = "/run/kcore/kcored.sock";
}
