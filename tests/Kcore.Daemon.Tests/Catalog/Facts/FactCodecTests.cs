using System.Buffers;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Tests.Catalog.Facts;

public sealed class FactCodecTests
{
    private static readonly ClaimStamp Stamp = new(7, TestFacts.A, 0xDEADBEEF);

    private static readonly NetworkSpec Full = TestFacts.Overlay() with { ExternalIp = IPAddress.Parse("203.0.113.7"), VlanId = 4094, TargetNode = "node-b" };

    private static readonly NetworkSpec Excluding = TestFacts.Overlay() with
    {
        Excluded = AddressRanges.Of([Range("10.88.0.0", "10.88.0.9"), Range("10.88.0.99", "10.88.0.99"), Range("10.88.0.250", "10.88.0.255")]),
    };

    private static readonly NetworkSpec Local = TestFacts.Overlay() with
    {
        Type = NetworkType.Nat,
        VlanId = 7,
        Uplink = "eth1",
        Ports = new PortRules([new PublishRule(TransportProtocol.Tcp, 8080, "web", 80), new PublishRule(TransportProtocol.Udp, 65535, null, 65535)]),
    };

    private static readonly PortRules OnHosts = new([new PublishRule(TransportProtocol.Tcp, 443, "web", 443), new PublishRule(TransportProtocol.Udp, 53, "dns", 53) { Host = "node-a", HostId = TestFacts.A }]);

    /// <summary>Rules without the fields that newer versions write.</summary>
    private static readonly PortRules Older = new([.. OnHosts.Rules.Select(r => r with { HostId = null, AtIpv6 = false, OnAllCards = false })]);

    private static readonly MovingNic Moving = new(new AttachmentId(1), new NetworkUid(2), "web-01", TestFacts.Mac(1), null, TestFacts.A, TestFacts.B);

    public static TheoryData<int> Samples => [.. Enumerable.Range(0, All.Length)];

    private static WireguardKey Key => WireguardKey.TryFrom([.. Enumerable.Range(1, 32).Select(i => (byte)i)])!;

