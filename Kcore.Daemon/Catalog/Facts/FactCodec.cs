using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Findings;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>All kinds of facts. Each has one list of fields, which serves for reading and for writing.</summary>
internal static partial class FactCodec
{
    private static readonly FactType[] Types =
    [
        new FactType<NodeFact>(FactKind.Node, _ => FactKeys.Node, Node),
        new FactType<ParticipationFact>(FactKind.Participation, f => FactKeys.Participation(f.Network), Participation),
        new FactType<ReportFact>(FactKind.Report, _ => FactKeys.Report, Report),
        new FactType<NicFact>(FactKind.Nic, f => FactKeys.Nic(f.AttachmentId), Nic),
        new FactType<ClaimFact>(FactKind.Claim, f => FactKeys.Claim(f.Name, f.Home), Claim),
        new FactType<SettingFact>(FactKind.Setting, f => FactKeys.Setting(f.Name), Setting),
        new FactType<VmFact>(FactKind.Vm, f => FactKeys.Vm(f.Id), Vm),
        new FactType<StepFact>(FactKind.Step, f => FactKeys.Step(f.Vm, f.Reason), Step),
        new FactType<BackupFact>(FactKind.Backup, f => FactKeys.Backup(f.Schedule, f.Vm), Backup),
        new FactType<FindingFact>(FactKind.Finding, f => FactKeys.Finding(f.Slot), Finding),
        new FactType<FloatingFact>(FactKind.Floating, f => FactKeys.Floating(f.Slot), Floating),
        new FactType<ProcessorFact>(FactKind.Processor, _ => FactKeys.Processor, Processor),
        new FactType<DriveFact>(FactKind.Drive, _ => FactKeys.Drive, Drive),
        new FactType<ClusterAddressFact>(FactKind.ClusterAddress, _ => FactKeys.ClusterAddress, ClusterAddress),
        new FactType<HostBridgeFact>(FactKind.HostBridge, _ => FactKeys.HostBridge, HostBridge),
        new FactType<LinksFact>(FactKind.Links, _ => FactKeys.Links, Links),
        new FactType<AdvertisedFact>(FactKind.Advertised, _ => FactKeys.Advertised, Advertised),
        new FactType<MeshEndsFact>(FactKind.MeshEnds, _ => FactKeys.MeshEnds, MeshEnds),
        new FactType<MeshTestFact>(FactKind.MeshTest, _ => FactKeys.MeshTest, MeshTest),
        new FactType<RebootFact>(FactKind.Reboot, _ => FactKeys.Reboot, Reboot),
        new FactType<ImageFact>(FactKind.Image, f => FactKeys.Image(f.Name), Image),
        new FactType<PoolFact>(FactKind.Pool, f => FactKeys.Pool(f.Network), Pool),
        new FactType<LeaseFact>(FactKind.Lease, f => FactKeys.Lease(f.AttachmentId), Lease),
        new FactType<AdmissionFact>(FactKind.Admission, f => FactKeys.Admission(f.Node), Admission),
        new FactType<DissolvedFact>(FactKind.Dissolved, _ => FactKeys.Dissolved, Dissolved),
        new FactType<RemovalFact>(FactKind.Removal, f => FactKeys.Removal(f.Node), Removal),
        new FactType<MeshFact>(FactKind.Mesh, f => FactKeys.Mesh(f.Node), Mesh),
        new FactType<ParkedFact>(FactKind.Parked, f => FactKeys.Parked(f.Network, f.Address), Parked),
        new FactType<MoveFact>(FactKind.Move, f => FactKeys.Move(f.Move), Move),
        new FactType<ProtectionFact>(FactKind.Protection, f => FactKeys.Protection(f.Vm), Protection),
        new FactType<LogLevelFact>(FactKind.LogLevel, _ => FactKeys.LogLevel, LogLevel),
    ];

    private static readonly FrozenDictionary<Type, FactType> ByType = Types.ToFrozenDictionary(t => t.Type);
    private static readonly FrozenDictionary<FactKind, FactType> ByKind = Types.ToFrozenDictionary(t => t.Kind);

