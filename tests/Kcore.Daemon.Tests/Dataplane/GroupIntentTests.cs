using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Daemon.Findings;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>The sets that follow from groups, and the steps that write them.</summary>
public sealed class GroupIntentTests
{
    private static readonly DateTimeOffset _now = new(2026, 12, 1, 12, 3, 20, TimeSpan.Zero);
    private static readonly NetworkSpec _dualStack = Overlay() with { Prefix6 = IPAddress.Parse("fd00::") };

    [Fact]
    public void A_rule_needs_one_element_for_each_set_of_groups_and_not_for_each_guest()
    {
        GroupIntent groups = Of(Setting("db", ["db-*"], ["web:5432", "any:53/udp", "192.0.2.0/24:22"]), Setting("web", ["web-*"], null), Setting("ops", ["web-02"], null));

        Assert.Equal(["web"], groups.Sources.AsEnumerable());
        Assert.Equal(["10.88.0.11 : 1", "10.88.0.12 : 1"], Elements(groups.Shared, GroupFilter.Sources4));
        (string Set, string Element)[] nic = [.. groups.FilterOf(new("db-01"), [])!.Elements("tap-1")];
        Assert.Equal(["tap-1"], Elements(nic, GroupFilter.Filtered));
        Assert.Equal(["tap-1 . 0 . udp . 53", "tap-1 . 1 . tcp . 5432", "tap-1 . 1 . udp . 53"], Elements(nic, GroupFilter.Admitted));
        Assert.Equal(["tap-1 . tcp . 22 . 192.0.2.0/24"], Elements(nic, GroupFilter.Admitted4));
        Assert.Null(groups.FilterOf(new("web-01"), []));
    }

    [Theory]
    [InlineData("10.88.0.11", "fd00::a58:b")]
    [InlineData("10.88.0.8/29", "fd00::a58:8/125")]
    [InlineData("0.0.0.0/0", "fd00::a58:0/120")]
    [InlineData("192.0.2.0/24", null)]
    public void A_rule_for_IPv4_addresses_also_applies_to_the_IPv6_addresses_of_the_same_guests(string range, string? counterpart)
    {
        CatalogEntry db = Setting("db", ["db-*"], [$"{range}:22"], [$"{range}:443"]);
        GroupIntent groups = GroupIntent.Of(Snapshot([.. FactsOf(_dualStack), db]).View, A, IPAddress.Parse("192.0.2.10"), [new("db-01")]);
        (string Set, string Element)[] nic = [.. groups.FilterOf(new("db-01"), [])!.Elements("t")];

        string[] Expected(string before) => counterpart is null ? [] : [$"{before} . {counterpart}"];
        Assert.Equal(Expected("t . tcp . 22"), Elements(nic, GroupFilter.Admitted6));
        Assert.Equal(Expected("t . tcp . 443"), Elements(nic, OutgoingFilter.Reachable6));
        Assert.Equal(Expected("fd00::a58:e . tcp . 22"), Elements(groups.Shared, GroupFilter.Relayed6));

        // The filters of existing NICs are computed again when their network gets IPv6.
        Assert.False(groups.HasSameFilters(Of(db)));
    }

    [Fact]
    public void Of_a_routed_network_only_the_whole_subnet_has_a_counterpart()
    {
        var pods = new DualStack(IPNetwork.Parse("10.244.0.0/16"), IPNetwork.Parse("fd00::/64"), IsRouted: true);
        Assert.Equal(IPNetwork.Parse("fd00::10.244.0.0/112"), pods.CounterpartOf(IPNetwork.Parse("10.0.0.0/8")));
        Assert.Null(pods.CounterpartOf(IPNetwork.Parse("10.244.1.7/32")));
        Assert.Null(pods.CounterpartOf(IPNetwork.Parse("::/0")));
    }

