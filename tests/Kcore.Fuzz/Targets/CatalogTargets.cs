using System.Net;
using System.Net.NetworkInformation;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Fuzz.Mutators;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Fuzz.Targets;

/// <summary>Facts of other nodes.</summary>
internal static class CatalogTargets
{
    private static readonly ClaimStamp Stamp = new(7, new NodeId(0xA), 0xDEADBEEF);

    private static readonly NetworkSpec Spec = new()
    {
        Type = NetworkType.Vxlan,
        Gateway = new IPAddress([10, 88, 0, 1]),
        PrefixLength = 24,
        OutboundNat = true,
        ExternalIp = new IPAddress([203, 0, 113, 7]),
        VlanId = 4094,
        TargetNode = "node-b",
        Encryption = Encryption.Wireguard,
    };

    private static readonly PhysicalAddress Mac = new([0x52, 0x54, 0, 0, 0, 1]);

    public static readonly Func<FuzzTarget>[] All =
    [
        () => Fact(
            FactKind.Node,
            new NodeFact("node-a", new IPAddress([192, 0, 2, 10]), true, "0.1.0", 9000, "eth0", true) { Wireguard = new WireguardEndpoint(WireguardKey.TryFrom([.. new byte[31], 1])!, 51820), Level = 1 },
            FactCodec.Encode),
        () => Fact(FactKind.Report, new ReportFact([0, 7, uint.MaxValue]), FactCodec.Encode),
        () => Fact(FactKind.Participation, new ParticipationFact(new NetworkUid(UInt128.MaxValue), ObjectState.Failed, "no device"), FactCodec.Encode),
        () => Fact(
            FactKind.Nic,
            new NicFact(new AttachmentId(1), new NetworkUid(2), "web-01", Mac, new IPAddress([10, 88, 0, 2]), 99, "tap-0b9d9f06",
                "/run/netns/web", "eth0", ObjectState.Ready, "it waits")
            {
                AllowSpoofing = true, Aliases = "web db", InheritedGroups = ["db", "office"],
            },
            FactCodec.Encode),
        () => Fact(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp with { Counter = 8 }, Spec), FactCodec.Encode),
        () => Fact(FactKind.Setting, new SettingFact(SettingFact.Encryption, "wireguard", Stamp), FactCodec.Encode),
        () => Fact(
            FactKind.Vm,
            new VmFact(1, "web-01", 2, 4L << 30, 10L << 30, VmState.Paused, "the disk of node-a is full", [new AttachmentId(1), new AttachmentId(UInt128.MaxValue)], 1_800_000_000_000),
            FactCodec.Encode),
        () => Fact(
            FactKind.Vm,
            new VmFact(1, "db", 1, 1, 1, VmState.Running, null, [], 0) { Description = "Orders", Labels = "env=prod,sql", Cover = VmCover.Complete },
            FactCodec.Encode),
        () => Fact(
            FactKind.Backup,
            new BackupFact("nightly", "web-01", "node-a") { Made = DateTimeOffset.UnixEpoch.AddDays(9), Count = 3, Failed = DateTimeOffset.UnixEpoch.AddDays(10), Failure = "the disk is full" },
            FactCodec.Encode),
        () => new FuzzTarget(
            "cluster-links",
            new ByteMutator(isBigEndian: true),
            ["10.99.0.0/24, 10.98.0.0/30"u8.ToArray(), "off"u8.ToArray()],
            bytes => ClusterLinks.TextOf(ClusterLinks.Parse(Encoding.UTF8.GetString(bytes))))
        {
            Write = text => Encoding.UTF8.GetBytes((string)text),
            IsRefusal = exception => exception is RefusedException,
            AllocationPerByte = 256,
        },
        () => Fact(FactKind.Image, new ImageFact("a.iso", new string('a', 64), 7, 1_800_000_000_000, 1 << 20, true), FactCodec.Encode),
        () => Fact(FactKind.Links, new LinksFact([new(IPNetwork.Parse("10.99.0.0/24"), true, true, 7, [new(2)])]), FactCodec.Encode),
        () => Fact(
            FactKind.Node,
            new NodeFact("node-a", new IPAddress([192, 0, 2, 10]), false, "0.3.0", 1500, "eth0", true)
            {
                Links = [new(IPNetwork.Parse("10.99.0.0/24"), new IPAddress([10, 99, 0, 1]), "eth1", 9000)],
            },
            FactCodec.Encode),
        () => Fact(FactKind.ClusterAddress, new ClusterAddressFact(new IPAddress([192, 0, 2, 50]), 7, Holds: true, "it has no quorum"), FactCodec.Encode),
        () => Fact(FactKind.Floating, new FloatingFact(3, new NetworkUid(5), new IPAddress([10, 88, 0, 200]), new AttachmentId(1), 7), FactCodec.Encode),
        () => Fact(
            FactKind.Backup,
            new BackupFact("nightly", "web-01", "node-a") { Sight = new("place", 7) { Directory = "id", Count = 3, TotalBytes = 9 } },
            FactCodec.Encode),
        () => Fact(FactKind.Advertised, new AdvertisedFact(IsIsolated: true, IsLost: true), FactCodec.Encode),
        () => Fact(FactKind.Step, new StepFact(7, StepReason.LanLost, DateTimeOffset.UnixEpoch.AddYears(56)), FactCodec.Encode),
        () => Fact(FactKind.HostBridge, new HostBridgeFact(IsMoving: true), FactCodec.Encode),
        () => Fact(FactKind.Processor, new ProcessorFact("AuthenticAMD", "EPYC-v3 Westmere-v1", "avx2 ibpb"), FactCodec.Encode),
        () => Fact(FactKind.Drive, new DriveFact("/srv fails") { Storages = "old,new", SystemDriveWorks = true }, FactCodec.Encode),
        () => Fact(FactKind.Finding, new FindingFact(3, "log", Severity.Failure, "the disk is full", "df"), FactCodec.Encode),
        () => Fact(FactKind.Pool, new PoolFact(new NetworkUid(5), "prod", 14458, new IPAddress([10, 88, 0, 9]), 253, 7, 246, Resting: 3, Parked: 4), FactCodec.Encode),
        () => Fact(FactKind.Parked, new ParkedFact(new NetworkUid(5), new IPAddress([10, 88, 0, 254]), new NodeId(9), 77), FactCodec.Encode),
        () => Fact(FactKind.Lease, new LeaseFact(new AttachmentId(1), new NetworkUid(2), new IPAddress([10, 88, 0, 2]), Mac, new NodeId(0xB), "web-01", ulong.MaxValue, Orphaned: true), FactCodec.Encode),
        () => Fact(
            FactKind.Move,
            new MoveFact(
                new MoveId(9),
                new MovingNic(new AttachmentId(1), new NetworkUid(5), "web-01", Mac, new IPAddress([10, 88, 0, 2]), new NodeId(0xA), new NodeId(0xB), false, true, "/run/netns/web", "eth0"),
                7,
                ulong.MaxValue,
                true,
                true),
            FactCodec.Encode),
        () => Fact(FactKind.Admission, new AdmissionFact(new NodeId(0xC), 77, "node-c"), FactCodec.Encode),
        () => Fact(FactKind.Removal, new RemovalFact(new NodeId(0xC), "node-c"), FactCodec.Encode),
        () => Fact(FactKind.Mesh, new MeshFact(new NodeId(0xC), new IPAddress([100, 127, 192, 7])), FactCodec.Encode),
        () => Fact(FactKind.Protection, new ProtectionFact(9, "web-01", new NodeId(0xA), new NodeId(0xB), true, true) { ChangedIndex = ulong.MaxValue }, FactCodec.Encode),
        () => Fact(FactKind.LogLevel, new LogLevelFact(3), FactCodec.Encode),
        () => Fact(FactKind.Dissolved, new DissolvedFact(UInt128.MaxValue), FactCodec.Encode),
        Schedule,
        Groups,
        View,
    ];

    private static FuzzTarget Schedule()
    {
        var nightly = new BackupSchedule(
            new CreateBackupRequest { Name = "nightly", To = "/mnt/backup", At = "01:00", Nodes = ["node-a"], Vms = ["web-01"], KeepDaily = 7 }, DateTimeOffset.UnixEpoch.AddYears(57));
        return new FuzzTarget(
            "backup-schedule",
            new JsonMutator("null", "[]", "[null]", "\"24:00\"", "{\"spec\":{}}"),
            [Encoding.UTF8.GetBytes(nightly.Text)],
            bytes => BackupSchedule.Parse(Encoding.UTF8.GetString(bytes))?.Around(DateTimeOffset.UnixEpoch.AddYears(57), TimeZoneInfo.Utc));
    }

    private static FuzzTarget Groups() => new(
        "group",
        new JsonMutator("null", "[]", "[null]", "\"*\"", "\"any\"", "\"[::/0]:1-65535/udp\"", "\"0.0.0.0/0\""),
        [Encoding.UTF8.GetBytes(Group.Of(new CreateGroupRequest { Name = "db", Members = ["db-*"], Allow = ["web:5432,8000-8100", "192.0.2.0/24:22", "[2001:db8::/32]", "any:53/udp"] }).Text)],
        bytes => Group.Parse(Encoding.UTF8.GetString(bytes)))
    {
        Write = group => Encoding.UTF8.GetBytes(((Group)group).Text),
    };

    // Builds the view from all facts, some of which come from a malicious node.
    private static FuzzTarget View()
    {
        CatalogEntry[] honest =
        [
            Entry(1, FactKeys.Node, FactKind.Node, FactCodec.Encode(new NodeFact("node-a", new IPAddress([192, 0, 2, 10]), false, "0.1.0", 1500, "eth0", true))),
            Entry(1, FactKeys.Claim("prod"), FactKind.Claim, FactCodec.Encode(new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, Spec))),
            Entry(1, FactKeys.Setting(SettingFact.Encryption), FactKind.Setting, FactCodec.Encode(new SettingFact(SettingFact.Encryption, "wireguard", Stamp with { Node = new NodeId(1) }))),
            Entry(1, FactKeys.Participation(new NetworkUid(5)), FactKind.Participation, FactCodec.Encode(new ParticipationFact(new NetworkUid(5), ObjectState.Ready, null))),
            Entry(1, FactKeys.Nic(new AttachmentId(1)), FactKind.Nic, FactCodec.Encode(new NicFact(new AttachmentId(1), new NetworkUid(5), "web-01", Mac, new IPAddress([10, 88, 0, 2]), 99, "tap", null, null, ObjectState.Ready, null))),
            Entry(1, FactKeys.Vm(1), FactKind.Vm, FactCodec.Encode(new VmFact(1, "web-01", 2, 1, 1, VmState.Running, null, [new AttachmentId(1)], 1))),
        ];
        List<CatalogEntry> hostile = [];
        return new FuzzTarget("catalog-view", new MessagePackMutator(), [.. honest.Select(entry => entry.Raw.ToArray())], bytes =>
        {
            if (!CatalogEntry.TryParse(new NodeId(2), bytes, out CatalogEntry? entry))
            {
                return null;
            }

            hostile.RemoveAll(held => held.Key == entry.Key);
            hostile.Add(entry);
            if (hostile.Count > 12)
            {
                hostile.RemoveAt(0);
            }

            return CatalogViewBuilder.Build([.. honest.Concat(hostile)]);
        })
        {
            AllocationBase = 256 * 1024,
            Cost = 2,
        };
    }

    private static CatalogEntry Entry(int origin, string key, FactKind kind, ReadOnlyMemory<byte> value) =>
        CatalogEntry.Create(new NodeId((UInt128)(uint)origin), key, 1, (ushort)kind, EntryFlags.None, value);

    private static FuzzTarget Fact<T>(FactKind kind, T fact, Func<T, ReadOnlyMemory<byte>> encode)
        where T : class => new(
            "fact-" + kind.ToString().ToLowerInvariant(),
            new MessagePackMutator(),
            [encode(fact).ToArray()],
            bytes => bytes.Length <= WireLimits.ValueBytes
                && FactCodec.TryDecode(CatalogEntry.Create(new NodeId(0xA), "x", 1, (ushort)kind, EntryFlags.None, bytes), out T? read) ? read : null)
        {
            Write = value => encode((T)value).ToArray(),
        };
}