    /// <summary>The latest time that <see cref="DateTimeOffset"/> can represent.</summary>
    private static ulong MaxUnixMilliseconds => (ulong)DateTimeOffset.MaxValue.ToUnixTimeMilliseconds();

    /// <summary>Returns null for a kind that this version does not know.</summary>
    public static FactType? TypeOf(FactKind kind) => ByKind.GetValueOrDefault(kind);

    public static ReadOnlyMemory<byte> Encode(object fact) => ByType[fact.GetType()].Write(fact);

    /// <summary>The write that publishes a fact.</summary>
    public static LocalWrite Publish(object fact)
    {
        FactType type = ByType[fact.GetType()];
        return new LocalWrite(type.KeyOf(fact), (ushort)type.Kind, type.Write(fact), Version: (fact as CommittedFact)?.ChangedIndex ?? 0);
    }

    /// <summary>The write that deletes the entry of a fact.</summary>
    public static LocalWrite Withdraw(object fact)
    {
        FactType type = ByType[fact.GetType()];
        return LocalWrite.Remove(type.KeyOf(fact), (ushort)type.Kind);
    }

    /// <summary>
    /// Decodes a fact of the type <typeparamref name="T"/>. Returns false if the entry has another kind, or content that this version cannot read.
    /// </summary>
    public static bool TryDecode<T>(CatalogEntry entry, [NotNullWhen(true)] out T? fact)
        where T : class
    {
        fact = null;
        if (entry.IsTombstone || TypeOf((FactKind)entry.Kind) is not { } type)
        {
            return false;
        }

        try
        {
            fact = type.Read(entry.Value) as T;
        }
        catch (WireFormatException)
        {
            // Another version or a damaged node wrote it.
        }

        return fact is not null;
    }

    private static NodeFact Node(ref MapFields f, NodeFact? v)
    {
        var node = new NodeFact(
            f.Text(1, v?.Name),
            f.Address(2, v?.Vtep),
            f.Flag(3, v?.VxlanDisabled),
            f.OptionalText(4, v?.Version, 64) ?? "",
            (int)f.Number(5, (ulong?)v?.UnderlayMtu, 65536),
            f.OptionalText(6, v?.UnderlayInterface, 64) ?? "",
            f.Flag(7, v?.Votes),
            f.OptionalId(12, v?.Store == 0 ? null : v?.Store) ?? 0,
            f.OptionalFlag(13, v?.Drained));
        WireguardKey? key = WireguardKey.Field(ref f, 16, v?.Wireguard?.Key);
        ushort port = (ushort)f.OptionalNumber(17, v?.Wireguard?.Port, ushort.MaxValue);
        return node with
        {
            Wireguard = key is null || port == 0 ? null : new WireguardEndpoint(key, port),
            DivergedAt = f.OptionalNumber(20, v?.DivergedAt),
            Level = (int)f.OptionalNumber(21, (ulong?)v?.Level, int.MaxValue),
            AnswersInMesh = f.OptionalFlag(22, v?.AnswersInMesh),
            InMaintenance = f.OptionalFlag(23, v?.InMaintenance),
            IsWitness = f.OptionalFlag(24, v?.IsWitness),
            CardAddresses = new AddressList([.. f.List(
                25,
                v is { CardAddresses.All.IsEmpty: false } ? v.CardAddresses.All.ToArray() : null,
                AddressList.Max,
                static (ref writer, address) => writer.WriteBinary(address.GetAddressBytes()),
                static (ref reader) => reader.ReadBinary(4) is { Length: 4 } bytes
                    ? new IPAddress(bytes)
                    : throw new WireFormatException("not an IPv4 address")) ?? []]),
            Links = Maps(ref f, 30, v?.Links, LinkEnd.Max, End),
            AddressBesideMesh = f.OptionalAddress(31, v?.AddressBesideMesh),
            Exposure = ExposureOf(ref f, v?.Exposure),
            Site = SiteOf(ref f, v?.Site),
        };
    }