    [Fact]
    public void A_refusal_by_IPv6_names_the_guest_until_a_rule_has_its_IPv4_address()
    {
        GroupTraffic traffic = new([], [new RefusedPackets("db-01", IPAddress.Parse("fd00::10.88.0.12"), "tcp", 22, 14, _now)]);
        string[] Refusals(string rule) =>
        [
            .. GroupReports.Of(Snapshot([.. FactsOf(_dualStack), Setting("db", ["db-*"], [rule])]), traffic)
                .Select(f => f.Text).Where(text => text.Contains("refused", StringComparison.Ordinal)),
        ];

        Assert.Equal(
            ["a connection from web-02 was refused at db-01, tcp 22: no rule of firewall group db allows it"], Refusals("10.88.0.11:22"));
        Assert.Empty(Refusals("10.88.0.12:22"));
    }

    [Fact]
    public void A_host_without_members_has_the_rules_for_addresses_of_the_guests_to_which_it_routes()
    {
        CatalogEntry[] groups =
        [
            Setting("web", ["web-*"], ["192.0.2.0/24:22", "db:80", "any:443"]), Setting("one", ["web-02"], ["192.0.2.7:22-23"]),
        ];
        Assert.Equal(
            ["10.88.0.11 . tcp . 22 . 192.0.2.0/24", "10.88.0.12 . tcp . 22 . 192.0.2.0/24", "10.88.0.12 . tcp . 23 . 192.0.2.7"],
            Elements(Of(groups).Shared, GroupFilter.Relayed4));

        // Hosts do not route to isolated networks, whose addresses other networks may have as well.
        CatalogSnapshot isolated = Snapshot([.. FactsOf(Overlay() with { Isolated = true }), .. groups]);
        Assert.Empty(Elements(GroupIntent.Of(isolated.View, A, IPAddress.Parse("192.0.2.10"), []).Shared, GroupFilter.Relayed4));
    }

    [Fact]
    public void Outgoing_rules_limit_the_members_and_leave_them_their_gateway()
    {
        GroupIntent groups = Of(Setting("app", ["db-*"], null, ["web:5432", "any:443", "192.0.2.0/24:53/udp", "10.88.0.0/24:53/udp"]), Setting("web", ["web-*"], null));
        NicFilter filter = groups.FilterOf(new("db-01"), [], IPAddress.Parse("10.88.0.1"), IPAddress.Parse("fd00::1"))!;
        (string Set, string Element)[] nic = [.. filter.Elements("t")];

        Assert.Null(filter.Admitted);
        Assert.Equal(["10.88.0.11 : 1", "10.88.0.12 : 1"], Elements(groups.Shared, GroupFilter.Sources4));
        Assert.Equal(["t"], Elements(nic, OutgoingFilter.Limited));
        Assert.Equal(["t . 0 . tcp . 443", "t . 1 . tcp . 443", "t . 1 . tcp . 5432"], Elements(nic, OutgoingFilter.Reachable));

        // The range of the network contains the gateway, and elements may not overlap.
        Assert.Equal(["t . tcp . 53 . 10.88.0.1", "t . udp . 53 . 10.88.0.0/24", "t . udp . 53 . 192.0.2.0/24"], Elements(nic, OutgoingFilter.Reachable4));
        Assert.Equal(["t . tcp . 53 . fd00::1", "t . udp . 53 . fd00::1"], Elements(nic, OutgoingFilter.Reachable6));

        // All sets of other hosts are as before.
        Assert.DoesNotContain(nic, e => e.Set == GroupFilter.Filtered);
        NftTables others = Tables(Filtered(Intents.Tap("db-01", 4)));
        Assert.DoesNotContain(others.Skeleton, l => l.Contains("limited", StringComparison.Ordinal) || l.Contains("chain bridge outgoing", StringComparison.Ordinal));
        NftTables own = Tables(Intents.With(Intents.Prod with { LocalNics = [Intents.Tap("db-01", 4) with { Filter = filter }] }) with { Groups = groups });
        Assert.Contains(own.Skeleton, l => l.StartsWith("chain bridge outgoing", StringComparison.Ordinal));
    }

