using System.Collections.Immutable;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Changes that are planned without the rest of the state.</summary>
public sealed class PartialChangeTests
{
    // The intents of unchanged NICs stay the same objects, as in the daemon.
    private static readonly OverlayIntent _prod = Intents.Prod, _second = Second;

    [Trait("Category", "long")]
    [Fact]
    public void Changed_NICs_alone_lead_to_the_same_state_as_a_comparison_of_everything()
    {
        int alone = 0, remote = 0;
        for (int seed = 0; seed < 600; seed++)
        {
            Random random = new(seed);
            DataplaneIntent intent = Intents.With(Intents.Prod with { LocalNics = RandomNics(random) }, Second with { LocalNics = [Second.LocalNics[0]] }) with { Locals = [Intents.Lan], Transit = Intents.Transit(1, 2, 3) };
            DesiredState desired = DesiredStateBuilder.From(intent);
            ModelKernel kernel = new();
            Apply(kernel, Planner.Plan(desired, kernel.Observe(desired)));
            for (int round = 0; round < 4; round++)
            {
                OverlayIntent prod = intent.Overlays[0];
                prod = random.Next(3) > 0 ? prod with { LocalNics = RandomNics(random) } : prod;
                prod = random.Next(2) > 0 ? prod with { RemoteNics = RandomRemoteNics(random) } : prod;
                DataplaneIntent next = intent with { Overlays = [prod, intent.Overlays[1]] };
                DesiredState wanted = DesiredStateBuilder.From(next, desired);
                if (PartialChange.Between(desired, wanted) is { } change)
                {
                    alone++;
                    remote += change.Remote.IsEmpty ? 0 : 1;
                    change.Remote.ToList().ForEach(kernel.Apply);
                    DesiredState nics = change.Wanted(wanted);
                    ApplyElements(kernel, change);
                    Apply(kernel, Planner.Plan(nics, Part(kernel.Observe(nics), change, change.OldParts)));
                    Assert.True(Planner.Plan(nics, Part(kernel.Observe(nics), change, change.Parts)).IsEmpty, $"seed {seed}, {round}");
                }

                DataplanePlan rest = Planner.Plan(wanted, kernel.Observe(wanted));
                Assert.True(
                    rest.IsEmpty || PartialChange.Between(desired, wanted) is null,
                    $"seed {seed}, round {round}: {PlanRenderer.Text(rest)}");
                Apply(kernel, rest);
                (intent, desired) = (next, wanted);
            }
        }

        Assert.InRange(alone, 200, 2400);
        Assert.InRange(remote, 50, 2400);
    }

    [Fact]
    public void Every_other_difference_needs_a_complete_comparison()
    {
        DataplaneIntent intent = Intents.With(Intents.Prod, Second);
        Assert.Null(Between(intent, intent with { Self = intent.Self with { UnderlayMtu = 9000 } }));
        Assert.Null(Between(intent, intent with { Self = intent.Self with { DeletionsHeldBack = "a test" } }));
        Assert.Null(Between(intent, intent with { Overlays = [Intents.Prod] }));

        // The MAC is that of a NIC on another node, so the entry for that node is wrong now.
        Assert.Null(Between(intent, intent with { Overlays = [Intents.Prod with { LocalNics = [Intents.Tap("web-03", 2)] }, Second] }));
        Assert.NotNull(Between(intent, intent with { Overlays = [Intents.Prod with { LocalNics = [Intents.Tap("web-03", 3)] }, Second] }));

        // A NIC of another node can move to a third one, but not to this one.
        Assert.NotNull(
            Between(intent, intent with { Overlays = [Intents.Prod with { RemoteNics = [Intents.Remote("web-02", 2, 3)] }, Second] }));
        Assert.Null(Between(intent, intent with { Overlays = [Intents.Prod with { RemoteNics = [], LocalNics = [Intents.Tap("web-02", 2)] }, Second] }));
        Assert.NotNull(Between(intent, intent with { Overlays = [Intents.Prod with { RemoteNics = [] }, Second] }));

        // A new request for the same state reads everything again.
        Assert.Null(Between(intent, intent));
    }