    /// <summary>The addresses are text, because they can be of either family.</summary>
    private static NodeSite? SiteOf(ref MapFields f, NodeSite? v)
    {
        string? name = f.OptionalText(42, v?.Name, SiteName.MaxLength);
        string? subnetText = f.OptionalText(43, v?.Subnet?.ToString(), 64);
        string? publicText = f.OptionalText(44, v?.PublicAddress?.ToString(), 64);
        return NodeSite.Of(
            name is not null && SiteName.IsValid(name) ? name : null,
            IPNetwork.TryParse(subnetText, out IPNetwork subnet) ? subnet : null,
            IPAddress.TryParse(publicText, out IPAddress? publicAddress) ? publicAddress : null);
    }

    private static Exposure ExposureOf(ref MapFields f, Exposure? v)
    {
        string[]? nics = f.List(
            40,
            v is { PublicNics.Count: > 0 } ? v.PublicNics.Take(Exposure.PublishedMax).ToArray() : null,
            Exposure.PublishedMax,
            static (ref writer, name) => writer.WriteString(name),
            static (ref reader) => reader.ReadString(DeviceName.MaxLength));
        return new Exposure([.. nics ?? []], f.OptionalFlag(41, v?.TrustsAdvertised));
    }

    private static ParticipationFact Participation(ref MapFields f, ParticipationFact? v) => new(
        new NetworkUid(f.Id(1, v?.Network.Value)),
        (ObjectState)f.Number(2, (ulong?)v?.State, 255),
        f.OptionalText(3, v?.Reason))
    {
        Connection = f.Map(4, v?.Connection, Connection),
    };

    private static ReportFact Report(ref MapFields f, ReportFact? v)
    {
        uint[]? tags = f.List<uint>(
            1, v?.Tags, ReportFact.NetworksMax,
            static (ref writer, tag) => writer.WriteUInt64(tag), static (ref reader) => reader.ReadUInt32());
        return new ReportFact([.. (tags ?? []).Order()]);
    }

    private static NicFact Nic(ref MapFields f, NicFact? v)
    {
        NicFact nic = NicFields(ref f, v);
        return nic with { Learnt = nic.Learnt with { IsLeased = f.OptionalFlag(41, v?.Learnt.IsLeased) } };
    }

    private static NicFact NicFields(ref MapFields f, NicFact? v) => new(
        new AttachmentId(f.Id(1, v?.AttachmentId.Value)),
        new NetworkUid(f.Id(2, v?.Network.Value)),
        f.Text(3, v?.Name),
        f.Mac(4, v?.Mac),
        f.OptionalAddress(5, v?.Address),
        f.Number(6, v?.LeaseIndex),
        f.Text(7, v?.Device, DeviceName.MaxLength),
        f.OptionalText(8, v?.Netns),
        f.OptionalText(9, v?.Ifname, DeviceName.MaxLength),
        (ObjectState)f.Number(10, (ulong?)v?.State, 255),
        f.OptionalText(11, v?.Reason))
    {
        AllowSpoofing = f.OptionalFlag(28, v?.AllowSpoofing),
        HasIpv6 = f.OptionalFlag(29, v?.HasIpv6),
        Aliases = f.OptionalText(32, v?.Aliases),
        NeverUsedIpv6 = f.OptionalFlag(33, v?.NeverUsedIpv6),
        Vlans = f.OptionalText(34, v?.Vlans),
        Learnt = new(f.OptionalAddress(35, v?.Learnt.V4), f.OptionalAddress(36, v?.Learnt.V6), f.OptionalFlag(37, v?.Learnt.IsDefended)),
        PreparedFor = f.OptionalId(38, v?.PreparedFor?.Value) is { } move ? new MoveId(move) : null,
        NextAddress = f.OptionalAddress(39, v?.NextAddress),
        InheritedGroups = GroupNames(ref f, 40, v?.InheritedGroups),
    };

    private static ValueList<string> GroupNames(ref MapFields f, ulong key, ValueList<string>? v)
    {
        string[]? names = f.List(
            key,
            v is { Count: > 0 } ? v : null,
            GroupList.Max,
            static (ref writer, name) => writer.WriteString(name),
            static (ref reader) => reader.ReadString(ObjectName.MaxLength));
        return [.. names ?? []];
    }

    private static SettingFact Setting(ref MapFields f, SettingFact? v) => new(f.Text(1, v?.Name), f.Text(2, v?.Value, SettingFact.ValueBytesMax), Stamp(ref f, 3, v?.Stamp));

