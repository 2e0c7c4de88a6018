using static Kcore.Contracts.KcoreRelease;

namespace Kcore.Contracts;

/// <summary>The releases of Kcore. Each value is the feature level that its nodes announce.</summary>
public enum KcoreRelease
{
    Build1 = 0,
    Build2 = 2,
    Build3 = 9,
    Build4 = 13,
    Version020 = 18,
    Version030 = 19,
    Version040 = 20,
    Unreleased = 21,
}

/// <summary>Something that nodes of earlier releases lack. Commands of the Raft log have their own levels, which are stored.</summary>
/// <param name="Since">The release that brought the feature.</param>
/// <param name="Lack">Completes the sentence "node a runs version 0.1.0, which …".</param>
public sealed record Feature(KcoreRelease Since, string Lack)
{
    public static readonly Feature Vms = new(Build2, "has no virtual machines");
    public static readonly Feature Routing = new(Build2, "does not know isolated networks");
    public static readonly Feature RoutedNetworks = new(Build2, "does not know routed networks");

    public static readonly Feature FirewallGroups = new(Build3, "does not know firewall groups");
    public static readonly Feature Ipv6 = new(Build3, "gives guests no IPv6 addresses");
    public static readonly Feature OverlayPorts = new(Build3, "does not publish ports of vxlan networks");
    public static readonly Feature NetworkChanges = new(Build3, "cannot change single settings of a network");
    public static readonly Feature LiveMigration = new(Build3, "moves only stopped VMs, and only with kctl move vm --to");
    public static readonly Feature DataDisks = new(Build3, "does not know data disks");
    public static readonly Feature Snapshots = new(Build3, "does not know snapshots");
    public static readonly Feature GuestSystems = new(Build3, "has no hardware for other guest systems");
    public static readonly Feature BackupSchedules = new(Build3, "does not know backup schedules");

    public static readonly Feature Roles = new(Build4, "does not know roles");
    public static readonly Feature Https = new(Build4, "has no HTTPS");
    public static readonly Feature Alerts = new(Build4, "sends no alerts");
    public static readonly Feature Tasks = new(Build4, "has no tasks");
    public static readonly Feature PublishedFindings = new(Build4, "publishes no findings");
    public static readonly Feature VlanRouters = new(Build4, "does not use the router in the VLAN");
    public static readonly Feature DiskLabels = new(Build4, "keeps replicas without labels");
    public static readonly Feature MovesOntoReplicas = new(Build4, "cannot use its replica for a migration");
    public static readonly Feature FirmwareTransfers = new(Build4, "takes no TPM in a live migration, a replica or a snapshot");
    public static readonly Feature MachineIdentity = new(Build4, "would start a VM without its UUID");
    public static readonly Feature VmSpoofing = new(Build4, "does not allow spoofing for VMs");
    public static readonly Feature VmLabels = new(Build4, "does not know descriptions and labels of VMs");
    public static readonly Feature VmCredentials = new(Build4, "cannot change passwords and SSH keys of VMs");
    public static readonly Feature VmRenames = new(Build4, "cannot rename VMs");
    public static readonly Feature StartOrders = new(Build4, "does not know start orders");
    public static readonly Feature CpuTypes = new(Build4, "does not know CPU types");
    public static readonly Feature ImportedHardware = new(Build4, "does not know imported hardware");
    public static readonly Feature Clones = new(Build4, "clones VMs only with kctl");
    public static readonly Feature BackupChecks = new(Build4, "can neither check nor limit backups");
    public static readonly Feature RestoreOptions = new(Build4, "can only restore the latest backup, without options");

    public static readonly Feature ReplicaFlushes = new(Version020, "passes no flushes to replicas");
    public static readonly Feature AbandonedVms = new(Version020, "cannot restore over another VM, or over one whose node is dead");
    public static readonly Feature ScheduleOptions =
        new(Version020, "knows no time zones, several times a day, --keep-last or offsite copies");
    public static readonly Feature CloneSettings = new(Version020, "changes the settings of a clone only with kctl");
    public static readonly Feature ClusterAddress = new(Version020, "knows no address of the cluster");
    public static readonly Feature FloatingAddresses = new(Version020, "does not route floating addresses");
    public static readonly Feature PathMtu = new(Version020, "does not know path-mtu");
    public static readonly Feature ClusterBridges = new(Version020, "has no bridge networks on all nodes");
    public static readonly Feature UplinkChanges = new(Version020, "cannot change an uplink");
    public static readonly Feature Trunks = new(Version020, "does not know trunks");
    public static readonly Feature AlertFormats = new(Version020, "sends alerts only as JSON");
    public static readonly Feature MoveDryRuns = new(Version020, "has no dry run of a move");
    public static readonly Feature FormerVms = new(Version020, "does not know the former VM of a detached disk");
    public static readonly Feature ImageKinds = new(Version020, "does not know the kinds of images");
    public static readonly Feature GuestMemory = new(Version020, "does not know the memory that guests report");
    public static readonly Feature TransferLists = new(Version020, "does not list its transfers");
    public static readonly Feature CpuFeatures = new(Version020, "does not know CPU features");
    public static readonly Feature NicWiring = new(Version020, "knows neither several NICs on one network nor links that are down");
    public static readonly Feature BootDisks = new(Version020, "boots only from the first disk");
    public static readonly Feature HostDevices = new(Version020, "does not know devices");