    [Fact]
    public void A_container_accepts_only_what_hosts_forward_until_its_name_is_known()
    {
        const string Unnamed = AttachNicRequest.UnnamedPrefix + "12ab34cd";
        CatalogEntry all = Setting("all", ["*"], ["any:22"]), open = Setting("all", ["*"], null);
        NicFilter filter = Here(all).FilterOf(new(Unnamed), [PortRange.Of(6, 80, 80)])!;
        Assert.Empty(Elements(filter.Elements("t"), GroupFilter.Admitted));
        Assert.Equal(["t"], Elements(filter.Elements("t"), GroupFilter.Filtered));
        Assert.NotEmpty(Elements(Here(all).Shared, GroupFilter.Hosts));
        Assert.Null(Here(open).FilterOf(new(Unnamed), []));

        static GroupIntent Here(CatalogEntry group) =>
            GroupIntent.Of(Snapshot([.. Facts, group]).View, A, IPAddress.Parse("192.0.2.10"), [new(Unnamed)]);
    }

    [Fact]
    public void A_connection_that_no_outgoing_rule_allows_is_named_with_the_command_that_does()
    {
        CatalogSnapshot now = Snapshot([.. Facts, Setting("db", ["db-*"], null, ["any:443"]), Setting("web", ["web-*"], null)]);
        GroupTraffic traffic = new(
            [],
            [
                new RefusedPackets("db-01", IPAddress.Parse("10.88.0.12"), "tcp", 80, 14, _now) { IsOutgoing = true },
                new RefusedPackets("db-01", IPAddress.Parse("192.0.2.7"), "tcp", 443, 2, _now) { IsOutgoing = true },
            ]);

        Finding finding = Assert.Single(GroupReports.Of(now, traffic), f => f.Severity == Severity.Warning);
        Assert.Equal("the guest db-01 may not connect to web-02, tcp 80: no rule of firewall group db allows it", finding.Text);
        Assert.EndsWith("If it should: kctl set group db --outgoing web:80", finding.TextInCheck, StringComparison.Ordinal);
    }

    [Fact]
    public void A_guest_in_two_groups_has_the_rules_of_both_and_forwarded_ports_are_open_only_beside_an_older_node()
    {
        GroupIntent groups = Of(Setting("db", ["db-*"], ["web:5432"]), Setting("all", ["*"], ["ops:22"]), Setting("web", ["web-*"], null), Setting("ops", ["web-02"], null));

        Assert.Equal(["ops,web", "web"], groups.Sources.AsEnumerable());
        Assert.Equal(["t . 1 . tcp . 22", "t . 1 . tcp . 5432", "t . 2 . tcp . 5432"], Admitted(groups));
        Assert.Equal(
            ["t . 0 . tcp . 80", "t . 1 . tcp . 22", "t . 1 . tcp . 5432", "t . 1 . tcp . 80", "t . 2 . tcp . 5432", "t . 2 . tcp . 80"],
            Admitted(groups with { OpensForwardedPorts = true }));

        static IEnumerable<string> Admitted(GroupIntent of) =>
            Elements(of.FilterOf(new("db-01"), [PortRange.Of(6, 80, 80)])!.Elements("t"), GroupFilter.Admitted);
    }

    [Fact]
    public void A_copy_has_the_limits_of_an_inherited_group_but_no_exemption_of_its_members()
    {
        GroupedNic copy = new("copy") { Inherited = ["db"] }, member = new("db-01");
        CatalogSnapshot now = Snapshot([.. Facts, Setting("db", ["db-*"], ["any:5432"], ["192.0.2.50:2049", "host:22"])]);
        GroupIntent groups = GroupIntent.Of(now.View, A, IPAddress.Parse("192.0.2.10"), [copy]);
        NicFilter ofCopy = groups.FilterOf(copy, [])!, ofMember = groups.FilterOf(member, [])!;

        Assert.Equal(ofMember.Admitted!.Value.AsEnumerable(), ofCopy.Admitted!.Value);
        Assert.Equal(ofMember.Outgoing!.Value.AsEnumerable(), ofCopy.Outgoing!.Value);
        Assert.Equal((2, 0), (ofMember.Exemptions.Count, ofCopy.Exemptions.Count));
        Assert.Null(groups.FilterOf(new("copy"), []));
    }