    [Theory]
    [InlineData(10)]
    [InlineData(200)]
    public void A_node_that_comes_or_goes_changes_only_its_own_entries(int nodes)
    {
        DesiredState before = DesiredStateBuilder.From(WithNodes(nodes));
        DesiredState after = DesiredStateBuilder.From(WithNodes(nodes + 1), before);
        ModelKernel kernel = new();
        Apply(kernel, Planner.Plan(before, kernel.Observe(before)));
        foreach ((DesiredState from, DesiredState to) in new[] { (before, after), (after, DesiredStateBuilder.From(WithNodes(nodes), after)) })
        {
            PartialChange change = Assert.IsType<PartialChange>(PartialChange.Between(from, to));

            // A flood entry in each overlay, and the MAC and the neighbour in the transit network.
            Assert.Equal(4, change.Remote.Length);
            Assert.Empty(change.Devices);
            Assert.Equal([("inet vteps4", Intents.Vtep(nodes + 1).ToString())], ApplyElements(kernel, change).Both);
            change.Remote.ToList().ForEach(kernel.Apply);
            Assert.True(Planner.Plan(to, kernel.Observe(to)).IsEmpty);
        }

        static DataplaneIntent WithNodes(int last)
        {
            int[] others = [.. Enumerable.Range(2, last - 1)];
            ImmutableArray<PeerIntent> peers = [.. others.Select(LabNode.Peer)];
            return Intents.With(_prod with { Peers = peers }, _second with { Peers = peers }) with
            {
                VtepMembers = [.. others.Select(Intents.Vtep)],
                Transit = Intents.Transit(150, others),
            };
        }
    }

    [Fact]
    public void Without_tunnels_another_node_changes_nothing()
    {
        DataplaneIntent intent = Intents.With() with { Locals = [Intents.Office] };

        Assert.True(Between(intent, intent with { VtepMembers = [Intents.Vtep(9)] }) is { IsEmpty: true, NeedsOtherPackets: true });
    }

    [Fact]
    public void Other_members_of_groups_change_only_their_elements()
    {
        DataplaneIntent intent = Intents.With(Intents.Prod);
        (string, string)[] members = [.. Enumerable.Range(2, 6).Select(host => (GroupFilter.Sources4, $"10.9.0.{host} : 1"))];
        (string, string) moved = (GroupFilter.Sources4, "10.9.0.5 : 2"), joined = (GroupFilter.Sources6, "fd00::9 : 1");

        PartialChange? change = Between(With(members), With([members[0], members[2], moved, members[4], joined, members[5]]));

        Assert.NotNull(change);
        Assert.Empty(change.Devices);
        Assert.Equal([members[1], members[3]], change.Elements.Single.Gone.ToArray());
        Assert.Equal([moved, joined], change.Elements.Single.New.ToArray());
        Assert.Empty(change.Elements.Sets);

        DataplaneIntent With((string, string)[] elements) => intent with { Groups = new GroupIntent { Shared = [.. elements] } };
    }

    [Fact]
    public void New_overlays_and_other_rules_lead_to_the_same_objects_and_tables_as_a_new_computation()
    {
        int partial = 0;
        for (int seed = 0; seed < 60; seed++)
        {
            Random random = new(seed);
            DataplaneIntent intent = Intents.With(_prod) with { Transit = Intents.Transit(1, 2, 3), Locals = [Intents.Lan] };
            DesiredState before = DesiredStateBuilder.From(intent);
            for (int round = 0; round < 6; round++)
            {
                intent = Changed(intent, random);
                DesiredState now = DesiredStateBuilder.From(intent, before), anew = DesiredStateBuilder.From(intent);
                Assert.Equal(anew.Parts, now.Parts, (a, b) => a.HasSameObjects(b));
                if (PartialChange.Between(before, now)?.Elements.In(TablesOf(before)) is { } elements)
                {
                    partial++;
                    Assert.Equal(TablesOf(anew).Skeleton.ToArray(), TablesOf(before).Skeleton.ToArray());
                    Assert.Equal(TablesOf(anew).Except(TablesOf(before)).Order(), elements.New.Order());
                    Assert.Equal(TablesOf(before).Except(TablesOf(anew)).Order(), elements.Gone.Order());
                }

                before = now;
            }
        }

        Assert.InRange(partial, 60, 300);

        static NftTables TablesOf(DesiredState state) => state.NftWithout(ImmutableHashSet<string>.Empty)!;
    }