    private static (FactKind Kind, object Fact, ReadOnlyMemory<byte> Bytes)[] All =>
    [
        Sample(FactKind.Node, new NodeFact("node-a", IPAddress.Parse("192.0.2.10"), true, "0.1.0", 9000, "eth0", true), FactCodec.Encode),
        Sample(FactKind.Node, new NodeFact("node-a", IPAddress.Parse("192.0.2.10"), false, "0.1.0", 1500, "eth0", true, 77), FactCodec.Encode),
        Sample(FactKind.Node, new NodeFact("node-a", IPAddress.Parse("2001:db8::10"), false, "", 0, "", false), FactCodec.Encode),
        Sample(FactKind.Node, new NodeFact("node-a", IPAddress.Parse("192.0.2.10"), false, "0.1.0", 1500, "eth0", false, 77, Drained: true), FactCodec.Encode),
        Sample(FactKind.Participation, new ParticipationFact(new NetworkUid(UInt128.MaxValue), ObjectState.Failed, "no device"), FactCodec.Encode),
        Sample(FactKind.Report, new ReportFact([0, 7, uint.MaxValue]), FactCodec.Encode),
        Sample(FactKind.Participation, new ParticipationFact(new NetworkUid(0), ObjectState.Pending, null), FactCodec.Encode),
        Sample(FactKind.Nic, TestFacts.NicFact(1, 2, "web-01", 3, "10.88.0.2", 99) with { Netns = "/run/netns/web", Ifname = "eth0", Reason = "it waits" }, FactCodec.Encode),
        Sample(FactKind.Nic, TestFacts.NicFact(1, 2, "web-01", 3), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp with { Counter = 8 }, Full), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay()), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, null), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, Excluding), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("lan", new NetworkUid(5), Stamp, Stamp, Local) { Home = TestFacts.B }, FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("lan", new NetworkUid(5), Stamp, Stamp, null) { Home = TestFacts.B }, FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { Ports = OnHosts }), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { Ports = Older }), FactCodec.Encode),
        Sample(FactKind.Setting, new SettingFact(SettingFact.Encryption, "wireguard", Stamp), FactCodec.Encode),
        Sample(FactKind.Pool, new PoolFact(new NetworkUid(5), "prod", 14458, IPAddress.Parse("10.88.0.9"), 253, 7, 246), FactCodec.Encode),
        Sample(FactKind.Pool, new PoolFact(new NetworkUid(5), "prod", 14458, null, 253, 253, 0), FactCodec.Encode),
        Sample(FactKind.Lease, new LeaseFact(new AttachmentId(1), new NetworkUid(2), IPAddress.Parse("10.88.0.2"), TestFacts.Mac(1), TestFacts.B, "web-01", ulong.MaxValue), FactCodec.Encode),
        Sample(FactKind.Pool, new PoolFact(new NetworkUid(5), "prod", 14458, null, 253, 250, 0, Resting: 3), FactCodec.Encode),
        Sample(FactKind.Pool, new PoolFact(new NetworkUid(5), "prod", 14458, null, 253, 250, 0, Parked: 3), FactCodec.Encode),
        Sample(FactKind.Parked, new ParkedFact(new NetworkUid(5), IPAddress.Parse("10.88.0.254"), new NodeId(9), 77), FactCodec.Encode),
        Sample(FactKind.Lease, new LeaseFact(new AttachmentId(1), new NetworkUid(2), IPAddress.Parse("10.88.0.2"), TestFacts.Mac(1), TestFacts.B, "web-01", 9, Orphaned: true), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, Excluding with { Reuse = AddressReuse.Quarantine }), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { EmergencyReserve = 4 }), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { Isolated = true }), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { Prefix6 = IPAddress.IPv6Any }), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { Prefix6 = IPAddress.Parse("2001:db8:5:1::") }), FactCodec.Encode),
        Sample(FactKind.Nic, TestFacts.NicFact(1, 2, "web-01", 3, "10.88.0.2") with { HasIpv6 = true }, FactCodec.Encode),
        Sample(FactKind.Nic, TestFacts.NicFact(1, 2, "web-01", 3, "10.88.0.2") with { HasIpv6 = true, NeverUsedIpv6 = true }, FactCodec.Encode),
        Sample(FactKind.Nic, TestFacts.NicFact(1, 2, "web-01", 3, "10.88.0.2") with { PreparedFor = new MoveId(70) }, FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { Dhcp = true, Adoption = Adoption.Off }), FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { Nodes = new NodeSelection([new NodeId(1)], [new NodeId(2)]) }), FactCodec.Encode),
        Sample(FactKind.Node, new NodeFact("node-a", IPAddress.Parse("192.0.2.10"), false, "0.1.0", 1500, "eth0", true, 77, DivergedAt: 2048), FactCodec.Encode),
        Sample(FactKind.Nic, TestFacts.NicFact(1, 2, "web-01", 3) with { AllowSpoofing = true, Aliases = "web db", State = ObjectState.Prepared }, FactCodec.Encode),
        Sample(FactKind.Move, new MoveFact(new MoveId(9), Moving with { Address = IPAddress.Parse("10.88.0.2"), Netns = "/run/netns/web", Ifname = "eth0" }, 7, ulong.MaxValue, SourceKnows: true), FactCodec.Encode),
        Sample(FactKind.Nic, TestFacts.NicFact(1, 2, "gw", 3) with { Vlans = "10,20-29" }, FactCodec.Encode),
        Sample(FactKind.Nic, TestFacts.NicFact(1, 2, "copy", 3) with { InheritedGroups = ["db", "office"] }, FactCodec.Encode),
        Sample(FactKind.Nic, TestFacts.NicFact(1, 2, "pc", 3) with { Learnt = new(IPAddress.Any, IsLeased: true) }, FactCodec.Encode),
        Sample(FactKind.Move, new MoveFact(new MoveId(9), Moving with { Vlans = "10,20-29" }, 7), FactCodec.Encode),
        Sample(FactKind.Move, new MoveFact(new MoveId(9), Moving with { AllowSpoofing = true }, 7, 9, TargetKnows: true), FactCodec.Encode),
        Sample(FactKind.Vm, new VmFact(UInt128.MaxValue, "web-01", 64, long.MaxValue, 0, VmState.Failed, "the hypervisor ended", [new AttachmentId(3), new AttachmentId(1), new AttachmentId(2)], 1_800_000_000_000), FactCodec.Encode),
        Sample(FactKind.Vm, new VmFact(1, "web-01", 1, 1, 1, VmState.Running, null, [], 0) { DrainedFrom = TestFacts.C, UntilRestart = new VmSize(64, long.MaxValue) }, FactCodec.Encode),
        Sample(
            FactKind.Vm,
            TestFacts.VmFact(1, "web-01") with { Description = new string('ü', 150), Labels = new string('k', 512), Cover = VmCover.Complete },
            FactCodec.Encode),
        Sample(FactKind.Backup, new BackupFact("nightly", "web-01", "node-a") { Requested = DateTimeOffset.UnixEpoch.AddDays(1) }, FactCodec.Encode),
        Sample(
            FactKind.Backup,
            new BackupFact("nightly", "web-01", "node-a")
            {
                Made = DateTimeOffset.UnixEpoch.AddDays(2),
                Bytes = long.MaxValue,
                Count = 9,
                TotalBytes = 5,
                Failed = DateTimeOffset.UnixEpoch.AddDays(3),
                Failure = "the disk is full",
                Remedy = "df -h /mnt/backup",
            },
            FactCodec.Encode),
        Sample(FactKind.Admission, new AdmissionFact(TestFacts.C, 77, "node-c"), FactCodec.Encode),
        Sample(FactKind.Removal, new RemovalFact(TestFacts.C, "node-c"), FactCodec.Encode),
        Sample(FactKind.Node, new NodeFact("node-a", IPAddress.Parse("192.0.2.10"), false, "0.1.0", 1500, "eth0", false) { Wireguard = new WireguardEndpoint(Key, 51820) }, FactCodec.Encode),
        Sample(FactKind.Claim, new ClaimFact("secret", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { Encryption = Encryption.Wireguard }), FactCodec.Encode),
        Sample(FactKind.Mesh, new MeshFact(TestFacts.C, IPAddress.Parse("100.127.192.7")), FactCodec.Encode),
        Sample(FactKind.Node, new NodeFact("node-a", IPAddress.Parse("192.0.2.10"), false, "0.1.0", 1500, "eth0", false) { Level = int.MaxValue, AnswersInMesh = true }, FactCodec.Encode),
        Sample(FactKind.Protection, new ProtectionFact(9, "web-01", TestFacts.A, TestFacts.B, true, false) { ChangedIndex = 7 }, FactCodec.Encode),
        Sample(FactKind.Protection, new ProtectionFact(UInt128.MaxValue, "web-01", TestFacts.B, TestFacts.A, false, true) { ChangedIndex = ulong.MaxValue }, FactCodec.Encode),
        Sample(FactKind.LogLevel, new LogLevelFact(3), FactCodec.Encode),
        Sample(FactKind.Dissolved, new DissolvedFact(UInt128.MaxValue), FactCodec.Encode),
        Sample(
            FactKind.Node,
            new NodeFact("node-a", IPAddress.Parse("192.0.2.10"), false, "0.1.0", 1500, "eth0", true, Drained: true) { InMaintenance = true },
            FactCodec.Encode),
        Sample(FactKind.Image, new ImageFact("a.iso", new string('a', 64), 7, 1_800_000_000_000, 1 << 20, true), FactCodec.Encode),
        Sample(FactKind.Links, new LinksFact([new(IPNetwork.Parse("10.99.0.0/24"), true, true, 7, [new(2)])]), FactCodec.Encode),
        Sample(FactKind.Advertised, new AdvertisedFact(IsIsolated: false, IsLost: true), FactCodec.Encode),
        Sample(FactKind.ClusterAddress, new ClusterAddressFact(IPAddress.Parse("192.0.2.50"), 7, Holds: true, "it has no quorum"), FactCodec.Encode),
        Sample(FactKind.Step, new StepFact(7, StepReason.LanLost, DateTimeOffset.UnixEpoch.AddYears(56)), FactCodec.Encode),
        Sample(FactKind.HostBridge, new HostBridgeFact(IsMoving: true), FactCodec.Encode),
        Sample(FactKind.Processor, new ProcessorFact("AuthenticAMD", "EPYC-v3 Westmere-v1"), FactCodec.Encode),
        Sample(FactKind.Processor, new ProcessorFact("AuthenticAMD", "EPYC-v3 Westmere-v1", "avx2 ibpb"), FactCodec.Encode),
        Sample(FactKind.Drive, new DriveFact("the drive sda1 of /var/lib/kcore and /var/lib/kcore-vm does not answer"), FactCodec.Encode),
        Sample(FactKind.Finding, new FindingFact(19, "log", Severity.Failure, "the disk is full", "df"), FactCodec.Encode),
        Sample(
            FactKind.Finding,
            new FindingFact(0, "vms", Severity.Warning, "it has crashed", null) { Kind = "crashed", Object = "vm/a", Vms = "a", Nature = FindingNature.Event },
            FactCodec.Encode),
        Sample(FactKind.Floating, new FloatingFact(255, new NetworkUid(5), IPAddress.Parse("10.88.0.200"), new AttachmentId(1), 7), FactCodec.Encode),
    ];

    [Theory]
    [MemberData(nameof(Samples))]
    public void A_fact_is_read_as_it_was_written(int sample)
    {
        (FactKind kind, object fact, ReadOnlyMemory<byte> bytes) = All[sample];

        Assert.Equal(fact, Read(kind, bytes));
    }

    [Theory]
    [MemberData(nameof(Samples))]
    public void A_fact_cut_off_anywhere_is_not_read_and_does_not_throw(int sample)
    {
        (FactKind kind, _, ReadOnlyMemory<byte> bytes) = All[sample];

        Assert.All(Enumerable.Range(0, bytes.Length), length => Assert.Null(Read(kind, bytes[..length])));
    }

    [Theory]
    [MemberData(nameof(Samples))]
    public void Fields_of_a_newer_version_are_skipped(int sample)
    {
        (FactKind kind, object fact, ReadOnlyMemory<byte> bytes) = All[sample];

        // The map header of every fact is one byte: 0x80 plus the number of fields.
        var writer = new MessagePackWriter(new ArrayBufferWriter<byte>());
        writer.WriteRaw([(byte)(bytes.Span[0] + 2)]);
        writer.WriteRaw(bytes.Span[1..]);
        writer.WriteUInt64(200);
        writer.WriteMapHeader(1);
        writer.WriteString("nested");
        writer.WriteBinary([1, 2, 3]);
        writer.WriteUInt64(201);
        writer.WriteBoolean(true);

        Assert.Equal(fact, Read(kind, writer.Finish()));
    }

    [Fact]
    public void A_fact_is_read_as_no_other_kind_than_its_own()
    {
        CatalogEntry entry = TestFacts.Node(TestFacts.A);

        Assert.False(FactCodec.TryDecode<PoolFact>(entry, out _));
        Assert.Null(Read((FactKind)999, entry.Value));
    }

    [Fact]
    public void A_removed_fact_has_no_meaning()
    {
        ReadOnlyMemory<byte> value = TestFacts.Node(TestFacts.A).Value;

        Assert.False(FactCodec.TryDecode<NodeFact>(CatalogEntry.Create(TestFacts.A, FactKeys.Node, 2, (ushort)FactKind.Node, EntryFlags.Tombstone, value), out _));
    }

    [Theory]
    [InlineData(7)]
    [InlineData(31)]
    public void A_network_no_version_makes_is_not_read(int prefix) =>
        Assert.Null(Read(FactKind.Claim, FactCodec.Encode(new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { PrefixLength = prefix }))));

    [Fact]
    public void A_gateway_that_is_not_IPv4_is_not_read() =>
        Assert.Null(Read(FactKind.Claim, FactCodec.Encode(new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { Gateway = IPAddress.IPv6Loopback }))));

    [Theory]
    [InlineData("10.89.0.1", "10.89.0.2", "ranges of another subnet")]
    [InlineData("10.88.0.200", "10.88.1.2", "a range that leaves the subnet")]
    public void Exclusions_outside_the_subnet_are_not_read(string first, string last, string why) => Assert.True(
        Read(FactKind.Claim, FactCodec.Encode(new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, TestFacts.Overlay() with { Excluded = AddressRanges.Of([Range(first, last)]) }))) is null,
        why);

    [Fact]
    public void More_exclusions_than_a_pool_may_have_are_not_read()
    {
        NetworkSpec wide = TestFacts.Overlay(prefix: 16);
        ClaimFact Claim(string last) => new("prod", new NetworkUid(5), Stamp, Stamp, wide with { Excluded = AddressRanges.Of([Range("10.88.1.0", last)]) });

        Assert.NotNull(Read(FactKind.Claim, FactCodec.Encode(Claim("10.88.16.255"))));
        Assert.Null(Read(FactKind.Claim, FactCodec.Encode(Claim("10.88.17.0"))));
    }

    [Fact]
    public void Exclusions_in_another_spelling_than_the_one_are_not_read()
    {
        // A range of one address is encoded as 92 CE a b c d CE a b c d. The test swaps the last two ranges of the sample.
        byte[] bytes = FactCodec.Encode(new ClaimFact("prod", new NetworkUid(5), Stamp, Stamp, Excluding)).ToArray();
        byte[] second = [0x92, 0xCE, 10, 88, 0, 99, 0xCE, 10, 88, 0, 99];
        int at = bytes.AsSpan().IndexOf(second);
        byte[] third = bytes[(at + 11)..(at + 22)];
        third.CopyTo(bytes, at);
        second.CopyTo(bytes, at + 11);

        Assert.True(at > 0);
        Assert.Null(Read(FactKind.Claim, bytes));
    }

    private static AddressRange Range(string first, string last) => new(Ipv4.ToNumber(IPAddress.Parse(first)), Ipv4.ToNumber(IPAddress.Parse(last)));

    private static object? Read(FactKind kind, ReadOnlyMemory<byte> value)
    {
        CatalogEntry entry = TestFacts.Entry(TestFacts.A, "x", kind, value);
        return FactCodec.TryDecode(entry, out object? fact) ? fact : null;
    }

    private static (FactKind Kind, object Fact, ReadOnlyMemory<byte> Bytes) Sample<T>(FactKind kind, T fact, Func<T, ReadOnlyMemory<byte>> encode)
        where T : class => (kind, fact, encode(fact));
}