    private static ClaimStamp Stamp(ref MapFields f, ulong key, ClaimStamp? value) => (ClaimStamp?)f.Value<object>(key, value, WriteStamp, ReadStamp) ?? throw new WireFormatException("a stamp is missing");

    private static void WriteStamp(ref MessagePackWriter writer, object value)
    {
        var stamp = (ClaimStamp)value;
        writer.WriteArrayHeader(3);
        writer.WriteUInt64(stamp.Counter);
        MapFields.WriteId(ref writer, stamp.Node.Value);
        writer.WriteUInt64(stamp.ContentHash);
    }

    private static object ReadStamp(ref MessagePackReader reader) => reader.ReadArrayHeader(3) != 3
        ? throw new WireFormatException("not a stamp")
        : new ClaimStamp(reader.ReadUInt64(WireLimits.MaxVersion), new NodeId(MapFields.ReadId(ref reader)), reader.ReadUInt64());

    private static VmFact Vm(ref MapFields f, VmFact? v)
    {
        var vm = new VmFact(
            f.Id(1, v?.Id),
            f.Text(2, v?.Name),
            (int)f.Number(3, (ulong?)v?.Cpus, int.MaxValue),
            (long)f.Number(4, (ulong?)v?.MemoryBytes, long.MaxValue),
            (long)f.Number(5, (ulong?)v?.DiskBytes, long.MaxValue),
            KnownState(f.Number(6, (ulong?)v?.State)),
            f.OptionalText(7, v?.Reason),
            [.. f.List<AttachmentId>(8, v?.Attachments, VmFact.MaxAttachments, WriteAttachment, ReadAttachment) ?? []],
            (long)f.Number(9, (ulong?)v?.CreatedAt, MaxUnixMilliseconds))
        {
            DrainedFrom = f.OptionalId(10, v?.DrainedFrom?.Value) is { } node ? new NodeId(node) : null,
        };
        var size = new VmSize((int)f.OptionalNumber(11, (ulong?)v?.UntilRestart?.Cpu, int.MaxValue), (long)f.OptionalNumber(12, (ulong?)v?.UntilRestart?.MemoryBytes, long.MaxValue));
        vm = vm with
        {
            UntilRestart = size.Cpu == 0 ? null : size,
            Description = f.OptionalText(13, v?.Description),
            Labels = f.OptionalText(14, v?.Labels, LabelText.MaxLength),
            Cover = f.OptionalNumber(15, (ulong?)v?.Cover) switch { 0 => VmCover.None, (ulong)VmCover.Complete => VmCover.Complete, _ => VmCover.Incomplete },
            StartedAt = (long)f.OptionalNumber(16, (ulong?)v?.StartedAt, MaxUnixMilliseconds / 1000),
            After = f.OptionalText(17, v?.After),
            Instance = f.OptionalText(18, v?.Instance),
            SeeksFailover = f.OptionalFlag(19, v?.SeeksFailover),
            Apart = f.OptionalText(20, v?.Apart),
            Destination = f.OptionalId(21, v?.Destination?.Value) is { } destination ? new NodeId(destination) : null,
            HaState = KnownHaState(f.OptionalNumber(22, (ulong?)v?.HaState)),
            HaCause = f.OptionalText(23, v?.HaCause),
            FailoverCause = f.OptionalText(24, v?.FailoverCause),
            LacksMirror = f.OptionalFlag(25, v?.LacksMirror),
            NextReplica = f.OptionalId(26, v?.NextReplica?.Value) is { } next ? new NodeId(next) : null,
            HasNextAddress = f.OptionalFlag(27, v?.HasNextAddress),
            ReleasedClaim = f.OptionalNumber(28, v?.ReleasedClaim),
        };

        // Validate the name, because nodes that the VM moves to use it in unit and file names.
        return v ?? (ObjectName.IsValid(vm.Name) ? vm : throw new WireFormatException("not the name of a VM"));
    }

    private static HaState KnownHaState(ulong number) => number <= (ulong)HaState.FailingOver ? (HaState)number : HaState.Unknown;

