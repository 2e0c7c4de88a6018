using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using YamlDotNet.RepresentationModel;

namespace Kcore.Transfers.Store;

/// <summary>A VM in the list of a cluster.</summary>
/// <param name="Instance">As <see cref="VmDetail.InstanceId"/>. Null if an older node has the VM.</param>
public sealed record VmIdentity(string Name, string? Instance)
{
    /// <summary>Compares the identities, or the names if one of them is not known.</summary>
    public bool IsSameAs(VmIdentity other) => Instance is null || other.Instance is null ? Name == other.Name : Instance == other.Instance;
}

/// <summary>The members that the manifest of a backup has besides the request for its VM. Each is null if the manifest lacks it.</summary>
internal sealed record BackupRecord
{
    /// <summary>The manifests of a large cluster need less than 1 MiB.</summary>
    private const int FileBytesMax = 16 << 20;
    private const int DepthMax = 16;

    /// <summary>Why the manifest cannot be read. All other members are then null.</summary>
    public string? Fault { get; init; }

    /// <summary>The name and the node that the VM had.</summary>
    public string? Name { get; init; }

    /// <inheritdoc cref="Name"/>
    public string? Node { get; init; }

    /// <summary>The id by which cloud-init in the guest recognises its VM. It is the identity of the machine.</summary>
    public string? Instance { get; init; }

    /// <summary>The UUID that the guest reads from its firmware.</summary>
    public string? Uuid { get; init; }

    /// <summary><see cref="VmDetail.Layout"/> as JSON.</summary>
    public string? Layout { get; init; }

    /// <summary>The moment of the backup. The node of the VM remembers what has changed since then.</summary>
    public string? Point { get; init; }

    /// <summary>As <see cref="DiskConsistency"/>. It is the last member, so a truncated manifest lacks it.</summary>
    public string? Consistency { get; init; }

    /// <inheritdoc cref="BackupSeries.Cluster"/>
    public string? Cluster { get; init; }

    /// <summary>As <see cref="BackupSeries.Name"/>.</summary>
    public string? Series { get; init; }

    /// <summary>The time of the backup, if its name had to be a later one (<see cref="BackupFolder.New"/>).</summary>
    public string? Clock { get; init; }

    /// <summary>The content of <see cref="Routes.UefiVariables"/> in Base64.</summary>
    public string? UefiVariables { get; init; }

    /// <summary>The content of <see cref="Routes.Tpm"/> in Base64.</summary>
    public string? Tpm { get; init; }

    /// <summary>The names of the disks. Each has a <see cref="SumsFile"/>.</summary>
    public ImmutableArray<string>? SummedDisks { get; init; }

    /// <summary>The checksum of <see cref="BackupManifestFile"/>.</summary>
    public string? Sum { get; init; }

    /// <summary>Whether the file has the groups and schedules of the cluster, if there were any.</summary>
    public bool HasGroupsAndSchedules { get; init; }

    /// <summary>The LANs in which the guest used an address for which it had not asked a DHCP server.</summary>
    public ImmutableArray<string>? WithoutDhcp { get; init; }

    /// <summary>All VMs that the cluster had at the time.</summary>
    public ImmutableArray<VmIdentity>? ClusterVms { get; init; }

    /// <param name="backup">The file of the disk from which the VM boots.</param>
    /// <exception cref="IOException">The manifest cannot be read.</exception>
    public static BackupRecord Of(string backup) => BackupFolder.ManifestOf(backup) is var path && new FileInfo(path).Length <= FileBytesMax
        ? Parse(File.ReadAllText(path))
        : new BackupRecord { Fault = $"it is larger than {FileBytesMax >> 20} MiB" };

    public static BackupRecord Parse(string text)
    {
        YamlMappingNode? own;
        try
        {
            own = YamlReader.Load(text, DepthMax)
                .SelectMany(document => document.RootNode is YamlSequenceNode list ? list.Children : [document.RootNode])
                .OfType<YamlMappingNode>()
                .LastOrDefault(manifest => "VM".Equals(TextOf(manifest, "kind"), StringComparison.OrdinalIgnoreCase));
        }
        catch (YamlFormatException e)
        {
            return new BackupRecord { Fault = $"line {e.Line}: {e.Reason}" };
        }

        return new BackupRecord
        {
            Name = TextOf(MemberOf(own, "metadata") as YamlMappingNode, "name"),
            Node = TextOf(own, "node"),
            Instance = TextOf(own, Keys.Instance),
            Uuid = TextOf(own, Keys.Uuid),
            Layout = TextOf(own, Keys.Layout),
            Point = TextOf(own, Keys.Point),
            Consistency = TextOf(own, Keys.Consistency),
            Cluster = TextOf(own, Keys.Cluster),
            Series = TextOf(own, Keys.Series),
            Clock = TextOf(own, Keys.Clock),
            UefiVariables = TextOf(own, Keys.UefiVariables),
            Tpm = TextOf(own, Keys.Tpm),
            SummedDisks = TextOf(own, Keys.SummedDisks)?.Split(',', StringSplitOptions.TrimEntries).ToImmutableArray(),
            Sum = TextOf(own, Keys.Sum),
            HasGroupsAndSchedules = TextOf(own, Keys.HasGroupsAndSchedules) is not null,
            WithoutDhcp = TextOf(own, Keys.WithoutDhcp)?.Split(',', StringSplitOptions.TrimEntries).ToImmutableArray(),
            ClusterVms = TextOf(own, Keys.ClusterVms)?.Split(',', StringSplitOptions.TrimEntries).Select(IdentityOf).ToImmutableArray(),
        };
    }

    /// <summary>Returns the value of <see cref="Keys.ClusterVms"/>.</summary>
    public static string TextOf(IEnumerable<VmIdentity> vms) => string.Join(',', vms.Select(vm => vm.Instance is null ? vm.Name : $"{vm.Name}={vm.Instance}"));

    private static VmIdentity IdentityOf(string text) => text.Split('=', 2) is [var name, var instance] ? new(name, instance) : new(text, null);

    private static YamlNode? MemberOf(YamlMappingNode? mapping, string key) =>
        mapping is not null && mapping.Children.TryGetValue(new YamlScalarNode(key), out YamlNode? value) ? value : null;

    private static string? TextOf(YamlMappingNode? mapping, string key) =>
        MemberOf(mapping, key) is YamlScalarNode scalar && !YamlReader.IsNull(scalar) ? scalar.Value : null;

    /// <summary>The names of the members in the file.</summary>
    public static class Keys
    {
        public const string Instance = "instanceId";
        public const string Uuid = "uuid";
        public const string Layout = "layout";
        public const string Point = "point";
        public const string Consistency = "consistency";
        public const string Cluster = "clusterId";
        public const string Series = "series";
        public const string Clock = "clock";
        public const string UefiVariables = "uefiVariables";
        public const string Tpm = "tpmState";
        public const string SummedDisks = "checksums";
        public const string Sum = "manifestSum";
        public const string HasGroupsAndSchedules = "withGroupsAndSchedules";
        public const string WithoutDhcp = "networksWithoutDhcp";
        public const string ClusterVms = "clusterVms";
    }
}
