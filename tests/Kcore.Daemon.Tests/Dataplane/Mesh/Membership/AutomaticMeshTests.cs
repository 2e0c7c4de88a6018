using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Daemon.Findings;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Mesh.Membership;

/// <summary>Node A is in a LAN, and node B has a public address. Both have an unencrypted network, unless a test varies that.</summary>
public sealed class AutomaticMeshTests
{
    private const ushort Port = 51820;

    private static readonly NodeFact Private = NodeAt("node-a", "10.0.1.2"), Public = NodeAt("node-b", "203.0.113.20");
    private static readonly NetworkSpec Routed = Overlay("10.244.255.254", 16) with { NodePrefix = 24 };
    private static readonly AttachmentSet NoNics = new(ImmutableSortedDictionary<AttachmentId, AttachmentRecord>.Empty);

    [Fact]
    public void A_network_in_use_gets_the_mesh_after_a_calm_time()
    {
        Scene[] scenes = [new(), new() { Spec = Routed }, new() { Spec = Routed with { Encryption = Encryption.Wireguard } }];
        Assert.All(scenes, scene =>
        {
            Assert.False(Switches(scene, AutomaticMesh.Calm / 2));
            Assert.True(Switches(scene, AutomaticMesh.Calm));
            Assert.Equal(FindingNature.Note, FindingOf(scene)?.Nature);
        });
    }

    [Fact]
    public void A_node_that_waits_for_the_network_ends_the_delay() => Assert.True(Switches(new Scene { Reporting = [A] }, TimeSpan.Zero));

    [Fact]
    public void A_choice_a_private_path_or_a_single_node_needs_no_mesh() => Assert.All(
        [
            new Scene { Spec = Overlay() with { IsClearTextChosen = true } },
            new Scene { Spec = Overlay() with { Encryption = Encryption.Wireguard } },
            new Scene { Spec = Overlay() with { Nodes = NodeSelection.OnlyOn(A) } },
            new Scene { More = [Setting(A, "none", 2)] },
            new Scene { Second = Public with { Exposure = new Exposure([], TrustsAdvertised: true) } },
            new Scene { Second = Public with { VxlanDisabled = true, IsWitness = true } },
            new Scene { Second = NodeAt("node-b", "10.0.1.3") },
            new Scene { First = NodeAt("node-a", "203.0.113.10"), Status = MemberStatus.Left },
        ],
        scene =>
        {
            Assert.False(Switches(scene, AutomaticMesh.Calm));
            Assert.Null(FindingOf(scene));
            Assert.Empty(MeshNeed.WaitingOn(A, (scene with { Reporting = [] }).Catalog));
        });

    [Fact]
    public void A_rolling_upgrade_delays_the_switch_without_a_failure()
    {
        var scene = new Scene { Second = Public with { Level = (int)KcoreRelease.Version040 }, Reporting = [] };

        Assert.False(Switches(scene, AutomaticMesh.Calm));
        Assert.Equal((Severity.Warning, "kctl set cluster --mesh on"), (FindingOf(scene)?.Severity, FindingOf(scene)?.Next?.Command));
        Assert.Equal(Severity.Warning, FindingOf(scene with { Status = MemberStatus.Dead })?.Severity);
    }

    [Fact]
    public void An_obstacle_is_a_failure_with_its_cause_and_a_failed_switch_is_not_repeated()
    {
        CatalogEntry inRange = Claim(Local(A, "lab", A, 2, uid: 2, Overlay("198.18.3.1") with { Type = NetworkType.Nat }));
        var forwarding = new PortRules([new PublishRule(TransportProtocol.Udp, Port, "vpn", Port)]);
        (Scene Scene, string Cause, string Next)[] cases =
        [
            (new() { Status = MemberStatus.Dead }, "node node-b is down", "kctl describe node node-b"),
            (new() { More = [inRange], Mesh = new(MeshMode.Off) { IsRangeFixed = true } }, "network 'lab' has", "kctl set cluster"),
            (new() { Spec = Overlay() with { Ports = forwarding } }, "51820/udp is forwarded", "kctl describe network prod"),
            (new() { Mesh = new(MeshMode.Off, Failure: "no path") }, "undone: no path", "kctl set cluster --mesh on"),
        ];
        Assert.True(Switches(new() { More = [inRange] }, AutomaticMesh.Calm));
        Assert.All(cases, expected =>
        {
            Finding finding = FindingOf(expected.Scene)!;

            Assert.False(Switches(expected.Scene, TimeSpan.FromDays(1)));
            Assert.Equal(Severity.Failure, finding.Severity);
            Assert.Contains(expected.Cause, finding.Text, StringComparison.Ordinal);
            Assert.StartsWith(expected.Next, finding.Next?.Command, StringComparison.Ordinal);
        });
    }