    private static ImageFact Image(ref MapFields f, ImageFact? v) => new(
        f.Text(1, v?.Name, byte.MaxValue),
        f.Text(2, v?.Sha256, byte.MaxValue),
        f.Id(3, v?.Source),
        (long)f.Number(4, (ulong?)v?.Edition, MaxUnixMilliseconds),
        (long)f.Number(5, (ulong?)v?.SizeBytes, long.MaxValue),
        f.OptionalFlag(6, v?.IsIso));

    private static StepFact Step(ref MapFields f, StepFact? v) => new(
        f.Id(1, v?.Vm), (StepReason)f.Number(2, (ulong?)v?.Reason, byte.MaxValue), Time(ref f, 3, v?.At) ?? DateTimeOffset.UnixEpoch);

    private static RebootFact Reboot(ref MapFields f, RebootFact? v) => new(
        (uint)f.Number(1, v?.Epoch, uint.MaxValue),
        Time(ref f, 2, v?.Until) ?? DateTimeOffset.UnixEpoch,
        f.OptionalFlag(3, v?.IsStopping));

    private static BackupFact Backup(ref MapFields f, BackupFact? v)
    {
        BackupFact fact = BackupFields(ref f, v);
        long free = (long)f.OptionalNumber(41, (ulong?)v?.Sight?.FreeBytes, long.MaxValue);
        fact = fact with { Action = f.OptionalText(42, v?.Action, StoredRemedy.ActionBytes) };
        return fact.Sight is null ? fact : fact with { Sight = fact.Sight with { FreeBytes = free } };
    }

    private static BackupFact BackupFields(ref MapFields f, BackupFact? v) => new(
        f.Text(1, v?.Schedule), f.Text(2, v?.Vm), f.Text(3, v?.Node))
    {
        Requested = Time(ref f, 4, v?.Requested),
        Made = Time(ref f, 5, v?.Made),
        Bytes = (long)f.OptionalNumber(6, (ulong?)v?.Bytes, long.MaxValue),
        Count = (int)f.OptionalNumber(7, (ulong?)v?.Count, int.MaxValue),
        TotalBytes = (long)f.OptionalNumber(8, (ulong?)v?.TotalBytes, long.MaxValue),
        Failed = Time(ref f, 9, v?.Failed),
        Failure = f.OptionalText(10, v?.Failure),
        Remedy = f.OptionalText(11, v?.Remedy),
        Instance = f.OptionalText(12, v?.Instance),
        Cancelled = Time(ref f, 13, v?.Cancelled),
        Copied = Time(ref f, 14, v?.Copied),
        Repository = f.OptionalText(15, v?.Repository),
        CopyFailed = Time(ref f, 16, v?.CopyFailed),
        CopyFailure = f.OptionalText(17, v?.CopyFailure),
        MadeSerial = f.OptionalNumber(18, v?.MadeSerial),
        RequestSerial = f.OptionalNumber(19, v?.RequestSerial),
        CancelSerial = f.OptionalNumber(20, v?.CancelSerial),
        FailedOn = f.OptionalText(21, v?.FailedOn),
        Sight = f.OptionalText(30, v?.Sight?.Place) is { } place ? Sight(ref f, place, v?.Sight) : null,
        Deletions = f.OptionalNumber(37, v?.Deletions),
        Deleted = Time(ref f, 38, v?.Deleted),
        CopyWarned = Time(ref f, 39, v?.CopyWarned),
        CopyWarning = f.OptionalText(40, v?.CopyWarning),
    };

    private static BackupSight Sight(ref MapFields f, string place, BackupSight? v) =>
        new(place, f.OptionalNumber(31, v?.Revision, ulong.MaxValue))
        {
            Directory = f.OptionalText(32, v?.Directory),
            Latest = Time(ref f, 33, v?.Latest),
            Count = (int)f.OptionalNumber(34, (ulong?)v?.Count, int.MaxValue),
            Bytes = (long)f.OptionalNumber(35, (ulong?)v?.Bytes, long.MaxValue),
            TotalBytes = (long)f.OptionalNumber(36, (ulong?)v?.TotalBytes, long.MaxValue),
        };