    [Fact]
    public void Ranges_of_addresses_and_ports_never_overlap_because_nft_refuses_that()
    {
        NicFilter filter = Of(Setting("db", ["db-*"], ["10.0.0.0/8:20-30", "10.1.0.0/16:25-40", "10.1.2.0/24", "any:80", "any:70-90"]))
            .FilterOf(new("db-01"), [])!;

        Assert.Equal(["t . 0 . tcp . 70-90"], Elements(filter.Elements("t"), GroupFilter.Admitted));
        Assert.Equal(
            [
                "t . 0-5 . 0-65535 . 10.1.2.0/24", "t . 7-255 . 0-65535 . 10.1.2.0/24", "t . tcp . 0-19 . 10.1.2.0/24", "t . tcp . 20-30 . 10.0.0.0/8", "t . tcp . 31-40 . 10.1.0.0/16",
                "t . tcp . 41-65535 . 10.1.2.0/24",
            ],
            Elements(filter.Elements("t"), GroupFilter.Admitted4));
    }

    [Fact]
    public void Only_running_members_have_the_name_of_their_group()
    {
        GroupIntent groups = Of([Setting("web", ["web-*"], null), Vm(B, VmFact(70, "web-02", VmState.Stopped, 2))]);

        Assert.Equal([("web", IPAddress.Parse("10.88.0.11"))], groups.Names.AsEnumerable());
        Assert.Empty(groups.Shared);
    }

    [Fact]
    public void Hosts_without_groups_have_none_of_the_sets_and_chains()
    {
        NftTables without = Tables(Intents.With(Intents.Prod)), with = Tables(Filtered(Intents.Tap("db-01", 4)));

        Assert.DoesNotContain(without.Skeleton, l => l.Contains("filtered", StringComparison.Ordinal) || l.Contains("chain bridge groups", StringComparison.Ordinal));
        Assert.DoesNotContain("meta mark", NftText.Render(without), StringComparison.Ordinal);
        Assert.Contains(with.Skeleton, l => l.StartsWith("chain bridge groups", StringComparison.Ordinal));
        Assert.Equal(["tap-00000004"], with.Elements[GroupFilter.Filtered]);
    }

    [Fact]
    public void A_port_is_closed_before_it_exists_and_until_it_is_gone()
    {
        ModelKernel kernel = new();
        DataplaneIntent none = Intents.With(Intents.Prod), db = Filtered(Intents.Tap("db-01", 4), ["any:443"]);
        Apply(kernel, none);
        AssertClosed(kernel, db);
        AssertClosed(kernel, none);
        Assert.DoesNotContain(GroupFilter.Filtered, kernel.State.Nft!.Elements.Keys);
        AssertClosed(kernel, db);
        AssertClosed(kernel, Filtered(Intents.Tap("db-02", 5), ["any:443"]));

        // An incomplete catalog must not open a port either.
        DataplaneIntent unknown = none with { Self = none.Self with { DeletionsHeldBack = "no peer yet" } };
        AssertClosed(kernel, unknown);
        Assert.Equal(["tap-00000005"], kernel.State.Nft!.Elements[GroupFilter.Filtered]);
    }

    [Fact]
    public void A_conflict_with_the_host_does_not_lock_out_hosts_and_groups()
    {
        DataplaneIntent db = Filtered(Intents.Tap("db-01", 4));
        ModelKernel kernel = new() { Host = HostReach.Nothing with { Subnets = [("eth1", IPNetwork.Parse("10.88.0.0/24"))] } };
        Apply(kernel, db);

        Assert.NotEmpty(kernel.State.Nft!.Elements[GroupFilter.Hosts]);
        Assert.Equal<string>([.. Tables(db).Elements[GroupFilter.Hosts]], [.. kernel.State.Nft!.Elements[GroupFilter.Hosts]]);
    }