    /// <summary>Adds an overlay whose subnet or VNI others may have, and replaces rules whose ranges may contain each other.</summary>
    private static DataplaneIntent Changed(DataplaneIntent intent, Random random)
    {
        OverlayIntent added = Intents.Numbered(random.Next(40)) with
        {
            Vni = (uint)random.Next(14_440, 14_480),
            PrefixLength = random.Next(3) == 0 ? 19 : 24,
            OutboundNat = random.Next(2) == 0,
            Isolated = random.Next(6) == 0,
        };
        LocalNicIntent nic = Intents.Tap("web-01", 1) with { Filter = random.Next(8) == 0 ? null : new NicFilter([Rule(), Rule()]) };
        return intent with
        {
            Overlays = [.. intent.Overlays.Select(o => o.Name == "prod" ? o with { LocalNics = [nic] } : o).UnionBy([added], o => o.Name)],
            Groups = new() { Shared = [(GroupFilter.Hosts, "10.9.0.1"), (GroupFilter.Hosts, $"10.{random.Next(8, 10)}.0.0/16")] },
        };

        Admission Rule() => Intents.Allow(random.Next(80, 82), $"10.0.0.0/{random.Next(8, 11)}");
    }

    private static OverlayIntent Second => Intents.Prod with
    {
        Name = "test",
        Vni = 14459,
        Bridge = "kbr-test",
        VxlanDevice = "vxlan14459",
        Gateway = new([10, 89, 0, 1]),
        RemoteNics = [],
        LocalNics = [Intents.Tap("db-01", 50) with { Gateway = new([10, 89, 0, 1]), Address = new([10, 89, 0, 50]) }],
    };

    private static PartialChange? Between(DataplaneIntent before, DataplaneIntent after)
    {
        DesiredState desired = DesiredStateBuilder.From(before);
        return PartialChange.Between(desired, DesiredStateBuilder.From(after, desired));
    }

    private static ImmutableArray<LocalNicIntent> RandomNics(Random random) =>
    [
        .. Enumerable.Range(3, 7).Where(_ => random.Next(2) == 0).Select(host => random.Next(4) switch
        {
            0 => Intents.Netns($"vm{host}", host, $"/run/netns/g{host}"),
            1 => Intents.Tap($"vm{host}", host) with { AllowSpoofing = true },
            2 => Intents.Tap($"vm{host}", host) with { Address = Intents.Guest(random.Next(2, 12)) },
            _ => Intents.Tap($"vm{host}", host),
        }),
    ];

    /// <summary>Some have the MAC or the address of another NIC, as after a partition.</summary>
    private static RemoteNicTable RandomRemoteNics(Random random) =>
    [
        .. Enumerable.Range(9, 5).Where(host => random.Next(host == 9 ? 8 : 2) == 0).Select(host => Intents.Remote($"far{host}", host, random.Next(8) == 0 ? 3 : 2))
            .Select(nic => random.Next(8) == 0 ? nic with { Address = Intents.Guest(random.Next(8, 14)) } : nic),
    ];

    private static Difference<(string Set, string Element)> ApplyElements(ModelKernel kernel, PartialChange change)
    {
        NftTables tables = kernel.State.Nft!;
        Difference<(string, string)> elements = Assert.NotNull(change.Elements.In(tables));
        kernel.Apply(new DataplaneStep.ReplaceNft(tables.With(elements.Gone, elements.New), tables, new Origin("", null, "a test")));
        return elements;
    }

    private static void Apply(ModelKernel kernel, DataplanePlan plan)
    {
        foreach (DataplaneStep step in plan.Steps)
        {
            kernel.Apply(step);
        }
    }

    /// <summary>What <see cref="KernelReader.ReadDevices"/> returns: only the devices of the NICs.</summary>
    private static ObservedState Part(ObservedState all, PartialChange change, ImmutableArray<WantedNetwork> present)
    {
        HashSet<string> devices = [.. change.Devices];
        return new ObservedState
        {
            Owned = new NetworkState
            {
                Links = [.. all.Owned.Links.Where(l => devices.Contains(l.Name))],
                Ports = [.. all.Owned.Ports.Where(p => devices.Contains(p.Device))],
                Forwarding = all.Owned.Forwarding.Where(f => devices.Contains(f.Key)).ToDictionary(),
                Neighbours = PartialChange.Neighbours(present).GroupBy(n => n.Device).ToDictionary(g => g.Key, g => g.ToImmutableArray()),
                Sysctls = [.. all.Owned.Sysctls.Where(s => s.Device is { } device && devices.Contains(device))],
            },
            Indexes = all.Indexes,
            Guests = all.Guests,
        };
    }
}