    private static HostBridgeFact HostBridge(ref MapFields f, HostBridgeFact? v) => new(f.Flag(1, v?.IsMoving));

    private static FindingFact Finding(ref MapFields f, FindingFact? v) => new(
        (int)f.Number(1, (ulong?)v?.Slot, FindingFact.Slots - 1),
        f.Text(2, v?.Check),
        f.Flag(3, v?.Severity == Severity.Failure) ? Severity.Failure : Severity.Warning,
        f.Text(4, v?.Text, FindingFact.TextBytes),
        f.OptionalText(5, v?.Remedy, FindingFact.RemedyBytes))
    {
        Kind = f.OptionalText(6, v?.Kind, FindingFact.PartBytes),
        Object = f.OptionalText(7, v?.Object, FindingFact.PartBytes),
        Vms = f.OptionalText(8, v?.Vms, FindingFact.PartBytes),
        Nature = (FindingNature)f.OptionalNumber(9, (ulong?)v?.Nature, byte.MaxValue),
        Action = f.OptionalText(10, v?.Action, StoredRemedy.ActionBytes),
        AdviceStart = (int)f.OptionalNumber(11, (ulong?)v?.AdviceStart, FindingFact.TextBytes),
        Involves = f.OptionalText(12, v?.Involves, FindingFact.PartBytes),
    };

    private static ClusterAddressFact ClusterAddress(ref MapFields f, ClusterAddressFact? v) =>
        new(f.Address(1, v?.Address), f.Number(2, v?.Term, long.MaxValue), f.Flag(3, v?.Holds), f.OptionalText(4, v?.Obstacle));

    private static FloatingFact Floating(ref MapFields f, FloatingFact? v) => new(
        (int)f.Number(1, (ulong?)v?.Slot, FloatingFact.Slots - 1),
        new NetworkUid(f.Id(2, v?.Network.Value)),
        f.Address(3, v?.Address),
        new AttachmentId(f.Id(4, v?.Nic.Value)),
        f.Number(5, v?.Counter, FloatingFact.CounterMax));

    private static DriveFact Drive(ref MapFields f, DriveFact? v) => new(f.Text(1, v?.Fault, DriveFact.FaultBytes))
    {
        Storages = f.OptionalText(2, v?.Storages, DriveFact.StoragesBytes),
        SystemDriveWorks = f.OptionalFlag(3, v?.SystemDriveWorks),
    };

    private static ProcessorFact Processor(ref MapFields f, ProcessorFact? v) => new(
        f.Text(1, v?.Vendor), f.Text(2, v?.Models, ProcessorFact.ModelsBytes), f.OptionalText(3, v?.Features, ProcessorFact.FeaturesBytes));

    /// <summary>A time in milliseconds.</summary>
    private static DateTimeOffset? Time(ref MapFields f, ulong key, DateTimeOffset? value) =>
        f.OptionalNumber(key, (ulong?)value?.ToUnixTimeMilliseconds(), MaxUnixMilliseconds) is > 0 and var time ? DateTimeOffset.FromUnixTimeMilliseconds((long)time) : null;

    private static VmState KnownState(ulong number) => number <= int.MaxValue && Enum.IsDefined((VmState)number) ? (VmState)number : VmState.Unknown;

    private static void WriteAttachment(ref MessagePackWriter writer, AttachmentId attachment) => MapFields.WriteId(ref writer, attachment.Value);

    private static AttachmentId ReadAttachment(ref MessagePackReader reader) => new(MapFields.ReadId(ref reader));

    private static PoolFact Pool(ref MapFields f, PoolFact? v) => new(
        new NetworkUid(f.Id(1, v?.Network.Value)),
        f.Text(2, v?.Name),
        (uint)f.Number(3, v?.Vni, uint.MaxValue),
        f.OptionalAddress(4, v?.Next),
        (long)f.Number(5, (ulong?)v?.Size, uint.MaxValue),
        (long)f.Number(6, (ulong?)v?.Used, uint.MaxValue),
        (long)f.Number(7, (ulong?)v?.Free, uint.MaxValue),
        (long)f.OptionalNumber(8, (ulong?)v?.Resting, uint.MaxValue),
        (long)f.OptionalNumber(9, (ulong?)v?.Parked, uint.MaxValue));