    [Fact]
    public void The_need_outlasts_the_switch_so_that_the_mesh_stays_on()
    {
        NodeFact inMesh = Public with { Vtep = IPAddress.Parse("198.18.0.2"), AddressBesideMesh = Public.Vtep };
        var scene = new Scene { Second = inMesh, Mesh = new(MeshMode.On) };

        Assert.Single(MeshNeed.All(scene.Catalog));
        Assert.Null(FindingOf(scene));
        Assert.False(Switches(scene, AutomaticMesh.Calm));
        Assert.False(Switches(scene with { Mesh = new(MeshMode.Entering) }, AutomaticMesh.Calm));
    }

    [Theory]
    [InlineData("Off", false)]
    [InlineData("Preparing", false)]
    [InlineData("Entering", false)]
    [InlineData("On", true)]
    public void A_node_sets_a_new_network_up_only_when_the_mesh_is_on(string mode, bool isSetUp)
    {
        var scene = new Scene { Reporting = [], Mesh = new(Enum.Parse<MeshMode>(mode)) };

        Assert.Equal(isSetUp, IntentOf(scene).Overlays.Any());
        Assert.Equal(isSetUp, IntentOf(scene with { Spec = Routed }).Routed.Any());
    }

    [Fact]
    public void A_node_keeps_its_network_but_sends_nothing_to_a_node_that_has_joined()
    {
        Assert.Single(Assert.Single(IntentOf(new Scene()).Overlays).Peers);
        Assert.Empty(Assert.Single(IntentOf(new Scene { Reporting = [A] }).Overlays).Peers);
    }

    /// <summary>A report would count as proof that the node has had the network before.</summary>
    [Fact]
    public void A_node_that_has_joined_waits_and_reports_nothing_before_its_own_fact_is_published()
    {
        var scene = new Scene { First = null, Reporting = [B] };
        IEnumerable<LocalWrite> writes =
            OwnFacts.Difference(Self, Host, scene.Catalog, NoNics, ReconcileStatus.None, NoRefusals, votes: false, store: 0);

        Assert.Empty(IntentOf(scene).Overlays);
        Assert.Equal([FactKeys.Node], writes.Where(write => !write.Value.IsEmpty).Select(write => write.Key));
    }

    private static LocalNode Self => new(A, "node-a", false, "0.5.0");

    private static Underlay Host => new(new AdvertisedAddress.Chosen(Private.Vtep, "eth0", "a test"), 1500);

    private static NodeFact NodeAt(string name, string address) =>
        new(name, IPAddress.Parse(address), false, "0.5.0", 1500, "eth0", false) { Level = FeatureLevel.Current };

    private static bool Switches(Scene scene, TimeSpan after) =>
        AutomaticMesh.IsPossible(scene.Catalog, Port) && AutomaticMesh.Due(scene.Catalog, after) is not null;

    private static Finding? FindingOf(Scene scene) => AutomaticMesh.FindingOf(scene.Catalog, Port);

    private static DataplaneIntent IntentOf(Scene scene) => IntentBuilder.Build(Self, Host, null, scene.Catalog, NoNics, null);

    private sealed record Scene
    {
        public NetworkSpec Spec { get; init; } = Overlay();

        public NodeFact? First { get; init; } = Private;

        public NodeFact Second { get; init; } = Public;

        /// <summary>The status of node B.</summary>
        public MemberStatus Status { get; init; } = MemberStatus.Alive;

        /// <summary>The nodes that have reported on the network.</summary>
        public NodeId[] Reporting { get; init; } = [A, B];

        public MeshSetting Mesh { get; init; } = new(MeshMode.Off);

        public CatalogEntry[] More { get; init; } = [];

        public CatalogSnapshot Catalog
        {
            get
            {
                CatalogEntry[] entries =
                [
                    .. First is null ? [] : (CatalogEntry[])[EntryOf(A, First)],
                    EntryOf(B, Second),
                    Claim(Created(B, "prod", 1, uid: 1, Spec)),
                    Setting(B, Mesh.Value, 3, MeshSetting.NameFor(7)),
                    .. Reporting.Select(node => Participation(node, 1)),
                    .. More,
                ];
                Member[] members = [MemberAt(A, First ?? Private, MemberStatus.Alive), MemberAt(B, Second, Status)];
                return Snapshot(entries, members) with { ClusterId = 7 };
            }
        }

        private static CatalogEntry EntryOf(NodeId node, NodeFact fact) =>
            Entry(node, FactKeys.Node, FactKind.Node, FactCodec.Encode(fact));

        private static Member MemberAt(NodeId node, NodeFact fact, MemberStatus status) =>
            Member(node, status) with { Endpoint = new IPEndPoint(fact.Vtep, 7946) };
    }
}