    public static readonly Feature DhcpIdentity = new(Version030, "chooses no DHCP client id for VMs");
    public static readonly Feature KeptBlocks = new(Version030, "cannot save the blocks that a comparison overwrites");
    public static readonly Feature Acknowledgements = new(Version030, "does not know acknowledged warnings");
    public static readonly Feature ImmediateReclaims = new(Version030, "reclaims addresses only after ten minutes");
    public static readonly Feature VmLayouts = new(Version030, "restores neither machine types nor PCI ports");
    public static readonly Feature ShutdownTimeout = new(Version030, "does not know shutdown timeouts");
    public static readonly Feature HostCare = new(Version030, "neither reboots its host nor shows its journal");
    public static readonly Feature Apart = new(Version030, "does not keep VMs apart");
    public static readonly Feature ChangeDryRuns = new(Version030, "has no dry run of this change");
    public static readonly Feature Shares = new(Version030, "cannot mount shares");
    public static readonly Feature BackupDeletion = new(Version030, "cannot delete backups");
    public static readonly Feature LearntAddresses = new(Version030, "does not learn the addresses of guests in a LAN");
    public static readonly Feature ClusterImages = new(Version030, "keeps its images until they are deleted there");
    public static readonly Feature IsoTransfers = new(Version030, "takes only VMs with empty CD drives");
    public static readonly Feature Successors = new(Version030, "cannot keep data disks for a successor");
    public static readonly Feature SecondFactors = new(Version030, "does not know second factors");
    public static readonly Feature RoleChanges = new(Version030, "keeps consoles and streams open when a role changes");
    public static readonly Feature Sha512 = new(Version030, "takes only a SHA-256");
    public static readonly Feature CardOptions = new(Version030, "does not know options of PCI devices");
    public static readonly Feature Links = new(Version030, "uses only the advertised network");
    public static readonly Feature ReducedCpuModels = new(Version030, "cannot remove features from a CPU model");
    public static readonly Feature ChosenModels = new(Version030, "has other controllers and NIC models only for imported VMs");
    public static readonly Feature KeylessFirmware = new(Version030, "does not know the firmware secure-boot-off");
    public static readonly Feature WindowsTuning = new(Version030, "has older hardware for Windows");
    public static readonly Feature DirectoryIds = new(Version030, "does not know the ids of backup directories");
    public static readonly Feature UnknownMembers = new(Version030, "refuses an answer with a member that it does not know");

    public static readonly Feature IsolationReports = new(Version040, "does not report that it has lost the advertised network");
    public static readonly Feature PublicAccess = new(Version040, "does not close networks to its public NICs");
    public static readonly Feature AddressChanges = new(Version040, "cannot change the address of a VM");
    public static readonly Feature RootMarks = new(Version040, "does not recognise a directory that two nodes share");
    public static readonly Feature UserNames = new(Version040, "knows no user names with a dot or @");
    public static readonly Feature RequiredTotp = new(Version040, "admits users without a second factor");
    public static readonly Feature LinuxTuning = new(Version040, "has older hardware for Linux");
    public static readonly Feature Mesh = new(Version040, "cannot reach other nodes through the mesh");
    public static readonly Feature VmDoctor = new(Version040, "has no doctor for VMs");
    public static readonly Feature Trace = new(Version040, "cannot send the probes of a trace");
    public static readonly Feature StorageSpace = new(Version040, "does not report the space of its storages");
    public static readonly Feature OmittedDisks = new(Version040, "cannot leave a disk out of backups");
    public static readonly Feature DiskMoves = new(Version040, "cannot move a disk to another storage");
    public static readonly Feature BackupsInPlace = new(Version040, "cannot read a backup in place");
    public static readonly Feature Timeline = new(Version040, "does not keep the timeline");
    public static readonly Feature NetworkReports = new(Version040, "needs a fact for each network of each node");
    public static readonly Feature FailoverCauses = new(Version040, "accepts no automatic failover from an unreadable or missing disk");

    public static readonly Feature InheritedGroups = new(Unreleased, "leaves copies of a VM without the limits of its firewall groups");
    public static readonly Feature ForwardedPortRules = new(Unreleased, "does not apply firewall groups to forwarded ports");
    public static readonly Feature TokensOfUsers = new(Unreleased, "does not limit tokens to the rights of their users");
    public static readonly Feature NextReplicas = new(Unreleased, "takes a replica only after the former one has stopped counting");
    public static readonly Feature AutomaticMesh = new(Unreleased, "does not wait for the mesh before it sends over a public network");

    /// <summary>The lowest feature level of a node that has the feature.</summary>
    public int Level => (int)Since;

    /// <summary>Says that a node lacks the feature.</summary>
    public string LackOf(string node, string version) => $"node {node} runs version {version}, which {Lack}";
}