    [Fact]
    public void A_port_stays_closed_while_its_network_is_refused_or_its_uplink_is_gone()
    {
        GroupIntent groups = Of(Setting("db", ["db-*"], ["any:5432"]));
        LocalNicIntent nic = Intents.Tap("db-01", 8) with { Address = null, Filter = groups.FilterOf(new("db-01"), []) };
        LocalNetworkIntent office = Intents.Office with { LocalNics = [nic] };
        DataplaneIntent intent = Intents.With() with { Locals = [office], Groups = groups };
        ModelKernel kernel = new();
        Apply(kernel, intent);
        AssertRules();

        Apply(kernel, intent with { Locals = [office with { Conflict = "eth1 is the management interface" }] });
        AssertRules();

        Apply(kernel, intent);
        kernel.Foreign.RemoveAll(f => f.Name == "eth1");
        Apply(kernel, intent);
        AssertRules();

        void AssertRules()
        {
            Assert.Contains(nic.Device, kernel.Links);
            Assert.Equal([nic.Device], kernel.State.Nft!.Elements[GroupFilter.Filtered]);
            Assert.Equal([$"{nic.Device} . 0 . tcp . 5432"], kernel.State.Nft!.Elements[GroupFilter.Admitted]);
        }
    }

    [Fact]
    public void What_was_refused_is_named_with_the_command_that_allows_it()
    {
        CatalogSnapshot now = Snapshot([.. Facts, Setting("db", ["db-*"], ["web:5432"]), Setting("web", ["web-*"], null)]);
        GroupTraffic traffic = new([], [new RefusedPackets("db-01", IPAddress.Parse("10.88.0.12"), "tcp", 22, 14, _now), new RefusedPackets("db-01", IPAddress.Parse("192.0.2.7"), "udp", 53, 2, _now)]);

        Assert.Equal(
            [
                ("a connection from web-02 was refused at db-01, tcp 22: no rule of firewall group db allows it",
                    "kctl set group db --allow web:22"),
                ("a connection from 192.0.2.7 was refused at db-01, udp 53: no rule of firewall group db allows it",
                    "kctl set group db --allow 192.0.2.7:53/udp"),
            ],
            GroupReports.Of(now, traffic).Where(f => f.Text.Contains("refused", StringComparison.Ordinal)).Select(f => (f.Text, f.TextInCheck.Split("If it should: ")[1])));

        // The counters stay for an hour, but a rule that was added meanwhile allows the connections.
        now = Snapshot([.. Facts, Setting("db", ["db-*"], ["web:20-30", "192.0.2.0/24"]), Setting("web", ["web-*"], null)]);
        Assert.DoesNotContain(GroupReports.Of(now, traffic), f => f.Text.Contains("refused", StringComparison.Ordinal));
    }

    [Fact]
    public void Counters_are_summed_by_rule()
    {
        GroupIntent groups = Of(Setting("db", ["db-*"], ["web:5432", "any:53/udp"]), Setting("web", ["web-*"], null));
        LocalNicIntent nic = Intents.Tap("db-01", 4);
        LocalNicIntent filtered = nic with { Filter = groups.FilterOf(new("db-01"), []) };
        DataplaneIntent intent = Intents.With(Intents.Prod with { LocalNics = [filtered] }) with { Groups = groups };
        NftTables tables = Tables(intent);
        tables = tables with
        {
            Counts = new Dictionary<(string, string), FrameCount>
            {
                [(GroupFilter.Admitted, $"{nic.Device} . 1 . tcp . 5432")] = new(3, 180),
                [(GroupFilter.Admitted, $"{nic.Device} . 0 . udp . 53")] = new(4, 180),
                [(GroupFilter.Admitted, $"{nic.Device} . 1 . udp . 53")] = new(5, 180),
                [(GroupFilter.Refused4, $"{nic.Device} . 10.88.0.13 . tcp . 22")] = new(14, 840) { Expires = TimeSpan.FromMinutes(50) },
            }.ToImmutableDictionary(),
        };

        var traffic = GroupTraffic.Of(intent, tables, _now);
        Assert.Equal([new AdmittedPackets("db", "web:5432", 3), new AdmittedPackets("db", "any:53/udp", 9)], traffic.Admitted.AsEnumerable());
        Assert.Equal([new RefusedPackets("db-01", IPAddress.Parse("10.88.0.13"), "tcp", 22, 14, _now.AddMinutes(-10).AddSeconds(-20))], traffic.Refused.AsEnumerable());
    }