    private static ParkedFact Parked(ref MapFields f, ParkedFact? v) => new(
        new NetworkUid(f.Id(1, v?.Network.Value)), f.Address(2, v?.Address), new NodeId(f.Id(3, v?.Node.Value)), f.Number(4, v?.GrantIndex));

    private static LeaseFact Lease(ref MapFields f, LeaseFact? v) => new(
        new AttachmentId(f.Id(1, v?.AttachmentId.Value)),
        new NetworkUid(f.Id(2, v?.Network.Value)),
        f.Address(3, v?.Address),
        f.Mac(4, v?.Mac),
        new NodeId(f.Id(5, v?.Node.Value)),
        f.Text(6, v?.NicName),
        f.Number(7, v?.Index),
        f.OptionalFlag(8, v?.Orphaned));

    private static MoveFact Move(ref MapFields f, MoveFact? v)
    {
        MovingNic? nic = v?.Nic;
        var move = new MoveId(f.Id(1, v?.Move.Value));
        var moving = new MovingNic(
            new AttachmentId(f.Id(2, nic?.Attachment.Value)),
            new NetworkUid(f.Id(3, nic?.Network.Value)),
            f.Text(4, nic?.Name),
            f.Mac(5, nic?.Mac),
            f.OptionalAddress(6, nic?.Address),
            new NodeId(f.Id(7, nic?.From.Value)),
            new NodeId(f.Id(8, nic?.To.Value)));
        var fact = new MoveFact(move, moving, f.Number(9, v?.Begun), f.Number(10, v?.HandedOver), f.OptionalFlag(11, v?.SourceKnows), f.OptionalFlag(12, v?.TargetKnows));
        return fact with
        {
            Nic = moving with
            {
                AllowSpoofing = f.OptionalFlag(13, nic?.AllowSpoofing),
                Netns = f.OptionalText(14, nic?.Netns),
                Ifname = f.OptionalText(15, nic?.Ifname, DeviceName.MaxLength),
                Vlans = f.OptionalText(16, nic?.Vlans),
            },
        };
    }

    private static ProtectionFact Protection(ref MapFields f, ProtectionFact? v)
    {
        var row = new ProtectionFact(
            f.Id(1, v?.Vm), f.Text(2, v?.Name), new NodeId(f.Id(3, v?.Owner.Value)), new NodeId(f.Id(4, v?.Copy.Value)), f.Flag(5, v?.IsComplete), f.Flag(6, v?.IsClaimed))
        {
            ChangedIndex = f.Number(7, v?.ChangedIndex),
            Ending = (ReplicationEnd)f.OptionalNumber(8, (ulong?)v?.Ending, (ulong)ReplicationEnd.DeletedKeepingDisks),
        };

        // Validate the name, because the copy host uses it in unit and file names.
        return v ?? (ObjectName.IsValid(row.Name) ? row : throw new WireFormatException("not the name of a VM"));
    }

    private static AdmissionFact Admission(ref MapFields f, AdmissionFact? v) =>
        new(new NodeId(f.Id(1, v?.Node.Value)), f.Id(2, v?.Store), f.Text(3, v?.Name))
        {
            Key = Cluster.Trust.PublicNodeKey.Field(ref f, 4, v?.Key),
        };

    private static RemovalFact Removal(ref MapFields f, RemovalFact? v) => new(new NodeId(f.Id(1, v?.Node.Value)), f.Text(2, v?.Name));

    private static MeshFact Mesh(ref MapFields f, MeshFact? v)
    {
        var mesh = new MeshFact(new NodeId(f.Id(1, v?.Node.Value)), f.Address(2, v?.Address));
        return v ?? (MeshPool.Contains(mesh.Address) ? mesh : throw new WireFormatException("not an address of the mesh"));
    }

    private static LogLevelFact LogLevel(ref MapFields f, LogLevelFact? v) => new((int)f.Number(1, (ulong?)v?.Level, int.MaxValue));

    private static DissolvedFact Dissolved(ref MapFields f, DissolvedFact? v) => new(f.Id(1, v?.Target));
}