    private static CatalogEntry[] Facts => FactsOf(Overlay());

    private static CatalogEntry[] FactsOf(NetworkSpec network) =>
    [
        Node(A), Node(B), Claim(Created(A, "prod", 1, 1, network)),
        Nic(B, NicFact(1, 1, "web-01", 1, "10.88.0.11")), Nic(B, NicFact(2, 1, "web-02", 2, "10.88.0.12")), Nic(A, NicFact(4, 1, "db-01", 4, "10.88.0.14")),
    ];

    private static CatalogEntry Setting(string name, ImmutableArray<string> members, ImmutableArray<string>? allow, ImmutableArray<string>? outgoing = null) =>
        Catalog.TestFacts.Setting(A, Group.Of(new CreateGroupRequest { Name = name, Members = members, Allow = allow, Outgoing = outgoing }).Text, 5, Group.SettingOf(name));

    private static GroupIntent Of(params CatalogEntry[] groups) =>
        GroupIntent.Of(Snapshot([.. Facts, .. groups]).View, A, IPAddress.Parse("192.0.2.10"), [new("db-01")]);

    private static string[] Elements(IEnumerable<(string Set, string Element)> all, string set) => [.. all.Where(e => e.Set == set).Select(e => e.Element).Order(StringComparer.Ordinal)];

    private static DataplaneIntent Filtered(LocalNicIntent nic, ImmutableArray<string>? outgoing = null)
    {
        GroupIntent groups = Of(Setting("db", ["db-*"], ["any:5432"], outgoing));
        LocalNicIntent filtered = nic with { Filter = groups.FilterOf(nic.Grouped, []) };
        return Intents.With(Intents.Prod with { LocalNics = [.. Intents.Prod.LocalNics, filtered] }) with { Groups = groups };
    }

    private static NftTables Tables(DataplaneIntent intent) => DesiredStateBuilder.From(intent).State.Nft!;

    private static void Apply(ModelKernel kernel, DataplaneIntent intent)
    {
        DesiredState desired = DesiredStateBuilder.From(intent);
        foreach (DataplaneStep step in Planner.Plan(desired, kernel.Observe(desired)).Steps)
        {
            kernel.Apply(step);
        }
    }

    /// <summary>Applies an intent, and checks after each step that no port of a database is open.</summary>
    private static void AssertClosed(ModelKernel kernel, DataplaneIntent intent)
    {
        DesiredState desired = DesiredStateBuilder.From(intent);
        DataplanePlan plan = Planner.Plan(desired, kernel.Observe(desired));
        foreach (DataplaneStep step in plan.Steps)
        {
            kernel.Apply(step);
            Assert.All(
                kernel.State.Links.Select(l => l.Name).Where(n => n is "tap-00000004" or "tap-00000005"),
                port => Assert.All(
                    [GroupFilter.Filtered, OutgoingFilter.Limited], set => Assert.Contains(port, kernel.State.Nft!.Elements.GetValueOrDefault(set) ?? [])));
        }

        Assert.Empty(Planner.Plan(desired, kernel.Observe(desired)).Steps);
    }
}
